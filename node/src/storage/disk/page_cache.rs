//! Reads that never wait for the disk.

use rustix::io::{ReadWriteFlags, preadv2};
use std::{fs::File, io::IoSliceMut};

/// Fills `parts` from `offset`. Returns `false` if any of the bytes is not in the page cache.
pub(crate) fn read_if_cached(file: &File, parts: &mut [IoSliceMut<'_>], offset: u64) -> bool {
    let len = parts.iter().map(|part| part.len()).sum();
    preadv2(file, parts, offset, ReadWriteFlags::NOWAIT) == Ok(len)
}
