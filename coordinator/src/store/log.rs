//! Durable storage for the vote and the log.
//!
//! A single writer thread commits all queued writes together and then acknowledges them in order, so batches grow with
//! load. Entries are opaque bytes here.

use super::{
    StoreError,
    log_cache::{Bytes, LogTail},
    log_record::{LogRecord, RecordKind},
    log_segments::{SegmentWriter, Segments, StoredMetadata},
};
use parking_lot::Mutex;
use std::{
    io,
    ops::Range,
    path::Path,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    thread,
    time::{Duration, Instant},
};
use tokio::sync::{mpsc, oneshot};

/// Queue capacity. Callers wait when it is full.
const QUEUE_LEN_MAX: usize = 1024;

/// Called once a write is durable, or has failed.
pub(crate) type WriteCallback = Box<dyn FnOnce(io::Result<()>) + Send>;

struct Write {
    kind: RecordKind,
    /// The number and the bytes of each record.
    records: Vec<(u64, Bytes)>,
    done: WriteCallback,
}

/// The log. Clones share it; it closes when the last one is dropped.
#[derive(Clone)]
pub(crate) struct Log {
    shared: Arc<Shared>,
    queue: mpsc::Sender<Write>,
}

struct Shared {
    segments: Arc<Segments>,
    tail: Mutex<LogTail>,
    committed: Mutex<Option<Vec<u8>>>,
    fault: Mutex<Option<StoreError>>,
    ends_segment: AtomicBool,
}

impl Log {
    /// Opens and verifies the log in the folder `path`.
    pub(crate) fn open(path: &Path) -> Result<Self, StoreError> {
        let files = SegmentWriter::open(path)?;
        let entries = files.segments.bounds();
        let shared = Arc::new(Shared {
            segments: Arc::clone(&files.segments),
            tail: Mutex::new(LogTail::new(entries.start, entries.end)),
            committed: Mutex::default(),
            fault: Mutex::default(),
            ends_segment: AtomicBool::new(false),
        });
        let (queue, writes) = mpsc::channel(QUEUE_LEN_MAX);
        let writer = Arc::clone(&shared);
        let spawned =
            thread::Builder::new().name("log-writer".to_owned()).spawn(move || write_all(&writer, files, writes));
        spawned.map_err(|error| StoreError::io(path, error))?;
        Ok(Self { shared, queue })
    }

    /// Returns the metadata that is durable.
    pub(crate) fn metadata(&self) -> StoredMetadata {
        self.shared.segments.metadata()
    }

    /// Returns the half-open range of indexes in the log.
    pub(crate) fn bounds(&self) -> Range<u64> {
        let tail = self.shared.tail.lock();
        tail.start()..tail.end()
    }

    /// Reads the entries in `range`, up to `len_max` bytes but at least one.
    pub(crate) fn read(&self, range: Range<u64>, len_max: usize) -> io::Result<Vec<(u64, Bytes)>> {
        // Check memory first. Entries are only evicted once they are on disk.
        let (from_disk, in_memory) = self.shared.tail.lock().split(range);
        let mut batch = EntryBatch { entries: Vec::new(), len: 0, len_max };
        if from_disk.is_empty()
            || self
                .shared
                .segments
                .read(from_disk, |index, bytes| batch.take(index, bytes))
                .map_err(|error| self.shared.note_fault(error))?
        {
            for (index, bytes) in in_memory {
                if !batch.take(index, bytes) {
                    break;
                }
            }
        }
        consecutive(batch.entries)
    }

    /// Appends entries: readable when this returns, durable when `done` is called.
    pub(crate) async fn append(&self, entries: Vec<(u64, Bytes)>, done: WriteCallback) -> io::Result<()> {
        {
            let mut tail = self.shared.tail.lock();
            for (index, bytes) in &entries {
                tail.push(*index, Arc::clone(bytes));
            }
        }
        self.write(RecordKind::Entry, entries, done).await
    }

    /// Saves the vote durably.
    pub(crate) async fn save_vote(&self, value: Vec<u8>) -> io::Result<()> {
        self.durably(RecordKind::Vote, vec![(0, value.into())]).await
    }

    /// Sets the commit index to be saved with the next write.
    pub(crate) fn note_committed(&self, value: Option<Vec<u8>>) {
        *self.shared.committed.lock() = value;
    }

    /// Removes the entries from `from` on.
    pub(crate) async fn truncate(&self, from: u64) -> io::Result<()> {
        self.shared.tail.lock().truncate(from);
        self.durably(RecordKind::Truncate, vec![(from, Bytes::default())]).await
    }

    /// Removes the entries up to and including `upto`, and stores `mark` as the last purged entry.
    pub(crate) async fn purge(&self, upto: u64, mark: Vec<u8>) -> io::Result<()> {
        self.shared.tail.lock().purge(upto);
        self.durably(RecordKind::Purge, vec![(upto + 1, mark.into())]).await
    }

    /// Waits until all earlier writes and the commit index are durable.
    pub(crate) async fn flush(&self) -> io::Result<()> {
        self.durably(RecordKind::Entry, Vec::new()).await
    }

    /// Begins a new segment, and returns the number of the newest. Earlier ones go once their entries are purged.
    pub(crate) async fn begin_segment(&self) -> io::Result<u32> {
        self.shared.ends_segment.store(true, Ordering::SeqCst);
        self.flush().await?;
        Ok(self.shared.segments.present()?.1)
    }

    /// Deletes the segments before this one, whose entries must be purged.
    pub(crate) async fn delete_segments_before(&self, segment: u32) -> io::Result<()> {
        // Only a new segment can say that the older ones are not needed. Each write then deletes one.
        self.begin_segment().await?;
        for _ in self.shared.segments.present()?.0..segment {
            self.flush().await?;
        }
        if self.shared.segments.present()?.0 < segment {
            return Err(io::Error::other(format!("a segment of the log before {segment} cannot be deleted")));
        }
        Ok(())
    }

    /// Syncs the [end file](super::log_end). Blocks, but does not hold up writes.
    pub(crate) fn sync_end(&self) -> io::Result<()> {
        self.shared.segments.end.sync()
    }

    /// Measures durable write latency as the slowest of three no-op writes.
    pub(crate) async fn measure_write(&self) -> Result<Duration, StoreError> {
        let mut longest = Duration::ZERO;
        for _ in 0..3 {
            let started = Instant::now();
            self.flush().await.map_err(|error| StoreError::io(&self.shared.segments.folder, error))?;
            longest = longest.max(started.elapsed());
        }
        Ok(longest)
    }

    /// Takes the first error, for the process's exit message.
    pub(crate) fn take_fault(&self) -> Option<StoreError> {
        self.shared.fault.lock().take()
    }

    async fn durably(&self, kind: RecordKind, records: Vec<(u64, Bytes)>) -> io::Result<()> {
        let (sender, receiver) = oneshot::channel();
        self.write(kind, records, Box::new(move |result| drop(sender.send(result)))).await?;
        receiver.await.unwrap_or_else(|_| Err(stopped()))
    }

    async fn write(&self, kind: RecordKind, records: Vec<(u64, Bytes)>, done: WriteCallback) -> io::Result<()> {
        self.queue.send(Write { kind, records, done }).await.map_err(|_| stopped())
    }
}

impl Shared {
    fn note_fault(&self, fault: StoreError) -> io::Error {
        let error = io::Error::other(fault.to_string());
        self.fault.lock().get_or_insert(fault);
        error
    }
}

/// The writer thread. Exits when all handles are dropped, or on the first failure, because the disk's contents are
/// unknown after a failed fsync.
fn write_all(shared: &Shared, mut files: SegmentWriter, mut queue: mpsc::Receiver<Write>) {
    let mut batch = Vec::new();
    while let Some(first) = queue.blocking_recv() {
        // Read before draining the queue. Committed entries were queued earlier, so the commit index never reaches the
        // disk without them.
        let committed = shared.committed.lock().clone();
        batch.push(first);
        while batch.len() <= QUEUE_LEN_MAX
            && let Ok(next) = queue.try_recv()
        {
            batch.push(next);
        }
        let records = batch
            .iter()
            .flat_map(|write| write.records.iter().map(|(number, bytes)| LogRecord::new(write.kind, *number, bytes)));
        let committed = committed.as_deref().map(|committed| LogRecord::new(RecordKind::Committed, 0, committed));
        files.is_ended = shared.ends_segment.swap(false, Ordering::SeqCst);
        let result = files.write(records.chain(committed));
        let result = result.map_err(|error| shared.note_fault(StoreError::io(&shared.segments.folder, error)));
        let stored = shared.segments.bounds();
        shared.tail.lock().mark_stored(stored.end);
        for Write { done, .. } in batch.drain(..) {
            done(result.as_ref().copied().map_err(|error| io::Error::other(error.to_string())));
        }
        if result.is_err() {
            return;
        }
    }
}

/// Collects entries up to `len_max` bytes, but at least one.
struct EntryBatch {
    entries: Vec<(u64, Bytes)>,
    len: usize,
    len_max: usize,
}

impl EntryBatch {
    /// Adds an entry if it fits, and returns whether it did.
    fn take(&mut self, index: u64, bytes: impl AsRef<[u8]> + Into<Bytes>) -> bool {
        self.len += bytes.as_ref().len();
        let fits = self.len <= self.len_max || self.entries.is_empty();
        if fits {
            self.entries.push((index, bytes.into()));
        }
        fits
    }
}

fn consecutive(entries: Vec<(u64, Bytes)>) -> io::Result<Vec<(u64, Bytes)>> {
    match entries.windows(2).find(|pair| pair[0].0 + 1 != pair[1].0) {
        None => Ok(entries),
        Some(hole) => {
            Err(io::Error::new(io::ErrorKind::InvalidData, format!("the log has a hole after {}", hole[0].0)))
        }
    }
}

fn stopped() -> io::Error {
    io::Error::other("the log is closed")
}

#[cfg(test)]
#[path = "log_tests.rs"]
mod tests;
