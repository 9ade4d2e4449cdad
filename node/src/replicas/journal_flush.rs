//! Flushes the journal of small replicas in the background.

use super::store::ReplicaStore;
use crate::{spawn_helpers::blocking, storage::blobs::DiskBlobs};
use futures_util::future::join_all;
use std::{sync::Arc, time::Duration};

const POLL_INTERVAL: Duration = Duration::from_millis(250);
const RETRY_DELAY: Duration = Duration::from_secs(10);

/// Flushes the journal when it is due, until the node stops.
pub(crate) async fn run(store: Arc<ReplicaStore>) {
    let mut pause = POLL_INTERVAL;
    while store.stop.run_until_cancelled(tokio::time::sleep(pause)).await.is_some() {
        let has_failed = !flush(&store, DiskBlobs::is_journal_flush_due).await;
        pause = if has_failed { RETRY_DELAY } else { POLL_INTERVAL };
    }
}

/// Returns whether it has succeeded.
pub(crate) async fn flush(store: &ReplicaStore, is_due: fn(&DiskBlobs) -> bool) -> bool {
    let mut disks = store.blobs.disks();
    disks.retain(|disk| is_due(&disk.blobs));
    let flushed: std::io::Result<()> =
        join_all(disks.into_iter().map(|disk| blocking(move || disk.blobs.flush_journal())))
            .await
            .into_iter()
            .collect();
    flushed
        .inspect_err(|error| tracing::warn!(%error, "cannot flush the journal; it keeps the new small files"))
        .is_ok()
}
