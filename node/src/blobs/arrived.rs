//! Tracks which ranges of an incomplete replica have been received.

use super::bits::Bits;
use std::ops::Range;

/// The received ranges of a file. All ranges except the last have the same length.
#[derive(Debug)]
pub(crate) struct Arrived {
    stretch_len: u64,
    stretches: Bits,
}

impl Arrived {
    /// Creates an empty set for a file of `size` bytes.
    pub(crate) fn new(size: u64, stretch_len: u64) -> Self {
        Self { stretch_len, stretches: Bits::new(size.div_ceil(stretch_len)) }
    }

    /// Marks range `index` as received.
    pub(crate) fn insert(&self, index: u64) {
        self.stretches.set(index);
    }

    /// Whether all bytes of `range` have been received.
    pub(crate) fn has(&self, range: &Range<u64>) -> bool {
        self.stretches.all(range.start / self.stretch_len..range.end.div_ceil(self.stretch_len))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bytes_are_available_once_all_ranges_covering_them_are_received() {
        let arrived = Arrived::new(25, 10);
        arrived.insert(0);
        arrived.insert(2);
        for (range, is_there) in [(0..10, true), (3..4, true), (0..11, false), (9..21, false), (20..25, true)] {
            assert_eq!(arrived.has(&range), is_there, "{range:?}");
        }
        arrived.insert(1);
        assert!(arrived.has(&(0..25)));
    }
}
