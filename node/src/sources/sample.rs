//! A cheap sign of a file's content, for the time before its hash.

use super::{
    Place,
    items::{FileReader, Reading},
};
use microtome_proto::internal::sources::ListedItem;
use microtome_slide::ReadAt as _;
use std::{io, sync::Arc};

/// Both ends, where formats keep their headers and indexes, and two between them. Stored samples depend on these numbers.
const PIECES: u64 = 4;
const PIECE_LEN: u64 = 32 << 10;
const DIGEST_LEN: usize = 16;

/// A slide of several files counts as their bytes in a row. Blocks.
pub(crate) fn sample(place: &Arc<Place>, item: &ListedItem) -> io::Result<String> {
    let files = Reading::direct(place).files(item)?;
    let size = item.stamp.size;
    let mut digest = blake3::Hasher::new();
    digest.update(&size.to_le_bytes());
    if size <= PIECES * PIECE_LEN {
        digest.update(&read_across(&files, 0, size)?);
    } else {
        for nth in 0..PIECES {
            digest.update(&read_across(&files, (size - PIECE_LEN) * nth / (PIECES - 1), PIECE_LEN)?);
        }
    }
    Ok(hex::encode(&digest.finalize().as_bytes()[..DIGEST_LEN]))
}

fn read_across(files: &[FileReader], mut offset: u64, len: u64) -> io::Result<Vec<u8>> {
    let mut bytes = vec![0; len as usize];
    let mut rest = &mut bytes[..];
    for file in files {
        let taken = file.len().saturating_sub(offset).min(rest.len() as u64);
        let (part, after) = rest.split_at_mut(taken as usize);
        if taken > 0 {
            file.read_exact_at(part, offset)?;
        }
        rest = after;
        offset = offset.saturating_sub(file.len());
    }
    Ok(bytes)
}
