//! Builds the indexes of GeoJSON files in the background, and keeps them within a budget of memory.
//!
//! Callers pass a readable replica, so the index of a deleted file serves nobody until it is dropped.

use super::error;
use crate::{memory_limit, storage::blobs::Blob};
use microtome_annotation::ShapeIndex;
use microtome_proto::{Code, MaterialId, Problem, limits::SHAPE_INDEX_LEN_MAX};
use microtome_slide::SlideError;
use parking_lot::Mutex;
use std::{
    collections::HashMap,
    io::{self, BufReader, Read, Seek, SeekFrom},
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::{Duration, Instant},
};
use tokio::{
    sync::{Semaphore, watch},
    time::timeout,
};
use tokio_util::sync::CancellationToken;

/// A viewer would ask another node after 2.5 s.
const ANSWER_WITHIN: Duration = Duration::from_secs(1);
const IDLE_MAX: Duration = Duration::from_secs(3600);
/// A file that waits for its turn is dropped if nobody has asked for so long.
const UNWANTED_AFTER: Duration = Duration::from_secs(10);
const CHECK_INTERVAL: Duration = Duration::from_secs(5);
const FILES_MAX: usize = 1024;
const UNFINISHED_MAX: usize = 64;
/// Smaller files do not wait for larger ones.
const SMALL_FILE_LEN_MAX: u64 = 8 << 20;
const READ_LEN: usize = 1 << 20;

type Outcome = Result<Arc<ShapeIndex>, Problem>;
/// With the hash, because a file of a source can change.
type Key = (MaterialId, String);

pub(crate) enum Indexing {
    Done(Arc<ShapeIndex>),
    Reading { percent: u8 },
}

struct Slot {
    outcome: watch::Receiver<Option<Outcome>>,
    bytes_read: Arc<AtomicU64>,
    asked_at: Instant,
}

pub(crate) struct ShapeIndexes {
    slots: Mutex<HashMap<Key, Slot>>,
    small_turn: Semaphore,
    large_turn: Semaphore,
    index_len_max: u32,
}

impl Default for ShapeIndexes {
    fn default() -> Self {
        Self {
            slots: Mutex::default(),
            small_turn: Semaphore::new(1),
            large_turn: Semaphore::new(1),
            index_len_max: memory_limit::budget(SHAPE_INDEX_LEN_MAX) as u32,
        }
    }
}

impl ShapeIndexes {
    /// Starts the index if necessary, and waits a moment for it. It is dropped soon after `is_stored` turns false.
    ///
    /// # Errors
    /// `bad_request` or `too_large` for the file's contents, `unavailable`, `too_many_requests`.
    pub(crate) async fn get(
        self: &Arc<Self>,
        blob: &Arc<Blob>,
        stop: &CancellationToken,
        is_stored: impl Fn() -> bool + Send + 'static,
    ) -> Result<Indexing, Problem> {
        let key = (blob.manifest().replica.material.clone(), blob.manifest().blake3.clone());
        let (mut outcome, bytes_read) = {
            let mut slots = self.slots.lock();
            if !slots.contains_key(&key) {
                if slots.values().filter(|slot| slot.outcome.borrow().is_none()).count() >= UNFINISHED_MAX {
                    return Err(Problem::new(Code::TooManyRequests, "too many files of shapes wait to be read"));
                }
                slots.insert(key.clone(), self.start(key.clone(), blob, stop, is_stored));
            }
            let Some(slot) = slots.get_mut(&key) else { return Ok(Indexing::Reading { percent: 0 }) };
            slot.asked_at = Instant::now();
            (slot.outcome.clone(), Arc::clone(&slot.bytes_read))
        };
        let _ = timeout(ANSWER_WITHIN, outcome.wait_for(Option::is_some)).await;
        let outcome = outcome.borrow().clone();
        match outcome {
            Some(outcome) => outcome.map(Indexing::Done),
            None => {
                let percent = bytes_read.load(Ordering::Relaxed) * 100 / blob.len().max(1);
                Ok(Indexing::Reading { percent: percent.min(99) as u8 })
            }
        }
    }

    fn start(
        self: &Arc<Self>,
        key: Key,
        blob: &Arc<Blob>,
        stop: &CancellationToken,
        is_stored: impl Fn() -> bool + Send + 'static,
    ) -> Slot {
        let (sender, outcome) = watch::channel(None);
        let bytes_read = Arc::new(AtomicU64::new(0));
        let file = ReplicaFile {
            blob: Arc::clone(blob),
            at: 0,
            bytes_read: Arc::clone(&bytes_read),
            stop: stop.clone(),
            failure: None,
        };
        let indexes = Arc::clone(self);
        let stop = stop.clone();
        tokio::spawn(async move {
            if let Some(outcome) = indexes.build(&key, file).await {
                // The next attempt may read what this one could not.
                let lasts =
                    !matches!(&outcome, Err(problem) if ![Code::BadRequest, Code::TooLarge].contains(&problem.code));
                sender.send_replace(Some(outcome));
                indexes.make_room(&key);
                while lasts && !stop.is_cancelled() && is_stored() && indexes.was_asked_within(&key, IDLE_MAX) {
                    if timeout(CHECK_INTERVAL, sender.closed()).await.is_ok() {
                        return;
                    }
                }
            }
            indexes.slots.lock().remove(&key);
        });
        Slot { outcome, bytes_read, asked_at: Instant::now() }
    }

    async fn build(&self, key: &Key, file: ReplicaFile) -> Option<Outcome> {
        let turn = if file.blob.len() <= SMALL_FILE_LEN_MAX { &self.small_turn } else { &self.large_turn };
        let _turn = turn.acquire().await.ok()?;
        if !self.was_asked_within(key, UNWANTED_AFTER) {
            return None;
        }
        let len_max = self.index_len_max;
        let built = tokio::task::spawn_blocking(move || file.into_index(len_max)).await;
        Some(built.unwrap_or_else(|error| {
            tracing::error!(material = %key.0, %error, "reading shapes panicked or was cancelled");
            Err(Problem::new(Code::Internal, "reading the shapes failed unexpectedly"))
        }))
    }

    fn was_asked_within(&self, key: &Key, time: Duration) -> bool {
        self.slots.lock().get(key).is_some_and(|slot| slot.asked_at.elapsed() < time)
    }

    /// Drops the other indexes that were used longest ago, until all fit.
    fn make_room(&self, newest: &Key) {
        let mut slots = self.slots.lock();
        let mut finished: Vec<_> = slots
            .iter()
            .filter_map(|(key, slot)| {
                let len = slot.outcome.borrow().as_ref()?.as_ref().map_or(0, |index| index.memory_len());
                Some((key != newest, slot.asked_at.elapsed(), len, key.clone()))
            })
            .collect();
        finished.sort_unstable_by_key(|(is_other, idle, ..)| (*is_other, *idle));
        let mut total = 0;
        for (nth, (is_other, _, len, key)) in finished.into_iter().enumerate() {
            total += len;
            if is_other && (total > 2 * self.index_len_max as usize || nth >= FILES_MAX) {
                slots.remove(&key);
            }
        }
    }
}

struct ReplicaFile {
    blob: Arc<Blob>,
    at: u64,
    bytes_read: Arc<AtomicU64>,
    stop: CancellationToken,
    /// Tells a fault of this replica from one of the file's contents.
    failure: Option<io::Error>,
}

impl ReplicaFile {
    fn into_index(mut self, len_max: u32) -> Outcome {
        let read = ShapeIndex::read(&mut BufReader::with_capacity(READ_LEN, &mut self), len_max);
        if self.stop.is_cancelled() {
            return Err(Problem::new(Code::Unavailable, "the node is stopping"));
        }
        if let Some(failure) = self.failure {
            return Err(error::problem(&self.blob.manifest().replica.material, &SlideError::Io(failure)));
        }
        read.map(Arc::new).map_err(|error| Problem {
            way_out: "Download the file, or have the pipeline correct or divide it.".to_owned(),
            ..error.into()
        })
    }
}

impl Read for ReplicaFile {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        if self.stop.is_cancelled() {
            return Err(io::ErrorKind::Other.into());
        }
        let len = self.blob.len().saturating_sub(self.at).min(buffer.len() as u64);
        if len > 0
            && let Err(error) = self.blob.read_exact_at(&mut buffer[..len as usize], self.at)
        {
            self.failure = Some(error);
            return Err(io::ErrorKind::Other.into());
        }
        self.at += len;
        self.bytes_read.fetch_add(len, Ordering::Relaxed);
        Ok(len as usize)
    }
}

impl Seek for ReplicaFile {
    fn seek(&mut self, to: SeekFrom) -> io::Result<u64> {
        let at = match to {
            SeekFrom::Start(at) => Some(at),
            SeekFrom::End(step) => self.blob.len().checked_add_signed(step),
            SeekFrom::Current(step) => self.at.checked_add_signed(step),
        };
        self.at = at.ok_or(io::ErrorKind::InvalidInput)?;
        Ok(self.at)
    }
}
