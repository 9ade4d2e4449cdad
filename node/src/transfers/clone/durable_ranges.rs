//! Records a clone's durable ranges in `ranges.json`, which is written after their data is synced.

use crate::storage::{blobs::ReceivedRanges, disk, incoming::RANGES};
use serde::{Deserialize, Serialize};
use std::{collections::BTreeSet, io, ops::Range, path::Path, sync::Arc};

/// Bytes per range request: a multiple of the group size, and half a block.
pub(super) const RANGE_LEN: u64 = 8 << 20;
const VERSION: u32 = 1;

#[derive(Debug, Serialize, Deserialize)]
struct RangesFile {
    version: u32,
    range_len: u64,
    /// Half-open intervals of durable range indexes.
    durable: Vec<(u64, u64)>,
}

/// The durable ranges of one clone.
#[derive(Debug, Clone)]
pub(super) struct DurableRanges {
    size: u64,
    durable: BTreeSet<u64>,
}

impl DurableRanges {
    /// An empty set for a file of `size` bytes.
    pub(super) fn empty(size: u64) -> Self {
        Self { size, durable: BTreeSet::new() }
    }

    /// Loads the ranges from `folder`. A missing or invalid file only causes ranges to be fetched again.
    pub(super) fn read(folder: &Path, size: u64) -> Self {
        let stored = std::fs::read(folder.join(RANGES)).ok();
        let stored = stored.and_then(|bytes| serde_json::from_slice::<RangesFile>(&bytes).ok());
        let stored = stored.filter(|stored| stored.version == VERSION && stored.range_len == RANGE_LEN);
        let runs = stored.map(|stored| stored.durable).unwrap_or_default();
        let count = range_count(size);
        let durable = runs.into_iter().flat_map(|(first, end)| first.min(count)..end.min(count)).collect();
        Self { size, durable }
    }

    /// Stores the ranges durably. Blocks.
    pub(super) fn write(&self, folder: &Path) -> io::Result<()> {
        let mut durable: Vec<(u64, u64)> = Vec::new();
        for &index in &self.durable {
            match durable.last_mut() {
                Some((_, end)) if *end == index => *end += 1,
                _ => durable.push((index, index + 1)),
            }
        }
        let stored = RangesFile { version: VERSION, range_len: RANGE_LEN, durable };
        disk::write(&folder.join(RANGES), &serde_json::to_vec(&stored).map_err(io::Error::other)?)
    }

    pub(super) fn insert(&mut self, indexes: impl IntoIterator<Item = u64>) {
        self.durable.extend(indexes);
    }

    /// Returns the initial set of readable ranges.
    pub(super) fn arrived(&self) -> Arc<ReceivedRanges> {
        let arrived = ReceivedRanges::new(self.size, RANGE_LEN);
        self.durable.iter().for_each(|&index| arrived.insert(index));
        Arc::new(arrived)
    }

    /// Indexes of the ranges that still have to be fetched.
    pub(super) fn missing(&self) -> Vec<u64> {
        (0..range_count(self.size)).filter(|index| !self.durable.contains(index)).collect()
    }

    /// Durable bytes.
    pub(super) fn bytes(&self) -> u64 {
        self.durable.iter().map(|&index| range(self.size, index)).map(|range| range.end - range.start).sum()
    }
}

fn range_count(size: u64) -> u64 {
    size.div_ceil(RANGE_LEN)
}

/// The bytes of range `index`.
pub(super) fn range(size: u64, index: u64) -> Range<u64> {
    (index * RANGE_LEN).min(size)..((index + 1) * RANGE_LEN).min(size)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn durable_ranges_are_read_again() {
        let dir = tempfile::tempdir().unwrap();
        let size = 5 * RANGE_LEN + 7;
        let mut ranges = DurableRanges::read(dir.path(), size);
        assert_eq!(ranges.missing(), [0, 1, 2, 3, 4, 5]);
        ranges.insert([0, 1, 5, 3]);
        ranges.write(dir.path()).unwrap();
        let again = DurableRanges::read(dir.path(), size);
        assert_eq!(again.missing(), [2, 4]);
        assert_eq!(again.bytes(), 3 * RANGE_LEN + 7);
    }

    #[test]
    fn an_invalid_file_means_no_durable_ranges() {
        let dir = tempfile::tempdir().unwrap();
        for text in ["", "[]", r#"{"version":1,"range_len":5,"durable":[[0,9]]}"#] {
            std::fs::write(dir.path().join(RANGES), text).unwrap();
            assert_eq!(DurableRanges::read(dir.path(), 100).missing(), [0]);
        }
        let absurd = r#"{"version":1,"range_len":8388608,"durable":[[0,18446744073709551615],[9,3]]}"#;
        std::fs::write(dir.path().join(RANGES), absurd).unwrap();
        assert_eq!(DurableRanges::read(dir.path(), 100).bytes(), 100);
    }

    #[test]
    fn an_empty_file_has_no_range() {
        assert!(DurableRanges::read(Path::new("/nowhere"), 0).missing().is_empty());
    }
}
