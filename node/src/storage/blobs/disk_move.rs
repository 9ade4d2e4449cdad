//! Moves a replica to another disk of the node. Everything here blocks.

use super::{Blob, DiskBlobs, FILE, LEAVES, SPINE, UncachedReader, hash_tree};
use crate::storage::disk::{
    self, BulkWriter, SpaceReservation,
    aligned_buffer::{AlignedBuffer, PIECE_BYTES},
};
use std::{
    fs::{self, File},
    io,
    sync::Arc,
};

impl DiskBlobs {
    /// Durably copies another disk's replica to `moving/`, and verifies what it reads. `pace` gets the length of each piece first.
    pub(crate) fn copy_from(
        &self,
        blob: &Arc<Blob>,
        room: &SpaceReservation,
        pace: impl Fn(u64) -> io::Result<()>,
    ) -> io::Result<()> {
        let (folder, size) = (self.layout.moving(), blob.len());
        fs::create_dir_all(&folder)?;
        let writer = BulkWriter::new(File::create(folder.join(FILE))?, &folder.join(FILE), size);
        writer.file().set_len(size)?;
        room.preallocate(writer.file(), size);
        let (reader, mut memory) = (UncachedReader::open(Arc::clone(blob)), AlignedBuffer::default());
        for offset in (0..size).step_by(PIECE_BYTES as usize) {
            let len = PIECE_BYTES.min(size - offset);
            pace(len)?;
            reader.read(&mut memory, len as usize, offset)?;
            self.right_of_way.give_way();
            writer.write_at(memory.filled(len as usize), offset)?;
            room.consume(len);
        }
        writer.sync()?;
        disk::write(&folder.join(LEAVES), &blob.leaves(0..blob.group_count())?)?;
        match blob.opened()?.proof.spine() {
            [] | [_] => Ok(()),
            spine => disk::write(&folder.join(SPINE), &hash_tree::to_bytes(spine)),
        }
    }

    /// Makes that copy a replica. The original must not change until it is removed.
    pub(crate) fn publish_copy(&self, original: &Blob) -> io::Result<()> {
        let copy = self.publish(&self.layout.moving(), &original.full_manifest())?;
        let _ = original.moved_to.set(copy);
        Ok(())
    }

    /// Deletes a copy that was not published.
    pub(crate) fn discard_copy(&self) {
        // There is usually none.
        let _ = fs::remove_dir_all(self.layout.moving());
    }
}
