//! Direct I/O, where the file system supports it. A 25 GB file that is read or written once would otherwise evict
//! frequently read tiles from the page cache. It also saves a copy.

use super::{
    LARGE_FILE_MIN,
    aligned_buffer::{AlignedBuffer, PIECE_BYTES},
};
use rustix::fs::{OFlags, major, minor};
use std::{
    fs::{File, OpenOptions},
    os::unix::fs::{FileExt as _, MetadataExt as _, OpenOptionsExt as _},
    path::Path,
};

/// Opens a file with `O_DIRECT`. Returns `None` if the file system does not support it.
pub(crate) fn open(options: &OpenOptions, path: &Path) -> Option<File> {
    options.clone().custom_flags(OFlags::DIRECT.bits().cast_signed()).open(path).ok()
}

/// Returns the size by which a file uses or bypasses the page cache. Parts of a few megabytes add up to a large file, so
/// they count as one.
pub(crate) fn len_for_caching(len: u64, is_part: bool) -> u64 {
    if is_part && len >= PIECE_BYTES { len.max(LARGE_FILE_MIN) } else { len }
}

/// Whether direct writes of one buffer are efficient on the file's disk. A device that prefers larger writes, such as a
/// parity RAID, would need a read-modify-write per stripe, so the page cache should merge them. Returns `false` for
/// multi-device and network file systems, whose preference is unknown.
pub(crate) fn suits_direct_writes(file: &File) -> bool {
    let Ok(device) = file.metadata().map(|meta| meta.dev()) else { return false };
    let folder = format!("/sys/dev/block/{}:{}", major(device), minor(device));
    // A partition uses its disk's queue settings (Documentation/ABI/stable/sysfs-block).
    let optimal_size = ["queue", "../queue"]
        .iter()
        .find_map(|queue| std::fs::read_to_string(format!("{folder}/{queue}/optimal_io_size")).ok());
    optimal_size.and_then(|bytes| bytes.trim().parse().ok()).is_some_and(divides_buffer_size)
}

/// Whether the buffer size is a multiple of the disk's optimal I/O size. 0 means no preference.
fn divides_buffer_size(optimal: u64) -> bool {
    optimal == 0 || PIECE_BYTES.is_multiple_of(optimal)
}

/// Reads as much as a tile has around `offset`, only for the time that it takes. Errors are left to real reads and the scrub.
pub(crate) fn read_sample(path: &Path, offset: u64) {
    const LEN: usize = 32 << 10;
    let Some(file) = open(File::options().read(true), path).or_else(|| File::open(path).ok()) else { return };
    let _ = file.read_at(AlignedBuffer::default().prefix_mut(LEN), offset - offset % LEN as u64);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_raid_with_wide_stripes_gets_no_direct_writes() {
        // No preference, an SSD, and RAIDs with two and six data disks and 512 KiB chunks.
        let found = [0, 4096, 1 << 20, 3 << 20].map(divides_buffer_size);
        assert_eq!(found, [true, true, true, false]);
    }
}
