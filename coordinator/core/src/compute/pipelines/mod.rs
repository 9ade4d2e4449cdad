//! Built-in and installed pipelines. A package is a material that belongs to its pipeline.

pub mod admission;
pub mod apply;
pub mod commands;
pub(crate) mod databases;
pub mod parameter_schema;
pub mod records;
pub mod resolve;
pub mod views;
