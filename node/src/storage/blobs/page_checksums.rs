//! Checksums of the verified pages of an open replica. Every later read is checked against them.
//!
//! Any process can load a page into the page cache, possibly after the disk has corrupted it, and no system call
//! reveals when a page was loaded. One successful verification is therefore not enough. A read must either match the
//! checksum of the verified data or go through the hash tree again.

use std::{
    array,
    ops::Range,
    sync::{
        OnceLock,
        atomic::{AtomicU32, Ordering},
    },
};

/// Page size in bytes. Checksummed reads are aligned to it. It divides the group size.
pub(super) const PAGE_LEN: u64 = 4096;
/// Pages per block (1 MiB).
const BLOCK: u64 = 256;
/// Blocks per segment.
const SEGMENT: u64 = 64;
/// Marks a page without a checksum. A real checksum of 0 is stored as 1.
const UNKNOWN: u32 = 0;

type ChecksumBlock = [AtomicU32; BLOCK as usize];
type ChecksumSegment = [OnceLock<Box<ChecksumBlock>>; SEGMENT as usize];

/// A table of page checksums. It is allocated lazily, because usually only a small part of a 20 GB slide is read.
#[derive(Debug)]
pub(super) struct PageChecksums(Box<[OnceLock<Box<ChecksumSegment>>]>);

impl PageChecksums {
    /// Creates an empty table for a file of `size` bytes.
    pub(super) fn new(size: u64) -> Self {
        let segments = usize::try_from(size.div_ceil(PAGE_LEN * BLOCK * SEGMENT)).unwrap_or(0);
        Self((0..segments).map(|_| OnceLock::new()).collect())
    }

    /// Whether every page of the range has a checksum.
    pub(super) fn covers(&self, bytes: &Range<u64>) -> bool {
        (bytes.start / PAGE_LEN..bytes.end.div_ceil(PAGE_LEN)).all(|page| self.get(page) != UNKNOWN)
    }

    /// Whether the concatenated `parts`, read at `start`, match the checksums.
    pub(super) fn matches(&self, start: u64, parts: [&[u8]; 3]) -> bool {
        let mut sums =
            PageVerifier { page: start / PAGE_LEN, hasher: crc32fast::Hasher::new(), len: 0, all_match: true };
        for part in parts {
            sums.update(part, |page, sum| sum == self.get(page));
        }
        sums.finish(|page, sum| sum == self.get(page))
    }

    /// Stores the checksums of verified bytes. `start` must be page-aligned.
    pub(super) fn insert(&self, start: u64, bytes: &[u8]) {
        for (page, bytes) in (start / PAGE_LEN..).zip(bytes.chunks(PAGE_LEN as usize)) {
            if let Some(slot) = self.slot(page) {
                slot.store(sum_of(crc32fast::hash(bytes)), Ordering::Relaxed);
            }
        }
    }

    fn get(&self, page: u64) -> u32 {
        let segment = self.segment(page).and_then(OnceLock::get);
        let block = segment.and_then(|segment| segment[(page / BLOCK % SEGMENT) as usize].get());
        block.map_or(UNKNOWN, |block| block[(page % BLOCK) as usize].load(Ordering::Relaxed))
    }

    fn slot(&self, page: u64) -> Option<&AtomicU32> {
        let segment = self.segment(page)?.get_or_init(|| Box::new(array::from_fn(|_| OnceLock::new())));
        let block = &segment[(page / BLOCK % SEGMENT) as usize];
        let block = block.get_or_init(|| Box::new(array::from_fn(|_| AtomicU32::new(UNKNOWN))));
        Some(&block[(page % BLOCK) as usize])
    }

    fn segment(&self, page: u64) -> Option<&OnceLock<Box<ChecksumSegment>>> {
        usize::try_from(page / BLOCK / SEGMENT).ok().and_then(|segment| self.0.get(segment))
    }
}

const fn sum_of(crc: u32) -> u32 {
    if crc == UNKNOWN { 1 } else { crc }
}

/// Checks pages whose bytes are split over several buffers.
struct PageVerifier {
    page: u64,
    hasher: crc32fast::Hasher,
    /// Bytes hashed of the current page.
    len: usize,
    all_match: bool,
}

impl PageVerifier {
    fn update(&mut self, mut bytes: &[u8], is_valid: impl Fn(u64, u32) -> bool) {
        while !bytes.is_empty() {
            let (piece, rest) = bytes.split_at((PAGE_LEN as usize - self.len).min(bytes.len()));
            self.hasher.update(piece);
            self.len += piece.len();
            bytes = rest;
            if self.len == PAGE_LEN as usize {
                self.end_page(&is_valid);
            }
        }
    }

    /// The last page of the file may be short.
    fn finish(mut self, is_valid: impl Fn(u64, u32) -> bool) -> bool {
        if self.len > 0 {
            self.end_page(&is_valid);
        }
        self.all_match
    }

    fn end_page(&mut self, is_valid: &impl Fn(u64, u32) -> bool) {
        let hasher = std::mem::take(&mut self.hasher);
        self.all_match &= is_valid(self.page, sum_of(hasher.finalize()));
        (self.page, self.len) = (self.page + 1, 0);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const LEN: usize = 3 * PAGE_LEN as usize + 100;

    #[test]
    fn only_verified_data_matches_however_it_is_split() {
        let far = BLOCK * SEGMENT * PAGE_LEN * 3 + 5 * PAGE_LEN;
        let checksums = PageChecksums::new(far + LEN as u64);
        let bytes: Vec<u8> = (0..LEN).map(|i| (i * 7 + i / 256) as u8).collect();
        assert!(!checksums.covers(&(far..far + 1)));
        checksums.insert(far, &bytes);
        assert!(checksums.covers(&(far..far + LEN as u64)) && !checksums.covers(&(far - 1..far + 1)));
        for (first, second) in [(0, 0), (1, 2), (4095, 4097), (4096, 8192), (5000, LEN)] {
            let parts = [&bytes[..first], &bytes[first..second], &bytes[second..]];
            assert!(checksums.matches(far, parts), "{first} {second}");
        }
        for at in [0, 4096, LEN - 1] {
            let mut wrong = bytes.clone();
            wrong[at] ^= 1;
            assert!(!checksums.matches(far, [&wrong, &[], &[]]), "{at}");
        }
        assert!(!checksums.matches(far + PAGE_LEN, [&bytes, &[], &[]]), "wrong offset");
        assert!(!checksums.matches(far, [&bytes[..LEN - 1], &[], &[]]), "the last page is shorter");
    }

    #[test]
    fn unread_segments_are_not_allocated() {
        let checksums = PageChecksums::new(25 << 30);
        checksums.insert(7 << 30, &[0; 16 << 10]);
        assert_eq!(checksums.0.iter().filter(|segment| segment.get().is_some()).count(), 1);
    }
}
