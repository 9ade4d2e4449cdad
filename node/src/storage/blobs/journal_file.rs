//! One file of the [journal](super::journal).
//!
//! A record is a manifest in JSON, followed by the replica's bytes. It starts with the manifest's length (4 bytes,
//! little-endian) and BLAKE3 hash. The manifest has the length and the hash of the bytes. Zeros fill the record's last page,
//! so that writing the next record cannot damage it.

use super::{Manifest, journal::BYTES_MAX};
use crate::storage::disk::{
    BulkWriter, GroupSync,
    aligned_buffer::{ALIGNMENT, AlignedBuffer, PIECE_BYTES},
};
use microtome_proto::limits::SMALL_UPLOAD_MAX;
use parking_lot::Mutex;
use std::{
    fs::File,
    io::{self, BufReader, Read, Seek as _},
    mem,
    path::Path,
    sync::atomic::{AtomicBool, Ordering},
};

const HEAD_LEN: usize = 4 + blake3::OUT_LEN;
const PAGE_LEN: usize = ALIGNMENT;
const PIECE_LEN: usize = PIECE_BYTES as usize;

/// A journal file that is being written. It bypasses the page cache if possible, because it is only read after a crash.
#[derive(Debug)]
pub(super) struct JournalWriter {
    file: BulkWriter,
    unwritten: Mutex<UnwrittenRecords>,
    syncs: GroupSync,
    /// After a failure the file may have a gap, even if a later sync succeeds.
    has_failed: AtomicBool,
}

#[derive(Debug, Default)]
struct UnwrittenRecords {
    /// Their position in the file.
    offset: u64,
    len: usize,
    /// All but the last are full.
    pieces: Vec<AlignedBuffer>,
}

impl UnwrittenRecords {
    fn extend(&mut self, mut bytes: &[u8]) {
        while !bytes.is_empty() {
            let (index, at) = (self.len / PIECE_LEN, self.len % PIECE_LEN);
            let (part, rest) = bytes.split_at(bytes.len().min(PIECE_LEN - at));
            self.pieces.resize_with(index + 1, AlignedBuffer::default);
            self.pieces[index].prefix_mut(PIECE_LEN)[at..][..part.len()].copy_from_slice(part);
            (self.len, bytes) = (self.len + part.len(), rest);
        }
    }

    fn take(&mut self) -> Self {
        let offset = self.offset + self.len as u64;
        mem::replace(self, Self { offset, ..Self::default() })
    }

    fn write(self, file: &BulkWriter) -> io::Result<()> {
        let mut pieces = self.pieces.iter().zip((0..self.len).step_by(PIECE_LEN));
        pieces.try_for_each(|(piece, at)| {
            file.write_at(piece.filled(PIECE_LEN.min(self.len - at)), self.offset + at as u64)
        })
    }
}

impl JournalWriter {
    pub(super) fn create(path: &Path) -> io::Result<Self> {
        let file = BulkWriter::new(File::create_new(path)?, path, BYTES_MAX);
        Ok(Self { file, unwritten: Mutex::default(), syncs: GroupSync::default(), has_failed: AtomicBool::new(false) })
    }

    pub(super) fn has_failed(&self) -> bool {
        self.has_failed.load(Ordering::SeqCst)
    }

    /// Durably adds a record, in one write and one sync with those of other threads.
    pub(super) fn append(&self, manifest: &[u8], data: &[u8]) -> io::Result<()> {
        let (len, hash) =
            (u32::try_from(manifest.len()).map_err(io::Error::other)?.to_le_bytes(), blake3::hash(manifest));
        let padding = &[0; PAGE_LEN][..padding_after(HEAD_LEN + manifest.len() + data.len())];
        let mut unwritten = self.unwritten.lock();
        for part in [&len, &hash.as_bytes()[..], manifest, data, padding] {
            unwritten.extend(part);
        }
        drop(unwritten);
        self.syncs.run(|| {
            let records = self.unwritten.lock().take();
            if self.has_failed() {
                return Err(io::Error::other("an earlier write to the journal has failed"));
            }
            let synced = records.write(&self.file).and_then(|()| self.file.sync());
            synced.inspect_err(|_| self.has_failed.store(true, Ordering::SeqCst))
        })
    }
}

/// Calls `each` for the intact records, in order. A torn record and those after it were never acknowledged.
pub(super) fn read(path: &Path, mut each: impl FnMut(Manifest, &[u8]) -> io::Result<()>) -> io::Result<()> {
    let mut file = match File::open(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
        file => BufReader::new(file?),
    };
    while let Some(manifest) = read_manifest(&mut file)? {
        let data = read_up_to(&mut file, manifest.size)?;
        if manifest.root() == Some(*blake3::hash(&data).as_bytes()) {
            each(manifest, &data)?;
        }
        let end = file.stream_position()?;
        file.seek_relative(padding_after(end as usize) as i64)?;
    }
    Ok(())
}

fn padding_after(len: usize) -> usize {
    len.next_multiple_of(PAGE_LEN) - len
}

fn read_manifest(file: &mut impl Read) -> io::Result<Option<Manifest>> {
    let head = read_up_to(file, HEAD_LEN as u64)?;
    let Some((len, hash)) = head.split_first_chunk() else { return Ok(None) };
    let json = read_up_to(file, u32::from_le_bytes(*len).into())?;
    let is_intact = blake3::hash(&json).as_bytes() == hash;
    is_intact.then(|| Manifest::read(&json).map_err(io::Error::other)).transpose()
}

fn read_up_to(file: &mut impl Read, len: u64) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    file.take(len.min(SMALL_UPLOAD_MAX)).read_to_end(&mut bytes).map(|_| bytes)
}
