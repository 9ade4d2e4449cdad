//! The ties between the results of runs and the files that they are derived from.

pub mod apply;
pub mod dependents;
pub(crate) mod keys;
pub mod sources;
