//! Reads the parts of a concatenation as the pieces of one file, verified. Blocks.

use crate::storage::{
    blobs::{Blob, UncachedReader, hash_tree::GROUP_LEN},
    disk::aligned_buffer::{AlignedBuffer, PIECE_BYTES},
};
use bytes::Bytes;
use microtome_proto::MaterialId;
use std::{collections::VecDeque, io, ops::Range, sync::Arc};

/// A part, and its replica if this node has one.
pub(super) type Part = (MaterialId, Option<Arc<Blob>>);

pub(super) struct UnreadablePart {
    pub(super) part: MaterialId,
    pub(super) error: io::Error,
}

/// Yields pieces that end at multiples of the piece size, so that they can be written with direct I/O. The last piece,
/// and the one before an error, may be shorter.
pub(super) struct PartReader {
    /// The first is being read.
    parts: VecDeque<Part>,
    /// Where the first of them begins in the file.
    part_start: u64,
    reader: Option<UncachedReader>,
    /// File offset of the next byte.
    offset: u64,
    /// For bytes that cannot be read straight into a piece.
    scratch: AlignedBuffer,
}

impl PartReader {
    pub(super) fn new(parts: Vec<Part>, offset: u64) -> Self {
        Self { parts: parts.into(), part_start: 0, reader: None, offset, scratch: AlignedBuffer::default() }
    }

    /// Adds bytes of one part to a piece that has `filled` bytes. Returns their number, which is 0 after the last part.
    fn read_more(&mut self, piece: &mut AlignedBuffer, filled: usize) -> Result<usize, UnreadablePart> {
        let Some((part, blob)) = self.current_part()? else { return Ok(0) };
        let reader = self.reader.get_or_insert_with(|| UncachedReader::open(Arc::clone(&blob)));
        let start = self.offset - self.part_start;
        // Only whole groups can be verified.
        let groups_start = start / GROUP_LEN * GROUP_LEN;
        let end = (start + PIECE_BYTES - self.offset % PIECE_BYTES).min(groups_start + PIECE_BYTES).min(blob.len());
        let groups = groups_start..end.next_multiple_of(GROUP_LEN).min(blob.len());
        let len = (end - start) as usize;
        let unreadable = |error| UnreadablePart { part, error };
        if filled == 0 && groups_start == start {
            read(reader, &blob, piece, groups).map_err(unreadable)?;
        } else {
            read(reader, &blob, &mut self.scratch, groups).map_err(unreadable)?;
            let bytes = &self.scratch.filled((end - groups_start) as usize)[(start - groups_start) as usize..];
            piece.prefix_mut(filled + len)[filled..].copy_from_slice(bytes);
        }
        self.offset += len as u64;
        Ok(len)
    }

    /// Returns the part that has the next byte.
    fn current_part(&mut self) -> Result<Option<(MaterialId, Arc<Blob>)>, UnreadablePart> {
        while let Some((part, blob)) = self.parts.front().cloned() {
            let Some(blob) = blob else {
                let error = io::Error::new(io::ErrorKind::NotFound, "the part is not on this node");
                return Err(UnreadablePart { part, error });
            };
            if self.offset < self.part_start + blob.len() {
                return Ok(Some((part, blob)));
            }
            self.part_start += blob.len();
            self.parts.pop_front();
            self.reader = None;
        }
        Ok(None)
    }
}

impl Iterator for PartReader {
    type Item = Result<Bytes, UnreadablePart>;

    fn next(&mut self) -> Option<Self::Item> {
        let room = (PIECE_BYTES - self.offset % PIECE_BYTES) as usize;
        let mut piece = AlignedBuffer::default();
        // It would lose its contents if it grew later.
        piece.prefix_mut(PIECE_BYTES as usize);
        let mut filled = 0;
        while filled < room {
            match self.read_more(&mut piece, filled) {
                Err(unreadable) if filled == 0 => return Some(Err(unreadable)),
                // The next call meets the error again.
                Ok(0) | Err(_) => break,
                Ok(len) => filled += len,
            }
        }
        (filled > 0).then(|| Ok(piece.into_bytes(filled)))
    }
}

fn read(reader: &UncachedReader, blob: &Arc<Blob>, memory: &mut AlignedBuffer, groups: Range<u64>) -> io::Result<()> {
    let len = (groups.end - groups.start) as usize;
    // The second read repairs damage first.
    reader.read(memory, len, groups.start).or_else(|_| blob.read_exact_at(memory.prefix_mut(len), groups.start))
}
