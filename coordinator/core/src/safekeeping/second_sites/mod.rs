//! Replications to and from other clusters. Clusters never contact each other, so each knows what `replicate` reports.

pub mod apply;
pub mod changes;
pub mod commands;
pub mod conflicts;
pub mod copied_work;
pub mod evidence;
pub mod records;
