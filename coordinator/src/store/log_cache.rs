//! In-memory cache of the newest log entries. Entries must be readable before they are durable, and `apply` and
//! replication mostly read the newest ones.

use std::{collections::BTreeMap, ops::Range, sync::Arc};

/// An entry's bytes.
pub(crate) type Bytes = Arc<[u8]>;

/// Entries on disk are kept up to this many bytes. The others are always kept.
const KEPT_LEN_MAX: usize = 1 << 20;

/// A contiguous suffix of the log.
#[derive(Debug)]
pub(crate) struct LogTail {
    entries: BTreeMap<u64, Bytes>,
    len: usize,
    /// The index after the last entry on disk.
    stored_end: u64,
    /// The index after the log's last entry.
    end: u64,
    /// The index after the last purged entry.
    start: u64,
}

impl LogTail {
    /// Creates an empty cache for a log whose entries `start..end` are on disk.
    pub(crate) fn new(start: u64, end: u64) -> Self {
        Self { entries: BTreeMap::new(), len: 0, stored_end: end, end, start }
    }

    /// The index after the log's last entry.
    pub(crate) fn end(&self) -> u64 {
        self.end
    }

    /// The first index that may be in the log.
    pub(crate) fn start(&self) -> u64 {
        self.start
    }

    pub(crate) fn push(&mut self, index: u64, bytes: Bytes) {
        self.len += bytes.len();
        self.end = index + 1;
        if let Some(replaced) = self.entries.insert(index, bytes) {
            self.len -= replaced.len();
        }
    }

    /// Marks the entries before `end` as being on disk, and evicts those over the size limit.
    pub(crate) fn mark_stored(&mut self, end: u64) {
        self.stored_end = end;
        while self.len > KEPT_LEN_MAX {
            match self.entries.first_entry() {
                Some(first) if *first.key() < self.stored_end => self.len -= first.remove().len(),
                _ => break,
            }
        }
    }

    /// Removes the entries from `from` on.
    pub(crate) fn truncate(&mut self, from: u64) {
        let cut = self.entries.split_off(&from);
        self.len -= cut.values().map(|bytes| bytes.len()).sum::<usize>();
        self.end = self.end.min(from);
        self.stored_end = self.stored_end.min(from);
    }

    /// Removes the entries up to and including `upto`.
    pub(crate) fn purge(&mut self, upto: u64) {
        let kept = self.entries.split_off(&(upto + 1));
        self.len -= self.entries.values().map(|bytes| bytes.len()).sum::<usize>();
        self.entries = kept;
        self.start = self.start.max(upto + 1);
        self.end = self.end.max(self.start);
        self.stored_end = self.stored_end.max(self.start);
    }

    /// Splits `range` into the part to read from disk and the cached entries.
    pub(crate) fn split(&self, range: Range<u64>) -> (Range<u64>, Vec<(u64, Bytes)>) {
        let range = range.start.max(self.start)..range.end.min(self.end);
        if range.is_empty() {
            return (0..0, Vec::new());
        }
        let cached = self.entries.first_key_value().map_or(self.end, |(first, _)| *first).clamp(range.start, range.end);
        let entries = self.entries.range(cached..range.end).map(|(index, bytes)| (*index, Arc::clone(bytes))).collect();
        (range.start..cached, entries)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn indexes(tail: &LogTail, range: Range<u64>) -> (Range<u64>, Vec<u64>) {
        let (disk, cached) = tail.split(range);
        (disk, cached.into_iter().map(|(index, _)| index).collect())
    }

    #[test]
    fn a_range_is_split_between_disk_and_memory() {
        let mut tail = LogTail::new(3, 10);
        tail.push(10, vec![0; 4].into());
        tail.push(11, vec![0; 4].into());
        assert_eq!(indexes(&tail, 0..100), (3..10, vec![10, 11]));
        assert_eq!(indexes(&tail, 4..6), (4..6, vec![]));
        assert_eq!(indexes(&tail, 11..12), (11..11, vec![11]));
        assert_eq!(indexes(&tail, 12..20), (0..0, vec![]));
        tail.truncate(11);
        assert_eq!((tail.end(), indexes(&tail, 10..20).1), (11, vec![10]));
        tail.purge(20);
        assert_eq!((tail.start(), tail.end(), tail.len), (21, 21, 0));
    }

    #[test]
    fn only_stored_entries_are_evicted() {
        let mut tail = LogTail::new(0, 0);
        for index in 0..20 {
            tail.push(index, vec![0; KEPT_LEN_MAX / 4].into());
        }
        tail.mark_stored(2);
        assert_eq!(indexes(&tail, 0..20), (0..2, (2..20).collect()));
        tail.mark_stored(20);
        assert_eq!(indexes(&tail, 0..20).0, 0..16);
    }
}
