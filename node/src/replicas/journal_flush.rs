//! Flushes the journal of small replicas in the background.

use crate::{spawn_helpers::blocking, storage::disk_set::Disk};
use std::{sync::Arc, time::Duration};
use tokio::time::sleep;

const POLL_INTERVAL: Duration = Duration::from_millis(250);
const RETRY_DELAY: Duration = Duration::from_secs(10);

/// Flushes a disk's journal whenever that is due.
pub(crate) async fn run(disk: &Arc<Disk>) {
    loop {
        sleep(POLL_INTERVAL).await;
        if disk.blobs.is_journal_flush_due() && !flush(Arc::clone(disk)).await {
            sleep(RETRY_DELAY).await;
        }
    }
}

/// Returns whether it has succeeded.
pub(crate) async fn flush(disk: Arc<Disk>) -> bool {
    let flushed = blocking(move || disk.blobs.flush_journal()).await;
    flushed
        .inspect_err(|error| tracing::warn!(%error, "cannot flush the journal; it keeps the new small files"))
        .is_ok()
}
