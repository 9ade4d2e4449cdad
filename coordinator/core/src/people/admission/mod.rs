//! Which nodes have been let in, with which keys, and which secrets they have seen.

pub(crate) mod apply;
pub mod holders;
