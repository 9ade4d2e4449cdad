//! Writes large files without stalling other writers or evicting tiles from the page cache.
//!
//! Uses direct I/O where that suits the disk. Otherwise writes go through the page cache, which merges them into larger
//! requests, and the pages are dropped once they are durable.

use super::direct::{self, ALIGNMENT};
use rustix::fs::{Advice, fadvise};
use std::{fs::File, io, num::NonZeroU64, os::unix::fs::FileExt as _, path::Path};

/// Buffered writes start writeback in steps of this size.
const STEP: u64 = 8 << 20;
/// Files of at least this size bypass the page cache or leave it once durable, so that they do not evict tiles. Smaller
/// files stay cached because they will soon be read. In unit tests nearly every file counts as large.
pub(crate) const PASSING_FROM: u64 = if cfg!(test) { 1 } else { 256 << 20 };
/// Minimum file size for direct writes. Debug builds lower it, so that crash and fault tests cover the code path of
/// large files.
const DIRECT_FROM: u64 = if cfg!(debug_assertions) { 64 << 10 } else { PASSING_FROM };

/// A file that can be written concurrently and in any order.
#[derive(Debug)]
pub(crate) struct Writing {
    file: File,
    /// The same file opened for direct I/O, if applicable.
    direct: Option<File>,
}

impl Writing {
    /// Wraps `file`, which was opened from `path`. `len` is its final size, or 0 if unknown. Blocks.
    pub(crate) fn new(file: File, path: &Path, len: u64) -> Self {
        let is_direct = len >= DIRECT_FROM && direct::takes_pieces(&file);
        let direct = is_direct.then(|| direct::open(File::options().write(true), path));
        Self { file, direct: direct.flatten() }
    }

    /// Whether writes use direct I/O.
    pub(crate) fn is_direct(&self) -> bool {
        self.direct.is_some()
    }

    /// The buffered file handle.
    pub(crate) fn file(&self) -> &File {
        &self.file
    }

    /// Writes `bytes` at `offset`. They must be a prefix of an [`AlignedBuffer`](super::aligned_buffer::AlignedBuffer).
    /// Blocks.
    pub(crate) fn write_at(&self, bytes: &[u8], offset: u64) -> io::Result<()> {
        let is_aligned = offset.is_multiple_of(ALIGNMENT as u64) && bytes.len().is_multiple_of(ALIGNMENT);
        if let Some(direct) = self.direct.as_ref().filter(|_| is_aligned) {
            match direct.write_all_at(bytes, offset) {
                // A short write left an unaligned remainder.
                Err(error) if error.kind() == io::ErrorKind::InvalidInput => {}
                written => return written,
            }
        }
        self.write_through_cache(bytes, offset)
    }

    /// Writes `bytes` and starts writeback for each step that they complete.
    ///
    /// The kernel would otherwise accumulate hundreds of megabytes until the next sync, which stalls other writers on
    /// the file system, such as a raft log. On Linux, `POSIX_FADV_DONTNEED` starts writeback of dirty pages and drops
    /// only clean ones (`generic_fadvise` in mm/fadvise.c).
    fn write_through_cache(&self, bytes: &[u8], offset: u64) -> io::Result<()> {
        self.file.write_all_at(bytes, offset)?;
        let begun = offset / STEP * STEP;
        let ended = (offset + bytes.len() as u64) / STEP * STEP;
        if let Some(len) = NonZeroU64::new(ended - begun) {
            // Only a hint. If it fails, writeback happens later.
            let _ = fadvise(&self.file, begun, Some(len), Advice::DontNeed);
        }
        Ok(())
    }

    /// Makes all written data durable. Blocks.
    pub(crate) fn sync(&self) -> io::Result<()> {
        self.file.sync_data()?;
        if self.file.metadata()?.len() >= PASSING_FROM {
            // Only a hint.
            let _ = fadvise(&self.file, 0, None, Advice::DontNeed);
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::{
        super::memory::{Memory, PIECE_BYTES},
        *,
    };

    #[test]
    fn out_of_order_writes_produce_the_complete_file() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("file");
        let len = 2 * STEP as usize + 3 * ALIGNMENT + 7;
        let whole: Vec<_> = (0..len).map(|place| (place / ALIGNMENT) as u8).collect();
        for told in [0, len as u64] {
            let writing = Writing::new(File::create(&path).unwrap(), &path, told);
            let mut memory = Memory::default();
            for (number, bytes) in whole.chunks(PIECE_BYTES as usize).enumerate().rev() {
                memory.first(bytes.len()).copy_from_slice(bytes);
                writing.write_at(memory.filled(bytes.len()), number as u64 * PIECE_BYTES).unwrap();
            }
            writing.sync().unwrap();
            assert!(std::fs::read(&path).unwrap() == whole, "{told}");
        }
    }
}
