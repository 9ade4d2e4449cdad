//! The checks that a node makes when the leader asks for its health.

use crate::{
    replicas::{scrub::ScrubSettings, store::ReplicaStore},
    storage::disk_set::Disk,
    transfers::Transfers,
};
use microtome_incoming_http::{
    Tls,
    health::{self, FolderCheck, Probe},
};
use microtome_proto::internal::{Aged, HealthReport, ReplicaHealth};
use std::sync::Arc;

/// On a large node, the search for missing files takes 2 % of the time.
const SEARCH_PAUSE_FACTOR: u32 = 50;

pub(crate) struct HealthChecks {
    folder: Arc<FolderCheck>,
    files: Probe<FileSearch>,
    scrub: ScrubSettings,
}

/// Numbers of replicas.
#[derive(Clone, Copy, Default)]
struct FileSearch {
    checked: u64,
    unreadable: u64,
}

impl HealthChecks {
    pub(crate) fn new(home: &Disk, scrub: ScrubSettings) -> Self {
        Self { folder: Arc::clone(&home.check), files: Probe::new(SEARCH_PAUSE_FACTOR), scrub }
    }
}

pub(crate) async fn report(checks: &HealthChecks, transfers: &Transfers, tls: &Tls) -> HealthReport {
    let (store, HealthChecks { folder, files, scrub }) = (&transfers.store, checks);
    let owner = Arc::clone(store);
    let (mut report, search) =
        tokio::join!(health::report(&transfers.auth, tls, folder), files.run(move || search_missing_files(&owner)));
    report.dependencies.upload_check_error = transfers.uploads.check_error();
    report.dependencies.restore_errors = transfers.clones.restore_errors();
    let total = store.blobs.totals().1;
    let reading_s = total.checked_div(scrub.rate(total));
    report.replicas = Some(ReplicaHealth {
        damaged: store.blobs.damaged().len() as u64 + search.as_ref().map_or(0, |search| search.value.unreadable),
        checked: search.map(|Aged { age_ms, value }| Aged { age_ms, value: value.checked }),
        scrub_cycle_s: reading_s.map(|reading_s| reading_s.saturating_add(scrub.interval.as_secs())),
    });
    report
}

fn search_missing_files(store: &ReplicaStore) -> Option<FileSearch> {
    let mut search = FileSearch::default();
    for disk in store.blobs.disks().into_iter().filter(|disk| !disk.layout.latency.is_sick()) {
        for blob in disk.blobs.matching(|_| true) {
            let material = &blob.manifest().replica.material;
            // The replicas on a disk that is merely unmounted must not be given up.
            if store.stop.is_cancelled() || !disk.check.is_same_folder() {
                return None;
            }
            search.checked += 1;
            if let Err(error) = disk.blobs.check_files(material) {
                if search.unreadable == 0 {
                    tracing::warn!(%material, %error, "cannot check the files of a replica");
                }
                search.unreadable += 1;
            }
        }
    }
    Some(search)
}
