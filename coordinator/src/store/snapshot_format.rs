//! The snapshot file format.
//!
//! 1. 8 magic bytes.
//! 2. The header length (little-endian `u32`) and the JSON header.
//! 3. The records in key order: key length and record length (both `u32`), key, record.
//! 4. A 32-byte BLAKE3 hash of all preceding bytes.
//!
//! The hash comes last so that a snapshot of any size is written in one pass. It is verified when the file is opened or
//! received, before any record is used.

use super::snapshot_index::SnapshotIndex;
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

/// A key and its record.
pub(crate) type Record = (Vec<u8>, Vec<u8>);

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
    hash: [u8; 32],
    index: Arc<SnapshotIndex>,
    /// Temporary path until the snapshot is moved into place. The file is deleted on drop.
    pub(super) received: Option<tempfile::TempPath>,
}

impl Snapshot {
    /// Reads the entire file, verifies its hash and indexes its records.
    pub(super) fn check(file: File) -> io::Result<Self> {
        // Keeps the contents readable after `gradual_removal`. That needs locks too, so a failure does no harm.
        let _ = file.lock_shared();
        let len = file.metadata()?.len();
        let file = Arc::new(file);
        let hashed = len.checked_sub(HASH_LEN).ok_or_else(|| damaged("it is too short"))?;
        let whole = Hashing::new(OffsetReader { file: Arc::clone(&file), at: 0, end: hashed });
        let mut reader = BufReader::with_capacity(BUFFER_LEN, whole);
        let parsed = read_header(&mut reader).and_then(|header| {
            let offset = reader.get_ref().inner.at - reader.buffer().len() as u64;
            Ok((SnapshotIndex::build(Arc::clone(&file), offset, header.records, &mut reader)?, header))
        });
        // A wrong hash explains any other error.
        io::copy(&mut reader, &mut io::sink())?;
        let mut hash = [0; 32];
        file.read_exact_at(&mut hash, hashed)?;
        if reader.get_ref().hasher.finalize() != hash {
            return Err(damaged("its hash is wrong"));
        }
        let (index, header) = parsed?;
        Ok(Self { header: Arc::new(header), file, len, hash, index: Arc::new(index), received: None })
    }

    pub(super) fn hash(&self) -> [u8; 32] {
        self.hash
    }

    pub(super) fn index(&self) -> &SnapshotIndex {
        &self.index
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

    /// Returns another handle to the same snapshot.
    pub(super) fn share(&self) -> Self {
        let (header, file, index) = (Arc::clone(&self.header), Arc::clone(&self.file), Arc::clone(&self.index));
        Self { header, file, len: self.len, hash: self.hash, index, received: None }
    }

    /// Whether both handles refer to the same file.
    pub(super) fn is_same_file(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.file, &other.file)
    }
}

/// Writes a snapshot of the records from `next`, which must be in key order.
pub(super) fn write(
    to: &mut impl Write,
    header: &SnapshotHeader,
    next: impl FnMut() -> io::Result<Option<Vec<Record>>>,
) -> io::Result<()> {
    write_hashed(to, MAGIC, header, next)
}

/// Writes magic bytes, a header and records, and the hash of all of them.
pub(crate) fn write_hashed(
    to: &mut impl Write,
    magic: &[u8; 8],
    header: &impl Serialize,
    mut next: impl FnMut() -> io::Result<Option<Vec<Record>>>,
) -> io::Result<()> {
    // BLAKE3 is several times faster on long inputs.
    let mut out = BufWriter::with_capacity(BUFFER_LEN, Hashing::new(to));
    let json = serde_json::to_vec(header)?;
    [magic, length(&json)?.as_slice(), &json].iter().try_for_each(|part| out.write_all(part))?;
    while let Some(records) = next()? {
        for (key, record) in records {
            let parts: [&[u8]; 4] = [&length(&key)?, &length(&record)?, &key, &record];
            parts.iter().try_for_each(|part| out.write_all(part))?;
        }
    }
    let Hashing { inner: to, hasher } = out.into_inner().map_err(io::IntoInnerError::into_error)?;
    to.write_all(hasher.finalize().as_bytes())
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

/// Appends the next record to `to`, as it is stored.
pub(super) fn read_encoded_record(reader: &mut impl Read, to: &mut Vec<u8>) -> io::Result<()> {
    let (key_len, record_len) = (read_length(reader)?, read_length(reader)?);
    to.extend_from_slice([key_len.to_le_bytes(), record_len.to_le_bytes()].as_flattened());
    let start = to.len();
    to.resize(start + (key_len + record_len) as usize, 0);
    reader.read_exact(&mut to[start..])
}

/// Returns the first stored key, its record, and the bytes after them.
pub(super) fn split_record(mut bytes: &[u8]) -> io::Result<(&[u8], &[u8], &[u8])> {
    let (key_len, record_len) = (read_length(&mut bytes)?, read_length(&mut bytes)?);
    let truncated = || damaged("a record is truncated");
    let (key, rest) = bytes.split_at_checked(key_len as usize).ok_or_else(truncated)?;
    let (record, rest) = rest.split_at_checked(record_len as usize).ok_or_else(truncated)?;
    Ok((key, record, rest))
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

pub(crate) fn damaged(reason: &str) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, reason)
}

/// Hashes what is read or written through it.
struct Hashing<T> {
    inner: T,
    hasher: blake3::Hasher,
}

impl<T> Hashing<T> {
    fn new(inner: T) -> Self {
        Self { inner, hasher: blake3::Hasher::new() }
    }
}

impl<R: Read> Read for Hashing<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let len = self.inner.read(buffer)?;
        self.hasher.update(&buffer[..len]);
        Ok(len)
    }
}

impl<W: Write> Write for Hashing<W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let len = self.inner.write(bytes)?;
        self.hasher.update(&bytes[..len]);
        Ok(len)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.inner.flush()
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
