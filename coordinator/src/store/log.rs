//! Durable storage for the vote and the log.
//!
//! A single writer thread commits all queued writes together and then acknowledges them in order, so batches grow with
//! load. Entries are opaque bytes here.

pub(crate) use super::log_database::MetadataKey;

use super::{
    StoreError,
    log_cache::{Bytes, LogTail},
    log_database::{LogChange, LogDatabase},
    log_journal::{self, Journal},
};
use parking_lot::Mutex;
use std::{
    io,
    ops::Range,
    path::{Path, PathBuf},
    sync::Arc,
    thread,
    time::{Duration, Instant},
};
use tokio::sync::{mpsc, oneshot};

/// Queue capacity. Callers wait when it is full.
const QUEUE_LEN_MAX: usize = 1024;

/// Called once a write is durable, or has failed.
pub(crate) type WriteCallback = Box<dyn FnOnce(io::Result<()>) + Send>;

struct Write {
    change: LogChange,
    done: WriteCallback,
}

/// The log. Clones share it; it closes when the last one is dropped.
#[derive(Clone)]
pub(crate) struct Log {
    shared: Arc<Shared>,
    queue: mpsc::Sender<Write>,
}

struct Shared {
    path: PathBuf,
    db: LogDatabase,
    tail: Mutex<LogTail>,
    committed: Mutex<Option<Vec<u8>>>,
    fault: Mutex<Option<StoreError>>,
}

impl Log {
    /// Opens or creates the log.
    pub(crate) fn open(path: &Path) -> Result<Self, StoreError> {
        let db = LogDatabase::open(path)?;
        let journal = Journal::open(&log_journal::path_beside(path), &db)?;
        let entries =
            db.bounds().map_err(|error| StoreError::Damaged { path: path.to_owned(), reason: error.to_string() })?;
        let shared = Arc::new(Shared {
            path: path.to_owned(),
            db,
            tail: Mutex::new(LogTail::new(entries.start, entries.end)),
            committed: Mutex::default(),
            fault: Mutex::default(),
        });
        let (queue, writes) = mpsc::channel(QUEUE_LEN_MAX);
        let writer = Arc::clone(&shared);
        let spawned =
            thread::Builder::new().name("log-writer".to_owned()).spawn(move || write_all(&writer, journal, writes));
        spawned.map_err(|error| StoreError::io(path, error))?;
        Ok(Self { shared, queue })
    }

    /// Reads metadata. The commit index is up to date only after opening.
    pub(crate) fn metadata(&self, metadata: MetadataKey) -> io::Result<Option<Vec<u8>>> {
        self.shared.db.metadata(metadata)
    }

    /// Returns the half-open range of indexes in the log.
    pub(crate) fn bounds(&self) -> Range<u64> {
        let tail = self.shared.tail.lock();
        tail.start()..tail.end()
    }

    /// Reads the entries in `range`, up to `len_max` bytes but at least one.
    pub(crate) fn read(&self, range: Range<u64>, len_max: usize) -> io::Result<Vec<(u64, Bytes)>> {
        // Check memory first. Entries are only evicted once they are in the database.
        let (from_disk, in_memory) = self.shared.tail.lock().split(range);
        let mut batch = EntryBatch { entries: Vec::new(), len: 0, len_max };
        if from_disk.is_empty() || self.shared.db.read(from_disk, |index, bytes| batch.take(index, bytes))? {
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
        self.write(LogChange::Append(entries), done).await
    }

    /// Saves the vote durably.
    pub(crate) async fn save_vote(&self, value: Vec<u8>) -> io::Result<()> {
        self.durably(LogChange::Vote(value)).await
    }

    /// Sets the commit index to be saved with the next write.
    pub(crate) fn note_committed(&self, value: Option<Vec<u8>>) {
        *self.shared.committed.lock() = value;
    }

    /// Removes the entries from `from` on.
    pub(crate) async fn truncate(&self, from: u64) -> io::Result<()> {
        self.shared.tail.lock().truncate(from);
        self.durably(LogChange::Truncate(from)).await
    }

    /// Removes the entries up to and including `upto`, and stores `mark` as the last purged entry.
    pub(crate) async fn purge(&self, upto: u64, mark: Vec<u8>) -> io::Result<()> {
        self.shared.tail.lock().purge(upto);
        self.durably(LogChange::Purge { upto, mark }).await
    }

    /// Moves all entries to the database, so that version 0.6.0 can open it again. Later writes go there directly.
    pub(crate) async fn close_journal(&self) -> io::Result<()> {
        self.durably(LogChange::CloseJournal).await
    }

    /// Measures durable write latency as the slowest of three no-op writes.
    pub(crate) async fn measure_write(&self) -> Result<Duration, StoreError> {
        let mut longest = Duration::ZERO;
        for _ in 0..3 {
            let (started, end) = (Instant::now(), self.bounds().end);
            let written = self.truncate(end).await;
            written.map_err(|error| StoreError::io(&self.shared.path, error))?;
            longest = longest.max(started.elapsed());
        }
        Ok(longest)
    }

    /// Takes the first write error, for the process's exit message.
    pub(crate) fn take_fault(&self) -> Option<StoreError> {
        self.shared.fault.lock().take()
    }

    async fn durably(&self, change: LogChange) -> io::Result<()> {
        let (sender, receiver) = oneshot::channel();
        self.write(change, Box::new(move |result| drop(sender.send(result)))).await?;
        receiver.await.unwrap_or_else(|_| Err(stopped()))
    }

    async fn write(&self, change: LogChange, done: WriteCallback) -> io::Result<()> {
        self.queue.send(Write { change, done }).await.map_err(|_| stopped())
    }
}

/// The writer thread. Exits when all handles are dropped, or on the first failure, because the disk's contents are
/// unknown after a failed fsync.
fn write_all(shared: &Shared, mut journal: Journal, mut queue: mpsc::Receiver<Write>) {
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
        let (changes, callbacks): (Vec<_>, Vec<_>) = batch.drain(..).map(|write| (write.change, write.done)).unzip();
        let result = journal.commit(&shared.db, changes, committed.as_deref());
        if let Ok(Some(end)) = result {
            shared.tail.lock().mark_stored(end);
        }
        if let Err(error) = &result {
            tracing::error!(%error, path = %shared.path.display(), "cannot write vote and log");
            let copy = io::Error::new(error.kind(), error.to_string());
            *shared.fault.lock() = Some(StoreError::io(&shared.path, copy));
        }
        for done in callbacks {
            done(result.as_ref().map(|_| ()).map_err(|error| io::Error::new(error.kind(), error.to_string())));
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
mod tests {
    use super::*;

    fn entry(index: u64) -> (u64, Bytes) {
        (index, format!("entry {index}").into_bytes().into())
    }

    async fn append(log: &Log, indexes: Range<u64>) {
        let (sender, receiver) = oneshot::channel();
        let done: WriteCallback = Box::new(move |result| drop(sender.send(result)));
        log.append(indexes.map(entry).collect(), done).await.unwrap();
        receiver.await.unwrap().unwrap();
    }

    fn indexes(log: &Log) -> Vec<u64> {
        log.read(0..u64::MAX, usize::MAX).unwrap().into_iter().map(|(index, _)| index).collect()
    }

    /// Opens copies of the files as a crash at this moment would leave them.
    fn after_crash(path: &Path, damage_journal: impl FnOnce(&mut Vec<u8>)) -> Result<Log, StoreError> {
        let copy = path.with_file_name(format!("{}.redb", rand::random::<u64>()));
        std::fs::copy(path, &copy).unwrap();
        let mut journal = std::fs::read(log_journal::path_beside(path)).unwrap();
        damage_journal(&mut journal);
        std::fs::write(log_journal::path_beside(&copy), journal).unwrap();
        Log::open(&copy)
    }

    #[tokio::test]
    async fn the_journal_is_reused_and_only_its_last_frame_may_be_torn() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("log.redb");
        let log = Log::open(&path).unwrap();
        // 256 fill the journal, the next goes to the database with them, and three are in the journal again.
        for index in 0..260_u64 {
            log.note_committed(Some(index.to_string().into_bytes()));
            append(&log, index..index + 1).await;
        }
        let whole = after_crash(&path, |_| ()).unwrap();
        assert_eq!(whole.read(0..u64::MAX, usize::MAX).unwrap(), Vec::from_iter((0..260).map(entry)));
        assert_eq!(whole.metadata(MetadataKey::Committed).unwrap().unwrap(), b"259");
        assert_eq!(after_crash(&path, |journal| journal[2 * 4096 + 30] ^= 1).unwrap().bounds(), 0..259);
        assert!(matches!(after_crash(&path, |journal| journal[4096 + 30] ^= 1), Err(StoreError::Damaged { .. })));
        assert!(matches!(after_crash(&path, Vec::clear), Err(StoreError::Damaged { .. })));
        log.close_journal().await.unwrap();
        append(&log, 260..261).await;
        assert_eq!(after_crash(&path, Vec::clear).unwrap().bounds(), 0..261);
    }

    #[tokio::test]
    async fn acknowledged_writes_survive_a_crash() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("log.redb");
        let log = Log::open(&path).unwrap();
        log.save_vote(b"vote".to_vec()).await.unwrap();
        append(&log, 0..10).await;
        log.note_committed(Some(b"eight".to_vec()));
        log.truncate(8).await.unwrap();
        log.purge(2, b"two".to_vec()).await.unwrap();
        let log = after_crash(&path, |_| ()).unwrap();
        assert_eq!(indexes(&log), [3, 4, 5, 6, 7]);
        assert_eq!(log.bounds(), 3..8);
        assert_eq!(log.metadata(MetadataKey::Vote).unwrap().unwrap(), b"vote");
        assert_eq!(log.metadata(MetadataKey::Purged).unwrap().unwrap(), b"two");
        assert_eq!(log.metadata(MetadataKey::Committed).unwrap().unwrap(), b"eight");
    }

    #[tokio::test]
    async fn purged_entries_are_deleted_in_steps_and_never_return() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("log.redb");
        let log = Log::open(&path).unwrap();
        let stored = || {
            let mut count = 0;
            let each = |_, _: &[u8]| {
                count += 1;
                true
            };
            log.shared.db.read(0..u64::MAX, each).unwrap();
            count
        };
        append(&log, 0..2000).await;
        log.save_vote(Vec::new()).await.unwrap();
        log.purge(4999, Vec::new()).await.unwrap();
        assert_eq!(stored(), 2000 - 256);
        assert_eq!(after_crash(&path, |_| ()).unwrap().bounds(), 5000..5000);
        append(&log, 5000..5002).await;
        assert_eq!(indexes(&after_crash(&path, |_| ()).unwrap()), [5000, 5001]);
        log.close_journal().await.unwrap();
        assert_eq!(stored(), 2);
    }

    #[tokio::test]
    async fn entries_are_readable_before_they_are_durable_and_writes_complete_in_order() {
        let folder = tempfile::tempdir().unwrap();
        let log = Log::open(&folder.path().join("log.redb")).unwrap();
        let (sender, mut order) = mpsc::channel(200);
        for index in 0..100 {
            let sender = sender.clone();
            let done: WriteCallback = Box::new(move |result| {
                result.unwrap();
                sender.try_send(index).unwrap();
            });
            log.append(vec![entry(index)], done).await.unwrap();
            assert_eq!(log.read(index..index + 1, 1).unwrap(), [entry(index)]);
        }
        for index in 0..100 {
            assert_eq!(order.recv().await, Some(index));
        }
    }

    #[tokio::test]
    async fn a_read_respects_the_size_limit_but_returns_at_least_one_entry() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("log.redb");
        let log = Log::open(&path).unwrap();
        append(&log, 0..10).await;
        assert_eq!(log.read(3..10, 1).unwrap(), [entry(3)]);
        assert_eq!(log.read(0..10, 15).unwrap().len(), 2);
        drop(log);
        let log = Log::open(&path).unwrap();
        assert_eq!(log.read(0..10, 15).unwrap().len(), 2);
    }

    #[tokio::test]
    async fn a_damaged_log_is_reported_and_never_recreated() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("log.redb");
        std::fs::write(&path, vec![7; 8192]).unwrap();
        assert!(matches!(Log::open(&path), Err(StoreError::Damaged { .. })));
    }
}
