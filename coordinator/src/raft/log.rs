//! Adapts the on-disk log to openraft. Entries are stored as JSON.

use super::{
    recent_entries::RecentEntries,
    types::{Entry, LogId, TypeConfig, Vote},
};
use crate::store::log::Log;
use openraft::{
    LogState, OptionalSend, RaftLogReader,
    entry::RaftEntry as _,
    storage::{IOFlushed, RaftLogStorage},
};
use parking_lot::Mutex;
use serde::{Serialize, de::DeserializeOwned};
use std::{
    fmt::Debug,
    io,
    ops::{Bound, Range, RangeBounds},
    sync::Arc,
};

/// Maximum bytes of entries per message to a follower. A larger entry is sent alone.
const MESSAGE_LEN_MAX: usize = 1 << 20;

/// openraft's log storage. Clones share their state.
#[derive(Clone)]
pub(crate) struct RaftLog {
    log: Log,
    metadata: Arc<Mutex<LogMetadata>>,
    recent: Arc<Mutex<RecentEntries>>,
}

#[derive(Default)]
struct LogMetadata {
    vote: Option<Vote>,
    purged: Option<LogId>,
    committed: Option<LogId>,
}

impl RaftLog {
    pub(crate) fn new(log: Log) -> io::Result<Self> {
        let stored = log.metadata();
        let metadata = LogMetadata {
            vote: stored.vote.as_deref().map(decode).transpose()?,
            purged: stored.purged.as_deref().map(decode).transpose()?,
            committed: stored.committed.as_deref().map(decode).transpose()?,
        };
        Ok(Self { log, metadata: Arc::new(Mutex::new(metadata)), recent: Arc::default() })
    }

    /// The id of the last entry, purged ones included.
    pub(crate) fn last(&self) -> io::Result<Option<LogId>> {
        let end = self.log.bounds().end;
        let last = self.entries(end.saturating_sub(1)..end, usize::MAX)?.pop();
        Ok(last.map(|entry| entry.log_id()).or(self.metadata.lock().purged))
    }

    pub(super) fn vote(&self) -> Option<Vote> {
        self.metadata.lock().vote
    }

    /// The id of the last purged entry.
    pub(crate) fn purged(&self) -> Option<LogId> {
        self.metadata.lock().purged
    }

    /// The entries of a range, or as many of them as fit into `len_max` bytes, at least one.
    pub(super) fn entries(&self, range: Range<u64>, len_max: usize) -> io::Result<Vec<Entry>> {
        // The whole cache is no larger than any caller's `len_max`.
        if let Some(entries) = self.recent.lock().get(&range) {
            return Ok(entries);
        }
        self.log.read(range, len_max)?.iter().map(|(_, bytes)| decode(bytes)).collect()
    }
}

impl RaftLogReader<TypeConfig> for RaftLog {
    async fn try_get_log_entries<R>(&mut self, range: R) -> io::Result<Vec<Entry>>
    where
        R: RangeBounds<u64> + Clone + Debug + OptionalSend,
    {
        self.entries(half_open(&range), usize::MAX)
    }

    async fn limited_get_log_entries(&mut self, start: u64, end: u64) -> io::Result<Vec<Entry>> {
        self.entries(start..end, MESSAGE_LEN_MAX)
    }

    async fn read_vote(&mut self) -> io::Result<Option<Vote>> {
        Ok(self.metadata.lock().vote)
    }
}

impl RaftLogStorage<TypeConfig> for RaftLog {
    type LogReader = Self;

    async fn get_log_state(&mut self) -> io::Result<LogState<TypeConfig>> {
        let last_log_id = self.last()?;
        Ok(LogState { last_purged_log_id: self.metadata.lock().purged, last_log_id })
    }

    async fn get_log_reader(&mut self) -> Self {
        self.clone()
    }

    async fn save_vote(&mut self, vote: &Vote) -> io::Result<()> {
        self.log.save_vote(encode(vote)?).await?;
        self.metadata.lock().vote = Some(*vote);
        Ok(())
    }

    async fn save_committed(&mut self, committed: Option<LogId>) -> io::Result<()> {
        self.log.note_committed(committed.as_ref().map(encode).transpose()?);
        self.metadata.lock().committed = committed;
        Ok(())
    }

    async fn read_committed(&mut self) -> io::Result<Option<LogId>> {
        Ok(self.metadata.lock().committed)
    }

    async fn append<I>(&mut self, entries: I, flushed: IOFlushed<TypeConfig>) -> io::Result<()>
    where
        I: IntoIterator<Item = Entry> + OptionalSend,
        I::IntoIter: OptionalSend,
    {
        let mut encoded = Vec::new();
        for entry in entries {
            let (index, bytes) = (entry.index(), encode(&entry)?);
            self.recent.lock().push(entry, bytes.len());
            encoded.push((index, bytes.into()));
        }
        self.log.append(encoded, Box::new(move |result| flushed.io_completed(result))).await
    }

    async fn truncate_after(&mut self, last: Option<LogId>) -> io::Result<()> {
        *self.recent.lock() = RecentEntries::default();
        self.log.truncate(last.map_or(0, |last| last.index + 1)).await
    }

    async fn purge(&mut self, upto: LogId) -> io::Result<()> {
        self.metadata.lock().purged = Some(upto);
        *self.recent.lock() = RecentEntries::default();
        self.log.purge(upto.index, encode(&upto)?).await
    }
}

fn half_open(range: &impl RangeBounds<u64>) -> Range<u64> {
    let start = match range.start_bound() {
        Bound::Included(start) => *start,
        Bound::Excluded(start) => start.saturating_add(1),
        Bound::Unbounded => 0,
    };
    let end = match range.end_bound() {
        Bound::Included(end) => end.saturating_add(1),
        Bound::Excluded(end) => *end,
        Bound::Unbounded => u64::MAX,
    };
    start..end
}

fn encode(value: &impl Serialize) -> io::Result<Vec<u8>> {
    // Most entries fit, which saves growing the buffer several times.
    let mut bytes = Vec::with_capacity(1000);
    serde_json::to_writer(&mut bytes, value)?;
    Ok(bytes)
}

fn decode<T: DeserializeOwned>(bytes: &[u8]) -> io::Result<T> {
    Ok(serde_json::from_slice(bytes)?)
}
