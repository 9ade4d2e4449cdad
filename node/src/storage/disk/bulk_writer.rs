//! Writes large files without stalling other writers or evicting tiles from the page cache.
//!
//! Uses direct I/O where that suits the disk. Otherwise writes go through the page cache, which merges them into larger
//! requests, and the pages are dropped once they are durable.

use super::{
    aligned_buffer::{ALIGNMENT, AlignedBuffer},
    direct,
    latency::{Access, DiskLatency},
};
use rustix::fs::{Advice, fadvise};
use std::{fs::File, io, num::NonZeroU64, os::unix::fs::FileExt as _, path::Path, sync::Arc};

/// Buffered writes start writeback in steps of this size.
const WRITEBACK_STEP: u64 = 8 << 20;
/// Files of at least this size bypass the page cache or leave it once durable, so that they do not evict tiles. Smaller
/// files stay cached because they will soon be read. In unit tests nearly every file counts as large.
pub(crate) const LARGE_FILE_MIN: u64 = if cfg!(test) { 1 } else { 256 << 20 };
/// Minimum file size for direct writes. Debug builds lower it, so that crash and fault tests cover the code path of
/// large files.
const DIRECT_WRITE_MIN: u64 = if cfg!(debug_assertions) { 64 << 10 } else { LARGE_FILE_MIN };

/// A file that can be written concurrently and in any order.
#[derive(Debug)]
pub(crate) struct BulkWriter {
    file: File,
    /// The same file opened for direct I/O, if applicable.
    direct: Option<File>,
    latency: Arc<DiskLatency>,
}

impl BulkWriter {
    /// Wraps `file`, which was opened from `path`. `len` is its final size, or 0 if unknown. Blocks.
    pub(crate) fn new(file: File, path: &Path, len: u64) -> Self {
        let is_direct = len >= DIRECT_WRITE_MIN && direct::suits_direct_writes(&file);
        let direct = is_direct.then(|| direct::open(File::options().read(true).write(true), path));
        Self { file, direct: direct.flatten(), latency: Arc::default() }
    }

    pub(crate) fn timed_by(self, latency: &Arc<DiskLatency>) -> Self {
        Self { latency: Arc::clone(latency), ..self }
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
        let _timed = self.latency.time(Access::Write);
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
        let start = offset / WRITEBACK_STEP * WRITEBACK_STEP;
        let end = (offset + bytes.len() as u64) / WRITEBACK_STEP * WRITEBACK_STEP;
        if let Some(len) = NonZeroU64::new(end - start) {
            // Only a hint. If it fails, writeback happens later.
            let _ = fadvise(&self.file, start, Some(len), Advice::DontNeed);
        }
        Ok(())
    }

    /// Reads back `len` written bytes, unverified. Blocks.
    pub(crate) fn read_at(&self, memory: &mut AlignedBuffer, len: usize, offset: u64) -> io::Result<()> {
        let _timed = self.latency.time(Access::Read);
        // The page cache would read ahead into the part that direct writes are about to change.
        let Some(direct) = &self.direct else { return self.file.read_exact_at(memory.prefix_mut(len), offset) };
        if direct.read_at(memory.prefix_mut(len.next_multiple_of(ALIGNMENT)), offset)? < len {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
        Ok(())
    }

    /// Makes all written data durable. Blocks.
    pub(crate) fn sync(&self) -> io::Result<()> {
        let _timed = self.latency.time(Access::Write);
        self.file.sync_data()?;
        if self.file.metadata()?.len() >= LARGE_FILE_MIN {
            // Only a hint.
            let _ = fadvise(&self.file, 0, None, Advice::DontNeed);
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::{
        super::aligned_buffer::{AlignedBuffer, PIECE_BYTES},
        *,
    };

    #[test]
    fn out_of_order_writes_produce_the_complete_file() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("file");
        let len = 2 * WRITEBACK_STEP as usize + 3 * ALIGNMENT + 7;
        let whole: Vec<_> = (0..len).map(|offset| (offset / ALIGNMENT) as u8).collect();
        for declared_len in [0, len as u64] {
            let writer = BulkWriter::new(File::create(&path).unwrap(), &path, declared_len);
            let mut memory = AlignedBuffer::default();
            for (number, bytes) in whole.chunks(PIECE_BYTES as usize).enumerate().rev() {
                memory.prefix_mut(bytes.len()).copy_from_slice(bytes);
                writer.write_at(memory.filled(bytes.len()), number as u64 * PIECE_BYTES).unwrap();
            }
            writer.sync().unwrap();
            assert!(std::fs::read(&path).unwrap() == whole, "{declared_len}");
        }
    }
}
