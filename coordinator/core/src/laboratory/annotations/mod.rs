//! Annotations of materials. Each is a record of its own, so that people who change different ones never conflict.

pub(crate) mod cleanup;
pub mod pages;
pub mod rescale;
pub(crate) mod write_record;
