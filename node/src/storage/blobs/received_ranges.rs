//! Tracks which ranges of an incomplete replica have been received.

use super::bit_set::AtomicBitSet;
use std::ops::Range;

/// The received ranges of a file. All ranges except the last have the same length.
#[derive(Debug)]
pub(crate) struct ReceivedRanges {
    range_len: u64,
    ranges: AtomicBitSet,
}

impl ReceivedRanges {
    /// Creates an empty set for a file of `size` bytes.
    pub(crate) fn new(size: u64, range_len: u64) -> Self {
        Self { range_len, ranges: AtomicBitSet::new(size.div_ceil(range_len)) }
    }

    /// Marks range `index` as received.
    pub(crate) fn insert(&self, index: u64) {
        self.ranges.set(index);
    }

    /// Whether all bytes of `range` have been received.
    pub(crate) fn has(&self, range: &Range<u64>) -> bool {
        self.ranges.all(range.start / self.range_len..range.end.div_ceil(self.range_len))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bytes_are_available_once_all_ranges_covering_them_are_received() {
        let arrived = ReceivedRanges::new(25, 10);
        arrived.insert(0);
        arrived.insert(2);
        for (range, expected) in [(0..10, true), (3..4, true), (0..11, false), (9..21, false), (20..25, true)] {
            assert_eq!(arrived.has(&range), expected, "{range:?}");
        }
        arrived.insert(1);
        assert!(arrived.has(&(0..25)));
    }
}
