//! Bit reader for the entropy-coded data between two markers.

use super::huffman::{HuffmanTable, Symbol};
use crate::jpeg::copy_until_ff;
use fearless_simd::{Level, dispatch};

/// A refill buffers at least this many bits.
pub(super) const REFILL_BITS: u32 = 56;
/// Padding that allows reads past the last byte.
const PADDING: usize = 8;
/// Maximum buffer size in bytes that is kept for the next JPEG.
const KEPT_LEN_MAX: usize = 1 << 20;

/// Scan data up to the next marker, with byte stuffing removed.
#[derive(Default)]
pub(super) struct EntropySegment {
    bytes: Vec<u8>,
    len: usize,
}

impl EntropySegment {
    /// Loads `scan` up to the next marker. Returns the offset of the marker's 0xff, or the length of `scan`.
    pub(super) fn fill(&mut self, scan: &[u8]) -> usize {
        if self.bytes.len() < scan.len() + PADDING {
            self.bytes.resize(scan.len() + PADDING, 0);
        }
        let (mut from, mut to) = (0, 0);
        dispatch!(Level::new(), simd => loop {
            let copied = copy_until_ff(simd, &scan[from..], &mut self.bytes[to..]);
            (from, to) = (from + copied, to + copied);
            if !scan[from..].starts_with(&[0xff, 0]) {
                break;
            }
            self.bytes[to] = 0xff;
            (from, to) = (from + 2, to + 1);
        });
        self.len = to;
        self.bytes[to..to + PADDING].fill(0);
        from
    }

    /// Releases an unusually large buffer.
    pub(super) fn trim(&mut self) {
        if self.bytes.len() > KEPT_LEN_MAX {
            *self = Self::default();
        }
    }

    pub(super) fn bits(&self) -> BitReader<'_> {
        BitReader { rest: &self.bytes[..self.len + PADDING], overrun: 0, buffer: 0, count: 0 }
    }
}

/// Reads bits most significant first. Reads past the end yield zeros, which [`remaining`](Self::remaining) detects.
#[derive(Clone, Copy)]
pub(super) struct BitReader<'a> {
    /// Unread bytes, including the padding.
    rest: &'a [u8],
    /// Number of bytes consumed beyond `rest`.
    overrun: i64,
    /// Unconsumed bits, left-aligned. May hold more than `count` bits.
    buffer: u64,
    count: u32,
}

impl BitReader<'_> {
    #[inline(always)]
    pub(super) fn refill(&mut self) {
        let bytes = (63 - self.count) >> 3 & 7;
        match self.rest.first_chunk() {
            Some(next) => {
                self.buffer |= u64::from_be_bytes(*next) >> (self.count & 63);
                self.rest = &self.rest[bytes as usize..];
            }
            None => {
                std::hint::cold_path();
                self.overrun += i64::from(bytes);
            }
        }
        self.count |= REFILL_BITS;
    }

    /// Returns the buffered bits, left-aligned. Only the first `count` are guaranteed to be valid.
    #[inline(always)]
    pub(super) fn peek(&self) -> u64 {
        self.buffer
    }

    #[inline(always)]
    pub(super) fn skip(&mut self, bits: u32) {
        self.buffer <<= bits & 63;
        self.count = self.count.wrapping_sub(bits);
    }

    /// Reads up to 16 bits.
    pub(super) fn take(&mut self, bits: u32) -> u32 {
        self.refill();
        let taken = (self.buffer >> 1) >> (u64::BITS - 1 - bits);
        self.skip(bits);
        taken as u32
    }

    /// Reads a Huffman code without its value bits.
    pub(super) fn code(&mut self, table: &HuffmanTable) -> Option<Symbol> {
        self.refill();
        let symbol = table.symbol(self.buffer)?;
        self.skip(symbol.len);
        Some(symbol)
    }

    /// Returns the number of unread bits, which is negative after an overrun.
    pub(super) fn remaining(&self) -> i64 {
        (self.rest.len() as i64 - PADDING as i64 - self.overrun) * 8 + i64::from(self.count)
    }

    /// Reads a code of any length and returns its value and steps. Requires 31 buffered bits.
    #[inline]
    pub(super) fn value(&mut self, table: &HuffmanTable) -> Option<(i32, usize)> {
        let symbol = table.symbol(self.buffer)?;
        let value = symbol.value(self.buffer);
        self.skip(symbol.len + symbol.size);
        Some((value, symbol.steps))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn filled(scan: &[u8]) -> (Vec<u8>, usize) {
        let mut segment = EntropySegment { bytes: vec![7; 3], len: 0 };
        let end = segment.fill(scan);
        (segment.bytes[..segment.len].to_vec(), end)
    }

    #[test]
    fn a_segment_ends_at_a_marker_and_is_unstuffed() {
        assert_eq!(filled(&[1, 2, 0xff, 0, 3, 0xff, 0xd9]), (vec![1, 2, 0xff, 3], 5));
        assert_eq!(filled(&[1, 2, 3]), (vec![1, 2, 3], 3));
        assert_eq!(filled(&[0xff]), (vec![], 0));
        for at in 0..140 {
            let mut scan = [5; 142];
            scan[at..at + 2].copy_from_slice(&[0xff, 0]);
            let mut plain = vec![5; 141];
            plain[at] = 0xff;
            assert_eq!(filled(&scan), (plain, 142), "{at}");
            scan[at + 1] = 0xd0;
            assert_eq!(filled(&scan), (vec![5; at], at));
        }
    }

    #[test]
    fn bits_are_counted_to_the_end_and_beyond() {
        let mut segment = EntropySegment::default();
        segment.fill(&[0b1010_0000, 1, 2, 3, 4, 5, 6, 7, 8, 9]);
        let mut bits = segment.bits();
        assert_eq!(bits.remaining(), 80);
        for read in 1..=100 {
            bits.refill();
            if read == 1 || read == 3 {
                assert_eq!(bits.buffer >> 63, 1);
            }
            bits.skip(1);
            assert_eq!(bits.remaining(), 80 - read);
        }
    }
}
