//! Recovery from an outdated or lost cluster state.
//!
//! Each replica has its material's description beside it, from which the record can be recreated. Nodes notice from the
//! number of applied entries that the state has gone back, and report their inventory. Newer generations in it raise
//! all counters.

pub mod apply;
pub mod commands;
