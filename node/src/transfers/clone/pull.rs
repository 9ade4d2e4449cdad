//! Fetches a clone's data from all sources in parallel, checks its root, and publishes it.

use super::{
    CloneError, CloneTask,
    durable_ranges::{self, DurableRanges},
    hashes::{HashError, Hashes},
    leaves, small_file,
    source_stream::{self, SourceError},
};
use crate::{
    memory_limit,
    spawn_helpers::blocking,
    storage::{
        blobs::{self, Blob, hash_tree::Leaf},
        disk::{
            BulkWriter,
            aligned_buffer::{AlignedBuffer, PIECE_BYTES},
        },
    },
    transfers::Transfers,
};
use bytes::Bytes;
use futures_util::{TryStreamExt as _, future::join_all};
use parking_lot::Mutex;
use std::{
    collections::VecDeque,
    io, mem,
    sync::{Arc, LazyLock},
    time::{Duration, Instant},
};
use tokio::{
    sync::Semaphore,
    task::{JoinHandle, spawn_blocking},
};

/// Number of concurrent range requests. Each uses up to two buffers: one being received and one being written.
const CONCURRENT_RANGES: usize = 4;
/// A checkpoint is written after this many bytes or `CHECKPOINT_INTERVAL`, whichever comes first.
const CHECKPOINT_BYTES: u64 = 256 << 20;
const CHECKPOINT_INTERVAL: Duration = Duration::from_secs(5);
/// Timeout for a whole range. Keeps a source with a failing disk from stalling this clone and the queued ones.
const RANGE_TIMEOUT: Duration = Duration::from_secs(120);
/// The ranges of second copies that are being received on this node (128 MiB). Other clones are few.
static SECOND_COPY_RANGES: LazyLock<Semaphore> =
    LazyLock::new(|| Semaphore::new(memory_limit::budget(32).max(1) as usize));

/// State shared by the workers of one clone.
struct Pull {
    transfers: Arc<Transfers>,
    cloning: Arc<CloneTask>,
    hashes: Arc<Hashes>,
    file: Arc<BulkWriter>,
    queue: Mutex<VecDeque<u64>>,
    unsynced: Mutex<UnsyncedRanges>,
    ranges: tokio::sync::Mutex<DurableRanges>,
}

/// Ranges that are written and not durable yet.
struct UnsyncedRanges {
    indexes: Vec<u64>,
    bytes: u64,
    written: u64,
    since: Instant,
}

type PieceWrite = JoinHandle<Result<(), FetchRangeError>>;

enum FetchRangeError {
    Network(String),
    InvalidData(u64),
    Disk(io::Error),
}

/// Fetches the missing ranges and publishes the replica.
pub(super) async fn pull(transfers: &Arc<Transfers>, cloning: &Arc<CloneTask>) -> Result<Arc<Blob>, CloneError> {
    cloning.sources.start_attempt();
    if let Some(blob) = Box::pin(small_file::receive(transfers, cloning)).await? {
        return Ok(blob);
    }
    let task = Arc::clone(cloning);
    blocking(move || task.incoming.make_durable()).await?;
    let mut known_root = cloning.spec().blake3.as_deref().and_then(blobs::parse_hash);
    loop {
        let hashes = Arc::new(open_hashes(transfers, cloning, known_root).await?);
        fetch_missing(transfers, cloning, &hashes).await?;
        let root = match known_root {
            Some(root) => root,
            None => cloning.unless_cancelled(transfers, root_of_upload(transfers, cloning)).await??,
        };
        let owner = Arc::clone(transfers);
        let task = Arc::clone(cloning);
        if let Some(blob) = blocking(move || publish(&owner, &task, &hashes, root)).await? {
            return Ok(blob);
        }
        // The sender has taken bytes back, as after a wrong checksum, or a disk has changed some.
        tracing::warn!(material = %cloning.spec().replica.material, "a second copy differs from the first; beginning again");
        cloning.set_written(0);
        known_root = Some(root);
    }
}

async fn open_hashes(
    transfers: &Arc<Transfers>,
    cloning: &Arc<CloneTask>,
    root: Option<Leaf>,
) -> Result<Hashes, CloneError> {
    if let Some(root) = root {
        return Ok(Hashes::Proved(
            cloning.unless_cancelled(transfers, leaves::proof(transfers, cloning, root)).await??,
        ));
    }
    let cloning = Arc::clone(cloning);
    Ok(blocking(move || Hashes::growing(&cloning.incoming)).await?)
}

async fn root_of_upload(transfers: &Transfers, cloning: &CloneTask) -> Result<Leaf, CloneError> {
    let source = cloning.sources.take().ok_or_else(|| CloneError::Sources("no usable source is left".to_owned()))?;
    let root = source_stream::final_hash(transfers, &source, &cloning.spec().replica.material).await;
    cloning.sources.succeeded(&source);
    root.map_err(|error| CloneError::Sources(format!("{source}: {error}")))
}

/// Returns `None`, and forgets all ranges, if the file does not have this `root`. Blocks.
fn publish(transfers: &Transfers, cloning: &CloneTask, hashes: &Hashes, root: Leaf) -> io::Result<Option<Arc<Blob>>> {
    let incoming = &cloning.incoming;
    let Some(spine) = hashes.finish(incoming, root)? else {
        DurableRanges::empty(incoming.size()).write(incoming.folder())?;
        return Ok(None);
    };
    incoming.publish(&transfers.store.blobs.disk_of(incoming)?.blobs, &spine).map(Some)
}

/// Returns once all ranges are durable.
async fn fetch_missing(
    transfers: &Arc<Transfers>,
    cloning: &Arc<CloneTask>,
    hashes: &Arc<Hashes>,
) -> Result<(), CloneError> {
    let opened = Arc::clone(cloning);
    let size = cloning.spec().size;
    let (file, ranges) = blocking(move || {
        let file = opened.incoming.open_writer()?;
        file.file().set_len(size)?;
        if opened.incoming.should_preallocate() {
            opened.reservation.preallocate(file.file(), size);
        }
        Ok((file, DurableRanges::read(opened.incoming.folder(), size)))
    })
    .await?;
    let pull = Pull {
        transfers: Arc::clone(transfers),
        cloning: Arc::clone(cloning),
        hashes: Arc::clone(hashes),
        file: Arc::new(file),
        queue: Mutex::new(ranges.missing().into()),
        unsynced: Mutex::new(UnsyncedRanges {
            indexes: Vec::new(),
            bytes: 0,
            written: ranges.bytes(),
            since: Instant::now(),
        }),
        ranges: tokio::sync::Mutex::new(ranges),
    };
    let results = join_all((0..CONCURRENT_RANGES).map(|_| pull.work())).await;
    // Keep the received ranges even after an error.
    let checkpointed = pull.checkpoint().await;
    results.into_iter().collect::<Result<(), _>>()?;
    Ok(checkpointed?)
}

impl Pull {
    /// Fetches ranges until the queue is empty or one fails.
    async fn work(&self) -> Result<(), CloneError> {
        loop {
            if self.cloning.reservation.space().is_full() {
                self.queue.lock().clear();
                return Err(CloneError::Disk(io::ErrorKind::StorageFull.into()));
            }
            let Some(index) = self.queue.lock().pop_front() else { return Ok(()) };
            // Cancellation interrupts a fetch, but never a checkpoint.
            let fetched = self.cloning.unless_cancelled(&self.transfers, self.fetch_from_any(index)).await?;
            fetched.inspect_err(|_| self.queue.lock().clear())?;
            self.mark_written(index);
            if self.is_checkpoint_due()
                && let Ok(mut ranges) = self.ranges.try_lock()
            {
                self.commit(&mut ranges).await?;
            }
        }
    }

    /// Fetches one range, trying the sources in turn.
    async fn fetch_from_any(&self, index: u64) -> Result<(), CloneError> {
        let range = durable_ranges::range(self.cloning.spec().size, index);
        self.cloning.pace(&self.transfers, range.end - range.start).await;
        let sources = &self.cloning.sources;
        let mut last_error = "no usable source is left".to_owned();
        loop {
            let Some(source) = sources.take() else { return Err(CloneError::Sources(last_error)) };
            let id = &self.cloning.spec().replica.material;
            match self.fetch(&source, index).await {
                Ok(()) => {
                    sources.succeeded(&source);
                    return Ok(());
                }
                Err(FetchRangeError::Network(error)) => {
                    sources.failed(&source);
                    tracing::debug!(material = %id, %source, error, "a source failed");
                    last_error = format!("{source}: {error}");
                }
                Err(FetchRangeError::InvalidData(offset)) => {
                    sources.sent_invalid_data(&source);
                    let others = sources.usable_count();
                    tracing::warn!(material = %id, %source, offset, others, "excluding a source that sent wrong bytes");
                    last_error = format!("{source}: wrong bytes at {offset}");
                }
                Err(FetchRangeError::Disk(error)) => {
                    sources.succeeded(&source);
                    return Err(error.into());
                }
            }
        }
    }

    async fn fetch(&self, source: &str, index: u64) -> Result<(), FetchRangeError> {
        let mut writing = None;
        let received = tokio::time::timeout(RANGE_TIMEOUT, self.receive(source, index, &mut writing)).await;
        // Also after a failure, so that no write of this attempt follows one of the next.
        let written = finish_write(&mut writing).await;
        let timed_out =
            |_| FetchRangeError::Network(format!("range request timed out after {} s", RANGE_TIMEOUT.as_secs()));
        received.map_err(timed_out)?.and(written)
    }

    /// Receives the next buffer while the previous one is hashed and written.
    async fn receive(&self, source: &str, index: u64, writing: &mut Option<PieceWrite>) -> Result<(), FetchRangeError> {
        let network = |error: SourceError| FetchRangeError::Network(error.to_string());
        let spec = self.cloning.spec();
        let range = durable_ranges::range(spec.size, index);
        let mut stream = source_stream::data(&self.transfers, source, spec, range.clone()).await.map_err(network)?;
        // Only now, so that an upload that pauses takes nobody's turn.
        let _turn = if spec.is_second_copy() { SECOND_COPY_RANGES.acquire().await.ok() } else { None };
        let mut at = range.start;
        let mut received = Bytes::new();
        while at < range.end {
            let len = PIECE_BYTES.min(range.end - at) as usize;
            let mut memory = AlignedBuffer::default();
            let piece = memory.prefix_mut(len);
            let mut filled = 0;
            while filled < len {
                if received.is_empty() {
                    let next = stream.try_next().await.map_err(network)?;
                    received = next.ok_or_else(|| FetchRangeError::Network("the response ended early".to_owned()))?;
                }
                let part = received.split_to(received.len().min(len - filled));
                piece[filled..filled + part.len()].copy_from_slice(&part);
                filled += part.len();
            }
            finish_write(writing).await?;
            *writing = Some(self.write(memory, len, at));
            at += len as u64;
        }
        Ok(())
    }

    /// Spawns a task that hashes and writes the first `len` bytes. `at` must be group-aligned.
    fn write(&self, memory: AlignedBuffer, len: usize, at: u64) -> PieceWrite {
        let file = Arc::clone(&self.file);
        let hashes = Arc::clone(&self.hashes);
        let size = self.cloning.spec().size;
        spawn_blocking(move || {
            let piece = memory.filled(len);
            hashes.take(size, at, piece).map_err(|error| match error {
                HashError::Mismatch(offset) => FetchRangeError::InvalidData(offset),
                HashError::Disk(error) => FetchRangeError::Disk(error),
            })?;
            file.write_at(piece, at).map_err(FetchRangeError::Disk)
        })
    }

    fn mark_written(&self, index: u64) {
        let range = durable_ranges::range(self.cloning.spec().size, index);
        let mut unsynced = self.unsynced.lock();
        unsynced.indexes.push(index);
        unsynced.bytes += range.end - range.start;
        unsynced.written += range.end - range.start;
        self.cloning.arrived.insert(index);
        self.cloning.set_written(unsynced.written);
    }

    fn is_checkpoint_due(&self) -> bool {
        let unsynced = self.unsynced.lock();
        unsynced.bytes >= CHECKPOINT_BYTES || (unsynced.bytes > 0 && unsynced.since.elapsed() >= CHECKPOINT_INTERVAL)
    }

    async fn checkpoint(&self) -> io::Result<()> {
        self.commit(&mut *self.ranges.lock().await).await
    }

    /// Syncs the written ranges, then records them as durable.
    async fn commit(&self, ranges: &mut DurableRanges) -> io::Result<()> {
        let indexes = {
            let mut unsynced = self.unsynced.lock();
            unsynced.bytes = 0;
            unsynced.since = Instant::now();
            mem::take(&mut unsynced.indexes)
        };
        if indexes.is_empty() {
            return Ok(());
        }
        let (file, cloning) = (Arc::clone(&self.file), Arc::clone(&self.cloning));
        let hashes = Arc::clone(&self.hashes);
        let mut updated = ranges.clone();
        updated.insert(indexes);
        *ranges = blocking(move || {
            file.sync()?;
            hashes.sync()?;
            updated.write(cloning.incoming.folder())?;
            Ok(updated)
        })
        .await?;
        Ok(())
    }
}

/// Waits for the pending write, if any. It stays pending if this is interrupted.
async fn finish_write(writing: &mut Option<PieceWrite>) -> Result<(), FetchRangeError> {
    let Some(pending) = writing else { return Ok(()) };
    let written = pending.await;
    *writing = None;
    written.map_err(|error| FetchRangeError::Disk(io::Error::other(error)))?
}
