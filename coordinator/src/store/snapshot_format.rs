//! The snapshot file format.
//!
//! 1. 8 magic bytes.
//! 2. The header length (little-endian `u32`) and the JSON header.
//! 3. The records in key order: key length and record length (both `u32`), key, record.
//! 4. A 32-byte BLAKE3 hash of all preceding bytes.
//!
//! The hash comes last so that a snapshot of any size is written in one pass. It is verified when the file is opened or
//! received, before any record is used.

use super::consistent_scan::Record;
use serde::{Deserialize, Serialize};
use std::{
    fs::File,
    io::{self, BufReader, BufWriter, Read, Write},
    os::unix::fs::FileExt as _,
    sync::Arc,
};

const MAGIC: &[u8; 8] = b"mtsnap\r\n";
/// File format version.
pub(super) const VERSION: u32 = 1;
const HASH_LEN: u64 = 32;
/// Largest header, key or record, in bytes.
const PART_LEN_MAX: u32 = 64 << 20;
const BUFFER_LEN: usize = 256 << 10;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct SnapshotHeader {
    version: u32,
    /// The index of the last log entry in it.
    pub(crate) index: u64,
    /// Number of records.
    pub(crate) records: u64,
    /// The applied position, as stored in the state.
    pub(crate) stamp: String,
}

impl SnapshotHeader {
    pub(crate) fn new(index: u64, records: u64, stamp: String) -> Self {
        Self { version: VERSION, index, records, stamp }
    }
}

/// A snapshot whose hash has been verified.
#[derive(Debug)]
pub(crate) struct Snapshot {
    header: Arc<SnapshotHeader>,
    file: Arc<File>,
    len: u64,
    /// Temporary path until the snapshot is moved into place. The file is deleted on drop.
    pub(super) received: Option<tempfile::TempPath>,
}

impl Snapshot {
    /// Writes the records from `next` into an empty file and syncs it.
    pub(super) fn write(
        to: tempfile::NamedTempFile,
        header: &SnapshotHeader,
        next: impl FnMut() -> io::Result<Option<Vec<Record>>>,
    ) -> io::Result<Self> {
        let mut out = BufWriter::with_capacity(BUFFER_LEN, to);
        write_hashed(&mut out, MAGIC, header, next)?;
        let (file, path) = out.into_inner().map_err(io::IntoInnerError::into_error)?.into_parts();
        file.sync_all()?;
        let len = file.metadata()?.len();
        Ok(Self { header: Arc::new(header.clone()), file: Arc::new(file), len, received: Some(path) })
    }

    /// Reads the entire file and verifies its hash.
    pub(super) fn check(file: File) -> io::Result<Self> {
        let len = file.metadata()?.len();
        let file = Arc::new(file);
        let hashed = len.checked_sub(HASH_LEN).ok_or_else(|| damaged("it is too short"))?;
        let whole = || OffsetReader { file: Arc::clone(&file), at: 0, end: hashed };
        let mut hasher = blake3::Hasher::new();
        io::copy(&mut BufReader::with_capacity(BUFFER_LEN, whole()), &mut hasher)?;
        let mut expected = [0; 32];
        file.read_exact_at(&mut expected, hashed)?;
        if hasher.finalize() != expected {
            return Err(damaged("its hash is wrong"));
        }
        let header = Arc::new(read_header(&mut whole())?);
        Ok(Self { header, file, len, received: None })
    }

    pub(crate) fn header(&self) -> &SnapshotHeader {
        &self.header
    }

    /// The file's length in bytes.
    pub(crate) fn len(&self) -> u64 {
        self.len
    }

    /// Returns a reader over the entire file.
    pub(crate) fn reader(&self) -> impl Read + Send + use<> {
        OffsetReader { file: Arc::clone(&self.file), at: 0, end: self.len }
    }

    /// Its records, in key order.
    pub(crate) fn records(&self) -> io::Result<impl Iterator<Item = io::Result<Record>> + use<>> {
        let mut reader = BufReader::with_capacity(BUFFER_LEN, self.reader());
        read_header(&mut reader)?;
        Ok((0..self.header.records).map(move |_| read_record(&mut reader)))
    }

    /// Returns another handle to the same snapshot.
    pub(super) fn share(&self) -> Self {
        Self { header: Arc::clone(&self.header), file: Arc::clone(&self.file), len: self.len, received: None }
    }

    /// Whether both handles refer to the same file.
    pub(super) fn is_same_file(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.file, &other.file)
    }
}

/// Writes magic bytes, a header and records, and the hash of all of them.
pub(crate) fn write_hashed(
    to: &mut impl Write,
    magic: &[u8; 8],
    header: &impl Serialize,
    mut next: impl FnMut() -> io::Result<Option<Vec<Record>>>,
) -> io::Result<()> {
    let mut out = SnapshotWriter { to, hasher: blake3::Hasher::new() };
    let json = serde_json::to_vec(header)?;
    out.put(magic)?;
    out.put(&length(&json)?)?;
    out.put(&json)?;
    while let Some(records) = next()? {
        for (key, record) in records {
            out.put(&length(&key)?)?;
            out.put(&length(&record)?)?;
            out.put(&key)?;
            out.put(&record)?;
        }
    }
    let hash = out.hasher.finalize();
    to.write_all(hash.as_bytes())
}

/// Checks the magic bytes and reads the JSON header.
pub(crate) fn read_json(reader: &mut impl Read, magic: &[u8; 8]) -> io::Result<Vec<u8>> {
    let mut found = [0; MAGIC.len()];
    reader.read_exact(&mut found)?;
    if found != *magic {
        return Err(damaged("wrong file type"));
    }
    let len = read_length(reader)?;
    read_part(reader, len)
}

fn read_header(reader: &mut impl Read) -> io::Result<SnapshotHeader> {
    let header: SnapshotHeader = serde_json::from_slice(&read_json(reader, MAGIC)?)?;
    if header.version != VERSION {
        return Err(io::Error::new(io::ErrorKind::Unsupported, "another version of the program wrote it"));
    }
    Ok(header)
}

pub(crate) fn read_record(reader: &mut impl Read) -> io::Result<Record> {
    let (key_len, record_len) = (read_length(reader)?, read_length(reader)?);
    Ok((read_part(reader, key_len)?, read_part(reader, record_len)?))
}

fn read_length(reader: &mut impl Read) -> io::Result<u32> {
    let mut bytes = [0; 4];
    reader.read_exact(&mut bytes)?;
    let len = u32::from_le_bytes(bytes);
    if len > PART_LEN_MAX { Err(damaged("a part is too long")) } else { Ok(len) }
}

fn read_part(reader: &mut impl Read, len: u32) -> io::Result<Vec<u8>> {
    let mut bytes = vec![0; len as usize];
    reader.read_exact(&mut bytes)?;
    Ok(bytes)
}

fn length(part: &[u8]) -> io::Result<[u8; 4]> {
    let len = u32::try_from(part.len()).ok().filter(|len| *len <= PART_LEN_MAX);
    Ok(len.ok_or_else(|| damaged("a part is too long"))?.to_le_bytes())
}

fn damaged(reason: &str) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, reason)
}

struct SnapshotWriter<'a, W> {
    to: &'a mut W,
    hasher: blake3::Hasher,
}

impl<W: Write> SnapshotWriter<'_, W> {
    fn put(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.hasher.update(bytes);
        self.to.write_all(bytes)
    }
}

/// Reads a shared file with an independent offset.
struct OffsetReader {
    file: Arc<File>,
    at: u64,
    end: u64,
}

impl Read for OffsetReader {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let left = usize::try_from(self.end - self.at).unwrap_or(usize::MAX);
        let len = buffer.len().min(left);
        let read = self.file.read_at(&mut buffer[..len], self.at)?;
        self.at += read as u64;
        Ok(read)
    }
}
