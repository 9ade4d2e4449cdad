//! Offers an upload's bytes to the node that takes its second copy, as soon as they are written.
//!
//! The newest pieces stay in memory, so that a node that keeps up costs no read of the disk. One that falls behind gets
//! them from the file, and never holds up the sender. The bytes are not verified: that node checks the hash at the end.

use super::{Uploads, state::Upload};
use crate::{
    memory_limit,
    spawn_helpers::blocking,
    storage::{
        blobs::Blob,
        disk::{BulkWriter, aligned_buffer::AlignedBuffer},
    },
    transfers::Transfers,
};
use bytes::Bytes;
use microtome_proto::{Code, MaterialId, Problem};
use parking_lot::Mutex;
use std::{
    collections::BTreeMap,
    io,
    ops::Range,
    sync::{
        Arc, LazyLock,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};
use tokio::sync::{Semaphore, SemaphorePermit, watch};

/// How long a request waits for its bytes.
const PATIENCE: Duration = Duration::from_secs(5);
/// Pieces that one upload keeps in memory (64 MiB).
const RECENT_MAX: usize = 32;
/// Those of all uploads (192 MiB).
static RECENT_BUDGET: LazyLock<Semaphore> = LazyLock::new(|| Semaphore::new(memory_limit::budget(96) as usize));

#[derive(Debug, Default)]
pub(super) struct Feed {
    progress: watch::Sender<FeedProgress>,
    file: Mutex<Option<Arc<BulkWriter>>>,
    /// By offset.
    recent: Mutex<BTreeMap<u64, (Bytes, SemaphorePermit<'static>)>>,
    is_followed: AtomicBool,
}

#[derive(Debug, Default, Clone, Copy)]
struct FeedProgress {
    written: u64,
    has_ended: bool,
}

/// Where the bytes are that a second node has asked for.
pub(crate) enum Arriving {
    Upload(Arc<Upload>),
    Complete(Arc<Blob>),
}

impl Feed {
    /// Goes back to where the upload's writer has been opened.
    pub(super) fn restart(&self, file: &Arc<BulkWriter>, offset: u64) {
        *self.file.lock() = Some(Arc::clone(file));
        self.free_memory();
        self.advance_to(offset);
    }

    /// Offers the piece that was written at `offset`.
    pub(super) fn offer(&self, offset: u64, piece: &Bytes) {
        if self.is_followed.load(Ordering::Relaxed) {
            let mut recent = self.recent.lock();
            if recent.len() >= RECENT_MAX {
                recent.pop_first();
            }
            if let Ok(permit) = RECENT_BUDGET.try_acquire() {
                recent.insert(offset, (piece.clone(), permit));
            }
        }
        self.advance_to(offset + piece.len() as u64);
    }

    fn advance_to(&self, written: u64) {
        self.progress.send_modify(|progress| progress.written = written);
    }

    /// For an upload that pauses.
    pub(super) fn free_memory(&self) {
        self.recent.lock().clear();
    }

    /// Lets go of the file. A second node that is behind waits until the upload goes on.
    pub(super) fn close(&self) {
        self.advance_to(0);
        self.free_memory();
        *self.file.lock() = None;
    }

    pub(super) fn end(&self) {
        self.progress.send_modify(|progress| progress.has_ended = true);
    }
}

impl Upload {
    /// Returns a piece that has been written. It starts at a multiple of the piece size.
    pub(crate) async fn piece(&self, range: Range<u64>) -> io::Result<Bytes> {
        let len = (range.end - range.start) as usize;
        let recent = self.feed.recent.lock().remove(&range.start);
        if let Some((piece, _)) = recent.filter(|(piece, _)| piece.len() == len) {
            return Ok(piece);
        }
        let file = self.feed.file.lock().clone().ok_or_else(|| io::Error::other("the upload is not open"))?;
        blocking(move || {
            let mut memory = AlignedBuffer::default();
            file.read_at(&mut memory, len, range.start)?;
            Ok(memory.into_bytes(len))
        })
        .await
    }
}

impl Uploads {
    /// Waits until an upload has written `range`. An empty range waits for its replica.
    pub(crate) async fn until_written(
        transfers: &Transfers,
        id: &MaterialId,
        range: &Range<u64>,
    ) -> Result<Arriving, Problem> {
        if let Ok(arriving) = tokio::time::timeout(PATIENCE, wait_for(transfers, id, range)).await {
            return Ok(arriving);
        }
        // A request or the check holds the lock.
        if transfers.uploads.get(id).is_some_and(|upload| upload.state.try_lock().is_err()) {
            return Err(Problem::new(Code::Locked, format!("the bytes of {id} are still arriving")));
        }
        Err(Problem::new(Code::UploadIdle, format!("nobody is sending {id} to this node")))
    }
}

async fn wait_for(transfers: &Transfers, id: &MaterialId, range: &Range<u64>) -> Arriving {
    loop {
        // The two nodes get their reservations at the same time.
        let added = transfers.uploads.added.notified();
        if let Some(upload) = transfers.uploads.get(id) {
            upload.feed.is_followed.store(true, Ordering::Relaxed);
            let is_written = |progress: &FeedProgress| !range.is_empty() && progress.written >= range.end;
            let mut progress = upload.feed.progress.subscribe();
            let now = progress.wait_for(|now| now.has_ended || is_written(now)).await.map(|now| *now);
            if now.is_ok_and(|now| !now.has_ended) {
                return Arriving::Upload(upload);
            }
        }
        // After the uploads, because one that completes is among the replicas before it leaves those.
        if let Some(blob) = transfers.store.blobs.get(id) {
            return Arriving::Complete(blob);
        }
        added.await;
    }
}
