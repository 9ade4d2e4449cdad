//! The writes to archives that are in progress. The leader repeats its request for each one until it has a result.

use super::{store::ArchiveError, write::ArchiveWrite};
use crate::pixel_route_state::PixelService;
use microtome_proto::{
    MaterialId,
    internal::{ARCHIVE_LEASE_MS, ArchiveManifest, ArchiveProgress},
};
use parking_lot::Mutex;
use std::{
    collections::HashMap,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};
use tokio::{
    sync::{Notify, watch},
    time::timeout,
};

/// How long a request waits for the result, so that a small file needs only one.
const RESULT_WAIT: Duration = Duration::from_secs(1);

type TransferKey = (String, MaterialId);

#[derive(Default)]
pub(crate) struct ArchiveWrites(Mutex<HashMap<TransferKey, Arc<Transfer>>>);

#[derive(Default)]
struct Transfer {
    progress: AtomicU64,
    requested: Notify,
    result: watch::Sender<Option<ArchiveProgress>>,
}

impl ArchiveWrites {
    /// Starts a write unless it is running. Returns its state; a result is returned once.
    pub(crate) async fn request(
        self: &Arc<Self>,
        pixels: &Arc<PixelService>,
        archive: String,
        manifest: ArchiveManifest,
    ) -> ArchiveProgress {
        let (key, size) = ((archive, manifest.material.clone()), manifest.size);
        let start = || {
            let transfer = Arc::<Transfer>::default();
            let run = Arc::clone(self).run(Arc::clone(pixels), key.clone(), manifest, Arc::clone(&transfer));
            pixels.store.tasks.spawn(Box::pin(run));
            transfer
        };
        let transfer = Arc::clone(self.0.lock().entry(key.clone()).or_insert_with(start));
        transfer.requested.notify_one();
        let _ = timeout(RESULT_WAIT, transfer.result.subscribe().wait_for(Option::is_some)).await;
        let result = transfer.result.borrow().clone();
        if result.is_some() {
            self.remove(&key, &transfer);
        }
        let percent = transfer.progress.load(Ordering::Relaxed) * 50 / size.max(1);
        result.unwrap_or(ArchiveProgress::Running(percent.min(99) as u8))
    }

    async fn run(
        self: Arc<Self>,
        pixels: Arc<PixelService>,
        key: TransferKey,
        manifest: ArchiveManifest,
        transfer: Arc<Transfer>,
    ) {
        let (store, id) = (&pixels.store, &manifest.material);
        let cancel = store.stop.child_token();
        let write = async {
            let blob = store.blobs.get(id).filter(|blob| blob.manifest().blake3 == manifest.blake3);
            let blob = blob.ok_or_else(|| ArchiveError::Failed(format!("this node has no replica of {id}")))?;
            let archive = store.archives.open(&key.0).await?;
            let write =
                ArchiveWrite { archive, blob, manifest: &manifest, progress: &transfer.progress, cancel: &cancel };
            write.run(&pixels.engine).await
        };
        let report = async {
            let result = write
                .await
                .map_or_else(|error| ArchiveProgress::Failed(error.to_string()), |()| ArchiveProgress::Verified);
            transfer.result.send_replace(Some(result));
        };
        let expire = async {
            let lease = Duration::from_millis(ARCHIVE_LEASE_MS);
            while let Some(Ok(())) = cancel.run_until_cancelled(timeout(lease, transfer.requested.notified())).await {}
            cancel.cancel();
        };
        tokio::join!(report, expire);
        self.remove(&key, &transfer);
    }

    fn remove(&self, key: &TransferKey, transfer: &Arc<Transfer>) {
        let mut transfers = self.0.lock();
        if transfers.get(key).is_some_and(|current| Arc::ptr_eq(current, transfer)) {
            transfers.remove(key);
        }
    }
}
