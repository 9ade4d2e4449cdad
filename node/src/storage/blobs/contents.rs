//! Where the bytes of a blob come from: its own file, or a file in a source.

use crate::storage::disk;
use microtome_slide::ReadAt;
use std::{
    fmt,
    fs::File,
    io::{self, IoSliceMut},
    ops::Range,
    os::unix::fs::FileExt as _,
    sync::Arc,
};

/// A file that the node does not own. The blob's folder has only its hashes.
pub(crate) trait OutsideFile: fmt::Debug + Send + Sync {
    /// Blocks.
    fn open(&self) -> io::Result<Contents>;

    /// Returns a reader that makes its own checks, if the file has no hash yet.
    fn unhashed(&self) -> Option<&dyn ReadAt>;

    /// Whether the leader has just said that the material exists, and is this file.
    fn is_current(&self) -> bool;

    /// Hears of a failed read, and returns the error for the reader.
    fn fail(&self, error: io::Error) -> io::Error;
}

pub(crate) enum Contents {
    File(File),
    /// Any read of it may wait.
    Other(Arc<dyn ReadAt>),
}

impl fmt::Debug for Contents {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Contents")
    }
}

impl Contents {
    pub(super) fn read_exact_at(&self, buf: &mut [u8], offset: u64) -> io::Result<()> {
        match self {
            Self::File(file) => file.read_exact_at(buf, offset),
            Self::Other(other) => other.read_exact_at(buf, offset),
        }
    }

    pub(super) fn read_if_cached(&self, parts: &mut [IoSliceMut<'_>], offset: u64) -> bool {
        matches!(self, Self::File(file) if disk::read_if_cached(file, parts, offset))
    }

    pub(super) fn start_reading(&self, range: &Range<u64>) {
        if let Self::File(file) = self {
            disk::start_reading(file, range);
        }
    }
}
