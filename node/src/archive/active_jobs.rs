//! The jobs on archives that are in progress. The leader repeats its request for each one until it has a result.

use super::{
    job::{JobProgress, JobRun},
    store::Archives,
};
use crate::pixels::PixelEngine;
use microtome_proto::{
    MaterialId,
    internal::{ARCHIVE_LEASE_MS, ArchiveJob, ArchiveJobState},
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

pub(crate) struct ArchiveJobs {
    archives: Arc<Archives>,
    pixels: Arc<PixelEngine>,
    active: Mutex<HashMap<TransferKey, Arc<Transfer>>>,
}

struct Transfer {
    job: ArchiveJob,
    progress: JobProgress,
    requested: Notify,
    result: watch::Sender<Option<ArchiveJobState>>,
}

impl ArchiveJobs {
    pub(crate) fn new(archives: &Arc<Archives>, pixels: &Arc<PixelEngine>) -> Arc<Self> {
        Arc::new(Self { archives: Arc::clone(archives), pixels: Arc::clone(pixels), active: Mutex::default() })
    }

    /// Starts a job unless it is running. Returns its state; a result is returned once.
    pub(crate) async fn request(self: &Arc<Self>, archive: String, job: ArchiveJob) -> ArchiveJobState {
        let key = (archive, job.manifest.material.clone());
        let start = || {
            let progress = JobProgress {
                bytes: AtomicU64::new(0),
                cancel: self.archives.store.stop.child_token(),
                limit: Arc::clone(&self.archives.store.archive_limit),
            };
            let transfer = Arc::new(Transfer {
                job: job.clone(),
                progress,
                requested: Notify::new(),
                result: watch::Sender::default(),
            });
            self.archives.store.tasks.spawn(Box::pin(Arc::clone(self).run(key.clone(), Arc::clone(&transfer))));
            transfer
        };
        let transfer = Arc::clone(self.active.lock().entry(key.clone()).or_insert_with(start));
        transfer.requested.notify_one();
        let _ = timeout(RESULT_WAIT, transfer.result.subscribe().wait_for(Option::is_some)).await;
        let result = transfer.result.borrow().clone();
        if result.is_some() {
            self.remove(&key, &transfer);
            transfer.progress.cancel.cancel();
        }
        let size = job.manifest.size.max(1) * (1 + u64::from(job.expected.layout.has_second_copy));
        let percent = transfer.progress.bytes.load(Ordering::Relaxed) * 50 / size;
        // Another job for the material, from an earlier leader, has to end first.
        result.filter(|_| transfer.job == job).unwrap_or(ArchiveJobState::Running(percent.min(99) as u8))
    }

    async fn run(self: Arc<Self>, key: TransferKey, transfer: Arc<Transfer>) {
        let cancel = &transfer.progress.cancel;
        let run = JobRun {
            archives: &self.archives,
            pixels: &self.pixels,
            archive: &key.0,
            job: &transfer.job,
            progress: &transfer.progress,
        };
        let report = async { transfer.result.send_replace(Some(run.run().await)) };
        let expire = async {
            let lease = Duration::from_millis(ARCHIVE_LEASE_MS);
            while let Some(Ok(())) = cancel.run_until_cancelled(timeout(lease, transfer.requested.notified())).await {}
            cancel.cancel();
        };
        tokio::join!(report, expire);
        self.remove(&key, &transfer);
    }

    fn remove(&self, key: &TransferKey, transfer: &Arc<Transfer>) {
        let mut transfers = self.active.lock();
        if transfers.get(key).is_some_and(|current| Arc::ptr_eq(current, transfer)) {
            transfers.remove(key);
        }
    }
}
