//! Hashes a part of a slide.

use microtome_slide::ReadAt;
use std::{io, ops::Range};

const READ_LEN: u64 = 1 << 20;

/// Returns the BLAKE3 in hexadecimal. Blocks.
pub(crate) fn hash_range(source: &dyn ReadAt, bytes: Range<u64>) -> io::Result<String> {
    let mut hasher = blake3::Hasher::new();
    let mut buffer = Vec::new();
    for offset in bytes.clone().step_by(READ_LEN as usize) {
        buffer.resize(READ_LEN.min(bytes.end - offset) as usize, 0);
        source.read_exact_at(&mut buffer, offset)?;
        hasher.update(&buffer);
    }
    Ok(hasher.finalize().to_hex().to_string())
}
