//! Reads that never wait for the disk.

use rustix::{
    fs::{Advice, fadvise},
    io::{ReadWriteFlags, preadv2},
};
use std::{fs::File, io::IoSliceMut, num::NonZero, ops::Range};

/// Fills `parts` from `offset`. Returns `false` if any of the bytes is not in the page cache.
pub(crate) fn read_if_cached(file: &File, parts: &mut [IoSliceMut<'_>], offset: u64) -> bool {
    let len = parts.iter().map(|part| part.len()).sum();
    preadv2(file, parts, offset, ReadWriteFlags::NOWAIT) == Ok(len)
}

/// Has the kernel read the pages of `range` that it lacks. Later reads of them wait for that one request.
pub(crate) fn start_reading(file: &File, range: &Range<u64>) {
    if let Some(len) = NonZero::new(range.end - range.start) {
        let _ = fadvise(file, range.start, Some(len), Advice::WillNeed);
    }
}
