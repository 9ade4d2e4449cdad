//! Annotations of materials. Each is a record of its own, so that people who change different ones never conflict.

pub(crate) mod apply;
pub(crate) mod cleanup;
pub mod commands;
pub mod records;
pub mod rescale;
pub mod views;
