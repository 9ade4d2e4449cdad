//! Decompresses tar archives.

use super::{PackageError, zstd};
use flate2::bufread::MultiGzDecoder;
use liblzma::{
    bufread::XzDecoder,
    stream::{CONCATENATED, Error, Stream},
};
use std::{
    fs::File,
    io::{self, BufRead, BufReader, Read},
    path::Path,
};

/// Memory for unpacking an `.xz`. `xz -9` needs 65 MiB.
const XZ_MEMORY_MAX: u64 = 256 << 20;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Compression {
    Gzip,
    Xz,
    Zstd,
}

impl Compression {
    /// Detects the format from the first six bytes of a file.
    pub(super) fn detect(magic: &[u8]) -> Option<Self> {
        match magic {
            [0x1f, 0x8b, ..] => Some(Self::Gzip),
            [0xfd, b'7', b'z', b'X', b'Z', 0, ..] => Some(Self::Xz),
            [0x28, 0xb5, 0x2f, 0xfd, ..] | [0x50..=0x5f, 0x2a, 0x4d, 0x18, ..] => Some(Self::Zstd),
            _ => None,
        }
    }

    /// Returns a reader of the decompressed archive.
    pub(super) fn open(self, package: &Path) -> Result<Box<dyn Read>, PackageError> {
        let file = BufReader::new(File::open(package).map_err(PackageError::io(package))?);
        Ok(match self {
            Self::Gzip => Box::new(MultiGzDecoder::new(file)),
            Self::Xz => Box::new(xz(file)?),
            Self::Zstd => Box::new(zstd::Frames::new(file)),
        })
    }
}

/// Decodes the first block eagerly, because its header declares the memory requirement.
fn xz(file: impl BufRead) -> Result<impl Read, PackageError> {
    let refuse = |error: io::Error| match error.get_ref().and_then(|cause| cause.downcast_ref::<Error>()) {
        Some(Error::MemLimit) => {
            let max = XZ_MEMORY_MAX >> 20;
            PackageError::Invalid(format!(
                "the .xz needs more than {max} MiB of memory to unpack: repack it with 'xz -9' or lower"
            ))
        }
        _ => PackageError::Invalid(format!("the .xz cannot be read: {error}")),
    };
    let stream = Stream::new_stream_decoder(XZ_MEMORY_MAX, CONCATENATED).map_err(|error| refuse(error.into()))?;
    let mut reader = BufReader::new(XzDecoder::new_stream(file, stream));
    reader.fill_buf().map_err(refuse)?;
    Ok(reader)
}
