//! Built-in and installed pipelines. A package is a material that belongs to its pipeline.

pub mod admission;
pub(crate) mod databases;
pub mod parameter_schema;
pub mod resolve;
