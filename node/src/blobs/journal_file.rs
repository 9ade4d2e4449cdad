//! One file of the [journal](super::journal).
//!
//! A record is a manifest in JSON, followed by the replica's bytes. It starts with the manifest's length (4 bytes,
//! little-endian) and BLAKE3 hash. The manifest has the length and the hash of the bytes. Zeros fill the record's last page,
//! so that writing the next record cannot damage it.

use super::Manifest;
use crate::disk::GroupSync;
use microtome_proto::limits::SMALL_UPLOAD_MAX;
use std::{
    fs::File,
    io::{self, BufReader, Read, Seek as _, Write as _},
    path::Path,
    sync::atomic::{AtomicBool, Ordering},
};

const HEAD_LEN: usize = 4 + blake3::OUT_LEN;
const PAGE_LEN: usize = 4096;

/// A journal file that is being written.
#[derive(Debug)]
pub(super) struct JournalWriter {
    file: File,
    syncs: GroupSync,
    /// After a failure the file may have a gap, even if a later sync succeeds.
    has_failed: AtomicBool,
}

impl JournalWriter {
    pub(super) fn create(path: &Path) -> io::Result<Self> {
        Ok(Self { file: File::create_new(path)?, syncs: GroupSync::default(), has_failed: AtomicBool::new(false) })
    }

    pub(super) fn has_failed(&self) -> bool {
        self.has_failed.load(Ordering::SeqCst)
    }

    /// Calls must not overlap.
    pub(super) fn append(&self, manifest: &[u8], data: &[u8]) -> io::Result<()> {
        let len = u32::try_from(manifest.len()).map_err(io::Error::other)?.to_le_bytes();
        let padding = &[0; PAGE_LEN][..padding_after(HEAD_LEN + manifest.len() + data.len())];
        let record = [&len, &blake3::hash(manifest).as_bytes()[..], manifest, data, padding].concat();
        self.unless_failed(|mut file| file.write_all(&record))
    }

    /// Makes the caller's records durable, together with those of other threads.
    pub(super) fn sync(&self) -> io::Result<()> {
        self.syncs.run(|| self.unless_failed(File::sync_data))
    }

    fn unless_failed(&self, change: impl FnOnce(&File) -> io::Result<()>) -> io::Result<()> {
        if self.has_failed() {
            return Err(io::Error::other("an earlier write to the journal has failed"));
        }
        change(&self.file).inspect_err(|_| self.has_failed.store(true, Ordering::SeqCst))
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
