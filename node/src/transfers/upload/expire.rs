//! Expires abandoned uploads and unused parts, which releases their disk space. The node does this because only it
//! knows when data last arrived.

use super::state::{Upload, WriterState};
use crate::{storage::disk, transfers::Transfers};
use microtome_proto::{Code, Problem, Timestamp};
use std::{
    sync::{Arc, atomic::Ordering},
    time::{Duration, Instant},
};

/// Minimum and maximum polling interval.
const POLL_INTERVAL: (Duration, Duration) = (Duration::from_millis(20), Duration::from_secs(60));
/// Idle time after which an upload's files are closed, because many uploads may be waiting for their clients.
const CLOSE_AFTER: Duration = Duration::from_secs(60);

/// Timeout of a request to the coordinators.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);

/// After a start, nothing expires for the expiry time divided by this. Clients could not continue while the node was
/// down, and the clock may not be correct yet.
const GRACE_DIVISOR: u32 = 24;

/// Closes and expires idle uploads until the node stops.
pub(super) async fn run(transfers: &Arc<Transfers>) {
    let after = transfers.uploads.expire_after;
    let started = Instant::now();
    let (min, max) = POLL_INTERVAL;
    loop {
        let due_after = after.filter(|after| {
            started.elapsed() >= *after / GRACE_DIVISOR && !transfers.awaits_review.load(Ordering::Relaxed)
        });
        for upload in transfers.uploads.all() {
            upload.close_idle();
            let Some(after) = due_after else { continue };
            // A concatenation was already acknowledged, and its client has nothing more to send.
            if upload.is_final() {
                continue;
            }
            if let Err(problem) = upload.expire(transfers, after).await {
                tracing::warn!(material = %upload.spec().replica.material, %problem, "cannot expire an idle upload");
            }
        }
        if let Some(after) = due_after {
            expire_parts(transfers, after).await;
        }
        let pause = tokio::time::sleep(after.map_or(max, |after| (after / 10).clamp(min, max)));
        if transfers.store.stop.run_until_cancelled(pause).await.is_none() {
            return;
        }
    }
}

/// Requests the deletion of parts older than `after`. The coordinators reject it for parts that a concatenation uses.
async fn expire_parts(transfers: &Arc<Transfers>, after: Duration) {
    let after_ms = u64::try_from(after.as_millis()).unwrap_or(u64::MAX);
    for blob in transfers.store.blobs.parts() {
        let manifest = blob.manifest();
        if Timestamp::now().millis_since(manifest.created_at) < after_ms {
            continue;
        }
        match transfers.store.client.with_deadline(REQUEST_TIMEOUT).delete_material(&manifest.replica.material).await {
            Ok(()) => tracing::info!(material = %manifest.replica.material, "unused upload part expired"),
            Err(error) if matches!(error.code(), Some(Code::Conflict | Code::NotFound | Code::Gone)) => {}
            Err(error) => {
                // The coordinators are unavailable. Retry all parts in the next round.
                tracing::debug!(material = %manifest.replica.material, %error, "cannot delete an expired upload part");
                return;
            }
        }
    }
}

impl Upload {
    /// When the upload expires unless more data arrives.
    pub(crate) fn expires_at(&self, transfers: &Transfers) -> Option<Timestamp> {
        let left = transfers.uploads.expire_after.filter(|_| !self.is_final())?.saturating_sub(self.idle.elapsed());
        Some(Timestamp::now().plus_millis(u64::try_from(left.as_millis()).unwrap_or(0)))
    }

    /// Closes the files of an idle upload. The next request recovers the offset from disk.
    fn close_idle(&self) {
        if self.idle.elapsed() >= CLOSE_AFTER
            && let Ok(mut state) = self.state.try_lock()
            && matches!(*state, WriterState::Open(_))
        {
            *state = WriterState::Unopened;
            self.feed.close();
        }
    }

    /// Aborts the upload for a drain if it has no data yet, so that the coordinators can assign it to another node.
    ///
    /// # Errors
    /// `no_space` if the upload was aborted.
    pub(super) async fn release_if_empty(self: &Arc<Self>, transfers: &Arc<Transfers>) -> Result<(), Problem> {
        // A locked upload is active.
        let Ok(mut state) = self.state.try_lock() else { return Ok(()) };
        if matches!(*state, WriterState::Ended) || self.open(&mut state).await?.offset() > 0 {
            return Ok(());
        }
        self.discard(transfers, &mut state).await.map_err(|error| disk::problem(&error))?;
        Err(Problem::new(Code::NoSpace, "this node is being drained and has received no data for the upload"))
    }

    /// Aborts the upload if it has been idle for `after`. A fully received upload is completed instead.
    async fn expire(self: &Arc<Self>, transfers: &Arc<Transfers>, after: Duration) -> Result<(), Problem> {
        // A locked upload is active.
        let Ok(mut state) = self.state.try_lock() else { return Ok(()) };
        if matches!(*state, WriterState::Ended) || self.idle.elapsed() < after {
            return Ok(());
        }
        let writer = self.open(&mut state).await?;
        if writer.is_complete() {
            drop(state);
            // The check can be slow and must not delay other uploads.
            let (upload, owner) = (Arc::clone(self), Arc::clone(transfers));
            transfers.store.tasks.spawn(async move { upload.offset(&owner).await });
            return Ok(());
        }
        let offset = writer.offset();
        let guard = transfers.store.failure_guard(&self.spec().replica.material);
        self.discard(transfers, &mut state).await.map_err(|error| disk::problem(&error))?;
        let spec = self.spec();
        let of = if self.is_size_deferred() { String::new() } else { format!("of {} ", self.size()) };
        let reason = format!("no data received for {} s, after {offset} {of}bytes", after.as_secs());
        tracing::info!(material = %spec.replica.material, reason, "upload expired");
        guard.report_failed(spec.replica.generation, reason);
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::storage::{
        disk::{DataLayout, DiskSpace},
        incoming::{IncomingReplica, TransferSpec},
    };
    use microtome_proto::{
        Generation,
        internal::{Reserve, UploadContext},
    };
    use std::{fs, path::Path};

    /// Files that this process has open in a folder.
    fn open_in(folder: &Path) -> usize {
        let open = fs::read_dir("/proc/self/fd").unwrap();
        // Ignore descriptors that are closed concurrently.
        let paths = open.filter_map(|entry| fs::read_link(entry.ok()?.path()).ok());
        paths.filter(|path| path.starts_with(folder)).count()
    }

    #[tokio::test]
    async fn an_idle_upload_closes_its_files_and_reopens_them_on_demand() {
        let dir = tempfile::tempdir().unwrap();
        let layout = DataLayout::create(dir.path()).unwrap();
        let reserve = Reserve {
            material: "m-0123456789".parse().unwrap(),
            generation: Generation(1),
            size: 100_000,
            name: "a".to_owned(),
            media_type: "image/tiff".to_owned(),
            blake3: None,
            concat: None,
            owner: None,
            metadata: None,
            belonging: UploadContext::default(),
            gives_back: false,
            follows: None,
            description: None,
        };
        let incoming = IncomingReplica::create(&layout, TransferSpec::upload(reserve)).unwrap();
        let folder = incoming.folder().to_owned();
        let reservation = DiskSpace::new(layout.root().to_owned(), Some(0), &[]).unwrap().try_reserve(100_000).unwrap();
        let upload = Arc::new(Upload::new(incoming, reservation, Duration::ZERO));
        {
            let mut state = upload.state.lock().await;
            let writer = upload.open(&mut state).await.unwrap();
            writer.write(&[7; 50_000]).unwrap();
            writer.checkpoint(true).commit().unwrap();
        }
        upload.close_idle();
        assert!(open_in(&folder) > 0, "the upload is not idle yet");

        *upload.idle.0.lock() = Instant::now().checked_sub(CLOSE_AFTER).unwrap();
        let guard = upload.state.lock().await;
        upload.close_idle();
        assert!(open_in(&folder) > 0, "the upload is locked");
        drop(guard);
        upload.close_idle();
        assert_eq!(open_in(&folder), 0);
        let mut state = upload.state.lock().await;
        assert_eq!(upload.open(&mut state).await.unwrap().offset(), 50_000);
    }
}
