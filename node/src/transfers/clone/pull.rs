//! Second step of a clone: fetches the data from all sources in parallel.

use super::{
    CloneError, CloneTask,
    durable_ranges::{self, DurableRanges},
    leaves,
    source_stream::{self, SourceError},
};
use crate::{
    spawn_helpers::blocking,
    storage::{
        blobs::{self, Blob, Proof, hash_tree},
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
    sync::Arc,
    time::{Duration, Instant},
};
use tokio::task::{JoinHandle, spawn_blocking};

/// Number of concurrent range requests. Each uses up to two buffers: one being received and one being written.
const CONCURRENT_RANGES: usize = 4;
/// A checkpoint is written after this many bytes or `CHECKPOINT_INTERVAL`, whichever comes first.
const CHECKPOINT_BYTES: u64 = 256 << 20;
const CHECKPOINT_INTERVAL: Duration = Duration::from_secs(5);
/// Timeout for a whole range. Keeps a source with a failing disk from stalling this clone and the queued ones.
const RANGE_TIMEOUT: Duration = Duration::from_secs(120);

/// State shared by the workers of one clone.
struct Pull {
    transfers: Arc<Transfers>,
    cloning: Arc<CloneTask>,
    proof: Arc<Proof>,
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

enum FetchRangeError {
    Network(String),
    InvalidData(u64),
    Disk(io::Error),
}

/// Fetches the missing ranges and publishes the replica.
pub(super) async fn pull(transfers: &Arc<Transfers>, cloning: &Arc<CloneTask>) -> Result<Arc<Blob>, CloneError> {
    cloning.sources.start_attempt();
    let hash = cloning.spec().blake3.as_deref().and_then(blobs::parse_hash);
    let root = hash.ok_or_else(|| io::Error::other("the clone has no expected hash"))?;
    let proof = tokio::select! {
        () = cloning.cancel.cancelled() => return Err(CloneError::Cancelled),
        () = transfers.store.stop.cancelled() => return Err(CloneError::Cancelled),
        proof = leaves::proof(transfers, cloning, root) => Arc::new(proof?),
    };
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
        proof,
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
    checkpointed?;
    let (cloning, transfers, proof) = (Arc::clone(cloning), Arc::clone(transfers), pull.proof);
    Ok(blocking(move || {
        cloning.incoming.publish(&transfers.store.blobs.disk_of(&cloning.incoming)?.blobs, proof.spine())
    })
    .await?)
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
            tokio::select! {
                () = self.cloning.cancel.cancelled() => return Err(CloneError::Cancelled),
                () = self.transfers.store.stop.cancelled() => return Err(CloneError::Cancelled),
                brought = self.fetch_from_any(index) => brought.inspect_err(|_| self.queue.lock().clear())?,
            }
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
        self.transfers.store.clone_limit.pass(range.end - range.start).await;
        let sources = &self.cloning.sources;
        let mut last_error = "no usable source is left".to_owned();
        loop {
            let Some(source) = sources.take() else { return Err(CloneError::Sources(last_error)) };
            let id = &self.cloning.spec().replica.material;
            let fetched = tokio::time::timeout(RANGE_TIMEOUT, self.fetch(&source, index)).await;
            let timed_out =
                || FetchRangeError::Network(format!("range request timed out after {} s", RANGE_TIMEOUT.as_secs()));
            match fetched.unwrap_or_else(|_| Err(timed_out())) {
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

    /// Receives the next buffer while the previous one is verified and written.
    async fn fetch(&self, source: &str, index: u64) -> Result<(), FetchRangeError> {
        let network = |error: SourceError| FetchRangeError::Network(error.to_string());
        let range = durable_ranges::range(self.cloning.spec().size, index);
        let stream =
            source_stream::data(&self.transfers, source, &self.cloning.spec().replica.material, range.clone()).await;
        let mut stream = stream.map_err(network)?;
        let mut at = range.start;
        let mut received = Bytes::new();
        let mut writing = None;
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
            finish_write(writing.replace(self.write(memory, len, at))).await?;
            at += len as u64;
        }
        finish_write(writing).await
    }

    /// Spawns a task that verifies and writes the first `len` bytes. `at` must be group-aligned.
    fn write(&self, memory: AlignedBuffer, len: usize, at: u64) -> JoinHandle<Result<(), FetchRangeError>> {
        let (file, proof, size) = (Arc::clone(&self.file), Arc::clone(&self.proof), self.cloning.spec().size);
        spawn_blocking(move || {
            let (piece, first) = (memory.filled(len), at / hash_tree::GROUP_LEN);
            let groups = piece.chunks(hash_tree::GROUP_LEN as usize);
            let leaves = proof.leaves(first..first + groups.len() as u64).map_err(FetchRangeError::Disk)?;
            for ((index, leaf), group) in (first..).zip(&leaves).zip(groups) {
                if hash_tree::leaf(size, index, group) != *leaf {
                    return Err(FetchRangeError::InvalidData(hash_tree::group_range(size, index).start));
                }
            }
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
        let mut updated = ranges.clone();
        updated.insert(indexes);
        *ranges = blocking(move || {
            file.sync()?;
            updated.write(cloning.incoming.folder())?;
            Ok(updated)
        })
        .await?;
        Ok(())
    }
}

/// Waits for the pending write, if any.
async fn finish_write(writing: Option<JoinHandle<Result<(), FetchRangeError>>>) -> Result<(), FetchRangeError> {
    match writing {
        Some(writing) => writing.await.map_err(|error| FetchRangeError::Disk(io::Error::other(error)))?,
        None => Ok(()),
    }
}
