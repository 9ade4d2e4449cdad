//! The reads that nodes have reported and that are not in the log yet.

use microtome_proto::{MaterialId, Timestamp, internal::ReadsReport};
use std::collections::{BTreeMap, BTreeSet};

/// Read activity reported by a node.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ReportedReads {
    /// Reads that the state did not cover when they were reported.
    pub(crate) pending: BTreeMap<MaterialId, Timestamp>,
    /// Materials that were being read.
    pub(crate) open: BTreeSet<MaterialId>,
    /// Whether the lists in the heartbeat were truncated.
    pub(crate) reads_truncated: bool,
    pub(crate) open_truncated: bool,
    /// How long the node has tracked all reads.
    pub(crate) tracked_for_ms: u64,
}

impl ReportedReads {
    /// Combines a heartbeat's read activity with the reads still to be recorded.
    pub fn new(uses: &ReadsReport, pending: BTreeMap<MaterialId, Timestamp>) -> Self {
        let open = uses.open.iter().cloned().collect();
        Self {
            pending,
            open,
            reads_truncated: uses.more_read,
            open_truncated: uses.more_open,
            tracked_for_ms: uses.known_for_ms,
        }
    }
}
