//! Records reads, and moves old entries of the audit log into files.

pub(crate) mod accesses;
pub(crate) mod apply;
pub mod files;
