//! What the repair of a replica needs from outside it: other replicas, counters, and the task that retries.

use super::DamageLog;
use microtome_proto::{MaterialId, Timestamp};
use prometheus_client::metrics::counter::Counter;
use std::{
    fmt,
    ops::Range,
    sync::{Arc, OnceLock},
};
use tokio::sync::Notify;

/// Data to fetch from another replica.
#[derive(Debug, Clone)]
pub(crate) enum RepairPiece {
    /// A byte range of the file.
    Bytes(Range<u64>),
    /// All leaves of the hash tree, with their total size in bytes.
    Leaves(u64),
}

/// Fetches data from other replicas.
pub(crate) trait RepairSource: Send + Sync {
    /// Fetches `piece` from the first replica whose data passes `is_valid`. Blocks.
    ///
    /// # Errors
    /// Returns the reason, worded to be appended to another message.
    fn fetch(
        &self,
        material: &MaterialId,
        piece: RepairPiece,
        is_valid: &(dyn Fn(&[u8]) -> bool + Sync),
    ) -> Result<Vec<u8>, String>;
}

/// What a replica needs for its repair.
#[derive(Clone, Default)]
pub(crate) struct RepairContext {
    /// Shared by all replicas of a node.
    node: Arc<RepairContextInner>,
    disk: Option<Arc<DamageLog>>,
}

#[derive(Default)]
struct RepairContextInner {
    damaged_reads: Counter,
    repaired_groups: Counter,
    source: OnceLock<Box<dyn RepairSource>>,
    damage_recorded: Notify,
}

impl fmt::Debug for RepairContext {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("RepairContext").finish_non_exhaustive()
    }
}

impl RepairContext {
    /// Returns the context for the replicas on one disk.
    pub(super) fn on_disk(self, log: Arc<DamageLog>) -> Self {
        Self { disk: Some(log), ..self }
    }

    pub(crate) fn repair_source(&self, repair_source: impl RepairSource + 'static) {
        let _ = self.node.source.set(Box::new(repair_source));
    }

    /// Counter of reads that found damage.
    pub(crate) fn damaged_reads(&self) -> Counter {
        self.node.damaged_reads.clone()
    }

    /// Counter of repaired groups.
    pub(crate) fn repaired_groups(&self) -> Counter {
        self.node.repaired_groups.clone()
    }

    /// Waits until damage is recorded that could not be repaired immediately.
    pub(crate) async fn damage_recorded(&self) {
        self.node.damage_recorded.notified().await;
    }

    /// Wakes the background repair task.
    pub(crate) fn notify_damage(&self) {
        self.node.damage_recorded.notify_one();
    }

    /// Blocks.
    pub(super) fn count_against_disk(&self) {
        if let Some(log) = &self.disk {
            log.add(Timestamp::now());
        }
    }

    pub(super) fn fetch(
        &self,
        material: &MaterialId,
        piece: RepairPiece,
        is_valid: &(dyn Fn(&[u8]) -> bool + Sync),
    ) -> FetchResult {
        match self.node.source.get() {
            Some(source) => source.fetch(material, piece, is_valid),
            None => Err("no other replica is reachable".to_owned()),
        }
    }
}

type FetchResult = Result<Vec<u8>, String>;
