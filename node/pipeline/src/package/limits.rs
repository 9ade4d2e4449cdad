//! Size limits for packages.

use super::PackageError;
use std::io::{self, Read};

/// Limits on the unpacked contents of a package.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct UnpackLimits {
    /// Total size of all files, in bytes.
    pub bytes: u64,
    /// Number of files, folders and links.
    pub entries: u64,
    /// Nesting depth of folders.
    pub depth: usize,
    /// Compression ratio. Applies only above 64 MiB of unpacked data.
    pub ratio: u64,
}

impl Default for UnpackLimits {
    fn default() -> Self {
        Self { bytes: 50 << 30, entries: 200_000, depth: 50, ratio: 200 }
    }
}

/// Unpacked size up to which any compression ratio is accepted.
const RATIO_EXEMPT_BYTES: u64 = 64 << 20;

impl UnpackLimits {
    /// Checks an archive of `len` bytes that has expanded to `bytes` so far.
    pub(super) fn check(&self, bytes: u64, len: u64) -> Result<(), PackageError> {
        if bytes > self.bytes {
            return Err(PackageError::Invalid(format!(
                "the package is too large: it unpacks to more than {} MiB",
                self.bytes >> 20
            )));
        }
        if bytes > RATIO_EXEMPT_BYTES.max(len.saturating_mul(self.ratio)) {
            return Err(PackageError::Invalid(format!(
                "the package unpacks to more than {} times its size and may be a decompression bomb",
                self.ratio
            )));
        }
        Ok(())
    }
}

/// A reader that fails after a number of bytes, which limits the memory used for archive metadata.
pub(super) struct LimitedReader<R> {
    pub(super) inner: R,
    pub(super) left: u64,
}

impl<R: Read> Read for LimitedReader<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let read = self.inner.read(buffer)?;
        self.left = self.left.checked_sub(read as u64).ok_or_else(|| io::Error::other("the archive is too long"))?;
        Ok(read)
    }
}
