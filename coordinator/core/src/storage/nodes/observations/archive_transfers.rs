//! The leader's knowledge of transfers to and from archives. It is never stored.

use microtome_proto::{
    MaterialId, Timestamp,
    internal::{ArchiveLayout, ArchiveProbe},
};
use std::collections::BTreeMap;

/// Maximum number of remembered errors. When an archive is unreachable, all its transfers fail alike.
const TASK_ERRORS_MAX: usize = 200;

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ArchiveTransfers {
    /// Progress of the copies that nodes are writing.
    pub percent: BTreeMap<MaterialId, u8>,
    /// The last errors of unfinished writes and deletions.
    pub task_errors: BTreeMap<MaterialId, String>,
    /// The last errors of unfinished restores.
    pub restore_errors: BTreeMap<MaterialId, String>,
    /// By the archive's name. `None` until a node has responded.
    pub probes: BTreeMap<String, Option<LatestProbe>>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LatestProbe {
    pub at: Timestamp,
    /// As configured.
    pub layout: ArchiveLayout,
    pub result: Result<ArchiveProbe, String>,
}

impl ArchiveTransfers {
    pub fn record_task_error(&mut self, material: &MaterialId, error: String) {
        if self.task_errors.len() == TASK_ERRORS_MAX && !self.task_errors.contains_key(material) {
            self.task_errors.pop_first();
        }
        self.task_errors.insert(material.clone(), error);
    }
}
