//! Replications to and from other clusters. Clusters never contact each other, so each knows what `replicate` reports.

pub mod conflicts;
pub mod lookup;
