//! The ties between the results of runs and the files that they are derived from.

pub(crate) mod apply;
pub(crate) mod dependents;
pub mod sources;
