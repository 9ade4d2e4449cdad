//! Collects viewings and downloads, and reports them to the coordinators for the audit log.

use crate::ReplicaStore;
use microtome_proto::{
    Code, Timestamp,
    internal::{ACCESSES_PER_REPORT_MAX, AccessKind, AccessReport, MaterialAccess, RecentAccesses},
};
use parking_lot::{Mutex, RwLock};
use std::{collections::VecDeque, sync::Arc, time::Duration};
use tokio::{sync::Notify, time::sleep};

/// Maximum number of accesses that wait for a coordinator. Further ones are only in this node's log.
const UNREPORTED_MAX: usize = 100_000;
/// Pause after a report, so that the next one covers several accesses.
const REPORT_INTERVAL: Duration = Duration::from_millis(500);
const REPORT_TIMEOUT: Duration = Duration::from_secs(3);

#[derive(Default)]
pub(crate) struct AccessLog {
    recent: RwLock<RecentAccesses>,
    unreported: Mutex<VecDeque<MaterialAccess>>,
    added: Notify,
}

impl AccessLog {
    /// Whether this reader's viewing has been recorded.
    pub(crate) fn has_viewing(&self, material: &str, by: &str) -> bool {
        self.recent.read().contains(AccessKind::View, material, by, Timestamp::now())
    }

    /// Records an access, unless it continues a recent one.
    pub(crate) fn record(&self, access: MaterialAccess) {
        if !self.recent.write().insert(&access) {
            return;
        }
        let MaterialAccess { material, kind, by, address, .. } = &access;
        tracing::info!(target: "audit", by, address, act = kind.action(), object = %material, "done");
        let mut unreported = self.unreported.lock();
        if unreported.len() < UNREPORTED_MAX {
            unreported.push_back(access);
        }
        self.added.notify_one();
    }
}

/// Reports accesses until the node stops, and then once more.
pub(crate) async fn report(store: Arc<ReplicaStore>) {
    let log = &store.accesses;
    let repeat = async {
        loop {
            if report_all(&store).await {
                log.added.notified().await;
            }
            sleep(REPORT_INTERVAL).await;
        }
    };
    store.stop.run_until_cancelled(repeat).await;
    report_all(&store).await;
}

/// Returns `false` if some accesses remain.
async fn report_all(store: &ReplicaStore) -> bool {
    let unreported = &store.accesses.unreported;
    loop {
        let accesses: Vec<_> = unreported.lock().iter().take(ACCESSES_PER_REPORT_MAX).cloned().collect();
        if accesses.is_empty() {
            return true;
        }
        let report = AccessReport { accesses };
        match store.client.with_deadline(REPORT_TIMEOUT).report_accesses(&report).await {
            // Coordinators of version 0.6.0 lack this route.
            Err(error) if error.code() != Some(Code::NotFound) => {
                tracing::debug!(%error, "cannot report viewings and downloads; will retry");
                return false;
            }
            _ => drop(unreported.lock().drain(..report.accesses.len())),
        }
    }
}
