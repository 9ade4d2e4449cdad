//! Collects viewings and downloads, and reports them to the coordinators for the audit log.
//!
//! What the coordinators do not take waits on disk, one report per file, so neither a long outage nor a restart loses it.

use crate::{replicas::store::ReplicaStore, spawn_helpers::blocking};
use microtome_proto::{
    Timestamp,
    internal::{ACCESSES_PER_REPORT_MAX, AccessKind, DetailedAccess, DetailedAccessReport, RecentAccesses},
};
use microtome_server::durable_fs;
use parking_lot::{Mutex, RwLock};
use std::{
    collections::{BTreeSet, VecDeque},
    fs, io,
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};
use tokio::{sync::Notify, time::sleep};

/// With more accesses than this in memory, they go to disk even though the coordinators respond.
const IN_MEMORY_MAX: usize = 100_000;
/// Pause after a report, so that the next one covers several accesses.
const REPORT_INTERVAL: Duration = Duration::from_millis(500);
const REPORT_TIMEOUT: Duration = Duration::from_secs(3);

#[derive(Default)]
pub(crate) struct AccessLog {
    recent: RwLock<RecentAccesses>,
    unreported: Mutex<VecDeque<DetailedAccess>>,
    added: Notify,
}

impl AccessLog {
    /// Whether this reader's viewing has been recorded.
    pub(crate) fn has_viewing(&self, material: &str, by: &str) -> bool {
        self.recent.read().contains(AccessKind::View, material, by, Timestamp::now())
    }

    /// Records an access, unless it continues a recent one.
    pub(crate) fn record(&self, detailed: DetailedAccess) {
        if !self.recent.write().insert_detailed(&detailed) {
            return;
        }
        let (access, act) = (&detailed.access, detailed.action());
        tracing::info!(target: "audit", by = access.by, address = access.address, act, object = %access.material, "done");
        self.unreported.lock().push_back(detailed);
        self.added.notify_one();
    }

    fn next_report(&self) -> Option<DetailedAccessReport> {
        let accesses: Vec<_> = self.unreported.lock().iter().take(ACCESSES_PER_REPORT_MAX).cloned().collect();
        (!accesses.is_empty()).then_some(DetailedAccessReport { accesses })
    }

    fn remove(&self, report: &DetailedAccessReport) {
        self.unreported.lock().drain(..report.accesses.len());
    }
}

/// Reports accesses until the node stops, and then once more.
pub(crate) async fn report(log: Arc<AccessLog>, store: Arc<ReplicaStore>) {
    let repeat = async {
        let mut has_saved = true;
        loop {
            let is_reported = report_or_save(&log, &store).await;
            has_saved = !is_reported || (has_saved && !report_saved(&store).await);
            if !has_saved {
                log.added.notified().await;
            }
            sleep(REPORT_INTERVAL).await;
        }
    };
    store.stop.run_until_cancelled(Box::pin(repeat)).await;
    report_or_save(&log, &store).await;
}

/// Returns `false` if some accesses were not reported.
async fn report_or_save(log: &AccessLog, store: &ReplicaStore) -> bool {
    let mut is_reported = true;
    while let Some(report) = log.next_report() {
        is_reported = is_reported && send(store, &report).await;
        if !is_reported && let Err(error) = save(store.layout.unreported_accesses(), &report).await {
            tracing::error!(%error, "cannot save viewings and downloads for the audit log; they stay in memory");
            break;
        }
        log.remove(&report);
        is_reported &= log.unreported.lock().len() < IN_MEMORY_MAX;
    }
    is_reported
}

async fn send(store: &ReplicaStore, report: &DetailedAccessReport) -> bool {
    match store.client.with_deadline(REPORT_TIMEOUT).report_detailed_accesses(report).await {
        Err(error) => {
            tracing::debug!(%error, "cannot report viewings and downloads; will retry");
            false
        }
        Ok(()) => true,
    }
}

async fn save(folder: PathBuf, report: &DetailedAccessReport) -> io::Result<()> {
    let bytes = serde_json::to_vec(report)?;
    let name = format!("{}-{}.json", Timestamp::now().as_millis(), &blake3::hash(&bytes).to_hex()[..16]);
    blocking(move || durable_fs::create_folder(&folder).and_then(|()| durable_fs::write(&folder.join(name), &bytes)))
        .await
}

/// Reports the saved accesses, oldest first. Returns `false` if the coordinators do not take them.
async fn report_saved(store: &ReplicaStore) -> bool {
    let log_error = |path: &Path, error: &io::Error| {
        if error.kind() != io::ErrorKind::NotFound {
            tracing::error!(%error, path = %path.display(), "cannot report saved viewings and downloads");
        }
    };
    let folder = store.layout.unreported_accesses();
    let listed = folder.clone();
    let files =
        blocking(move || fs::read_dir(listed)?.map(|file| Ok(file?.path())).collect::<io::Result<BTreeSet<_>>>());
    let files = files.await.inspect_err(|error| log_error(&folder, error)).unwrap_or_default();
    for path in files.iter().filter(|path| path.extension().is_some_and(|extension| extension == "json")) {
        let result = match tokio::fs::read(path).await.and_then(|bytes| Ok(serde_json::from_slice(&bytes)?)) {
            Ok(report) if !send(store, &report).await => return false,
            Ok(_) => tokio::fs::remove_file(path).await,
            Err(error) => Err(error),
        };
        result.unwrap_or_else(|error| log_error(path, &error));
    }
    true
}
