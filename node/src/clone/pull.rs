//! Second step of a clone: fetches the data from all sources in parallel.

use super::{
    CloneError, Cloning, leaves,
    ranges::{self, Ranges},
};
use crate::{
    Node,
    blobs::{self, Blob, Proof, tree},
    disk::{
        Writing,
        memory::{Memory, PIECE_BYTES},
    },
    tasks::blocking,
};
use bytes::Bytes;
use futures_util::future::join_all;
use parking_lot::Mutex;
use std::{
    collections::VecDeque,
    io, mem,
    sync::Arc,
    time::{Duration, Instant},
};
use tokio::task::{JoinHandle, spawn_blocking};

/// Number of concurrent range requests. Each uses up to two buffers: one being received and one being written.
const FETCHED_AT_ONCE: usize = 4;
/// A checkpoint is written after this many bytes or `CHECKPOINT_INTERVAL`, whichever comes first.
const CHECKPOINT_BYTES: u64 = 256 << 20;
const CHECKPOINT_EVERY: Duration = Duration::from_secs(5);
/// Timeout for the start of a source's response.
const ANSWER_WITHIN: Duration = Duration::from_secs(10);

/// Timeout for a whole range. Keeps a source with a failing disk from stalling this clone and the queued ones.
const RANGE_WITHIN: Duration = Duration::from_secs(120);

/// State shared by the workers of one clone.
struct Pull {
    node: Arc<Node>,
    cloning: Arc<Cloning>,
    proof: Arc<Proof>,
    file: Arc<Writing>,
    queue: Mutex<VecDeque<u64>>,
    fresh: Mutex<Fresh>,
    ranges: tokio::sync::Mutex<Ranges>,
}

/// Ranges that are written and not durable yet.
struct Fresh {
    indexes: Vec<u64>,
    bytes: u64,
    written: u64,
    since: Instant,
}

enum Failure {
    Network(String),
    Lied(u64),
    Disk(io::Error),
}

/// Fetches the missing ranges and publishes the replica.
pub(super) async fn pull(node: &Arc<Node>, cloning: &Arc<Cloning>) -> Result<Arc<Blob>, CloneError> {
    cloning.sources.begin();
    let hash = cloning.expected().blake3.as_deref().and_then(blobs::parse_hash);
    let root = hash.ok_or_else(|| io::Error::other("the clone has no expected hash"))?;
    let proof = tokio::select! {
        () = cloning.over.cancelled() => return Err(CloneError::Over),
        () = node.stop.cancelled() => return Err(CloneError::Over),
        proof = leaves::proof(node, cloning, root) => Arc::new(proof?),
    };
    let opened = Arc::clone(cloning);
    let size = cloning.expected().size;
    let (file, ranges) = blocking(move || {
        let file = opened.incoming.open_writing()?;
        file.file().set_len(size)?;
        if opened.incoming.has_room_first() {
            opened.promise.keep(file.file(), size);
        }
        Ok((file, Ranges::read(opened.incoming.folder(), size)))
    })
    .await?;
    let pull = Pull {
        node: Arc::clone(node),
        cloning: Arc::clone(cloning),
        proof,
        file: Arc::new(file),
        queue: Mutex::new(ranges.missing().into()),
        fresh: Mutex::new(Fresh { indexes: Vec::new(), bytes: 0, written: ranges.bytes(), since: Instant::now() }),
        ranges: tokio::sync::Mutex::new(ranges),
    };
    let worked = join_all((0..FETCHED_AT_ONCE).map(|_| pull.work())).await;
    // Keep the received ranges even after an error.
    let kept = pull.checkpoint().await;
    worked.into_iter().collect::<Result<(), _>>()?;
    kept?;
    let (cloning, node, proof) = (Arc::clone(cloning), Arc::clone(node), pull.proof);
    Ok(blocking(move || cloning.incoming.publish(&node.blobs, proof.spine())).await?)
}

impl Pull {
    /// Fetches ranges until the queue is empty or one fails.
    async fn work(&self) -> Result<(), CloneError> {
        loop {
            if self.cloning.promise.space().is_full() {
                self.queue.lock().clear();
                return Err(CloneError::Disk(io::ErrorKind::StorageFull.into()));
            }
            let Some(index) = self.queue.lock().pop_front() else { return Ok(()) };
            // Cancellation interrupts a fetch, but never a checkpoint.
            tokio::select! {
                () = self.cloning.over.cancelled() => return Err(CloneError::Over),
                () = self.node.stop.cancelled() => return Err(CloneError::Over),
                brought = self.bring(index) => brought.inspect_err(|_| self.queue.lock().clear())?,
            }
            self.written(index);
            if self.is_checkpoint_due()
                && let Ok(mut ranges) = self.ranges.try_lock()
            {
                self.commit(&mut ranges).await?;
            }
        }
    }

    /// Fetches one range, trying the sources in turn.
    async fn bring(&self, index: u64) -> Result<(), CloneError> {
        let sources = &self.cloning.sources;
        let mut last = "no usable source is left".to_owned();
        loop {
            let Some(source) = sources.take() else { return Err(CloneError::Sources(last)) };
            let id = &self.cloning.expected().material;
            let fetched = tokio::time::timeout(RANGE_WITHIN, self.fetch(&source, index)).await;
            let late = || Failure::Network(format!("range request timed out after {} s", RANGE_WITHIN.as_secs()));
            match fetched.unwrap_or_else(|_| Err(late())) {
                Ok(()) => {
                    sources.served(&source);
                    return Ok(());
                }
                Err(Failure::Network(error)) => {
                    sources.failed(&source);
                    tracing::debug!(material = %id, %source, error, "a source failed");
                    last = format!("{source}: {error}");
                }
                Err(Failure::Lied(offset)) => {
                    sources.lied(&source);
                    let others = sources.able();
                    tracing::warn!(material = %id, %source, offset, others, "excluding a source that sent wrong bytes");
                    last = format!("{source}: wrong bytes at {offset}");
                }
                Err(Failure::Disk(error)) => {
                    sources.served(&source);
                    return Err(error.into());
                }
            }
        }
    }

    /// Receives the next buffer while the previous one is verified and written.
    async fn fetch(&self, source: &str, index: u64) -> Result<(), Failure> {
        let network = |error: microtome_client::ClientError| Failure::Network(error.to_string());
        let wanted = ranges::range(self.cloning.expected().size, index);
        let cluster = self.node.cluster.with_deadline(ANSWER_WITHIN);
        let stream = cluster.data(source, &self.cloning.expected().material, wanted.clone()).await;
        let mut stream = stream.map_err(network)?;
        if stream.offset() != Some(wanted.start) {
            return Err(Failure::Network("the response has the wrong range".to_owned()));
        }
        let mut at = wanted.start;
        let mut came = Bytes::new();
        let mut writing = None;
        while at < wanted.end {
            let len = PIECE_BYTES.min(wanted.end - at) as usize;
            let mut memory = Memory::default();
            let piece = memory.first(len);
            let mut filled = 0;
            while filled < len {
                if came.is_empty() {
                    let next = stream.chunk().await.map_err(network)?;
                    came = next.ok_or_else(|| Failure::Network("the response ended early".to_owned()))?;
                }
                let part = came.split_to(came.len().min(len - filled));
                piece[filled..filled + part.len()].copy_from_slice(&part);
                filled += part.len();
            }
            written(writing.replace(self.write(memory, len, at))).await?;
            at += len as u64;
        }
        written(writing).await
    }

    /// Spawns a task that verifies and writes the first `len` bytes. `at` must be group-aligned.
    fn write(&self, memory: Memory, len: usize, at: u64) -> JoinHandle<Result<(), Failure>> {
        let (file, proof, size) = (Arc::clone(&self.file), Arc::clone(&self.proof), self.cloning.expected().size);
        spawn_blocking(move || {
            let (piece, first) = (memory.filled(len), at / tree::GROUP_LEN);
            let groups = piece.chunks(tree::GROUP_LEN as usize);
            let leaves = proof.leaves(first..first + groups.len() as u64).map_err(Failure::Disk)?;
            for ((index, leaf), group) in (first..).zip(&leaves).zip(groups) {
                if tree::leaf(size, index, group) != *leaf {
                    return Err(Failure::Lied(tree::group_range(size, index).start));
                }
            }
            file.write_at(piece, at).map_err(Failure::Disk)
        })
    }

    fn written(&self, index: u64) {
        let range = ranges::range(self.cloning.expected().size, index);
        let mut fresh = self.fresh.lock();
        fresh.indexes.push(index);
        fresh.bytes += range.end - range.start;
        fresh.written += range.end - range.start;
        self.cloning.arrived.insert(index);
        self.cloning.set_written(fresh.written);
    }

    fn is_checkpoint_due(&self) -> bool {
        let fresh = self.fresh.lock();
        fresh.bytes >= CHECKPOINT_BYTES || (fresh.bytes > 0 && fresh.since.elapsed() >= CHECKPOINT_EVERY)
    }

    async fn checkpoint(&self) -> io::Result<()> {
        self.commit(&mut *self.ranges.lock().await).await
    }

    /// Syncs the written ranges, then records them as durable.
    async fn commit(&self, ranges: &mut Ranges) -> io::Result<()> {
        let indexes = {
            let mut fresh = self.fresh.lock();
            fresh.bytes = 0;
            fresh.since = Instant::now();
            mem::take(&mut fresh.indexes)
        };
        if indexes.is_empty() {
            return Ok(());
        }
        let (file, cloning) = (Arc::clone(&self.file), Arc::clone(&self.cloning));
        let mut with_fresh = ranges.clone();
        with_fresh.insert(indexes);
        *ranges = blocking(move || {
            file.sync()?;
            with_fresh.write(cloning.incoming.folder())?;
            Ok(with_fresh)
        })
        .await?;
        Ok(())
    }
}

/// Waits for the pending write, if any.
async fn written(writing: Option<JoinHandle<Result<(), Failure>>>) -> Result<(), Failure> {
    match writing {
        Some(writing) => writing.await.map_err(|error| Failure::Disk(io::Error::other(error)))?,
        None => Ok(()),
    }
}
