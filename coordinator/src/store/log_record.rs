//! The records of the log's files.
//!
//! A record is a CRC-32, the length of its bytes (`u32`), its kind (`u8`), a number (`u64`) and its bytes, all little-endian.
//! The checksum also covers the record's position, so data that the disk returns from another place is not accepted.

use super::snapshot_format::damaged;
use std::{fs::File, io, os::unix::fs::FileExt as _};

const HEADER_LEN: usize = 17;

/// A place in the log's files.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct LogPosition {
    pub(super) segment: u32,
    pub(super) offset: u32,
}

impl LogPosition {
    pub(super) fn to_number(self) -> u64 {
        u64::from(self.segment) << 32 | u64::from(self.offset)
    }

    pub(super) fn from_number(number: u64) -> Self {
        Self { segment: (number >> 32) as u32, offset: number as u32 }
    }

    pub(super) fn after(self, len: usize) -> Self {
        Self { offset: self.offset + len as u32, ..self }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum RecordKind {
    /// Starts a segment. The number is that of the oldest segment that is still needed.
    OldestSegment = 1,
    /// Starts a write. The number is the position at which the previous write ended, which was synced.
    Synced = 2,
    /// The number is the entry's index.
    Entry = 3,
    Vote = 4,
    Committed = 5,
    /// Removes the entries from the number on.
    Truncate = 6,
    /// Removes the entries before the number. The bytes name the last of them.
    Purge = 7,
}

impl RecordKind {
    const ALL: [Self; 7] =
        [Self::OldestSegment, Self::Synced, Self::Entry, Self::Vote, Self::Committed, Self::Truncate, Self::Purge];
}

#[derive(Debug, Clone, Copy)]
pub(crate) struct LogRecord<'a> {
    pub(super) kind: RecordKind,
    pub(super) number: u64,
    pub(super) bytes: &'a [u8],
}

impl<'a> LogRecord<'a> {
    pub(crate) fn new(kind: RecordKind, number: u64, bytes: &'a [u8]) -> Self {
        Self { kind, number, bytes }
    }

    pub(super) fn synced(end: LogPosition) -> Self {
        Self::new(RecordKind::Synced, end.to_number(), &[])
    }

    pub(super) fn stored_len(&self) -> usize {
        HEADER_LEN + self.bytes.len()
    }

    /// Returns `None` unless `stored` begins with an intact record that was written at `position`.
    pub(super) fn decode(stored: &'a [u8], position: LogPosition) -> Option<Self> {
        let (crc, checked) = stored.split_first_chunk()?;
        let (len, rest) = checked.split_first_chunk()?;
        let (kind, rest) = rest.split_first()?;
        let kind = RecordKind::ALL.into_iter().find(|known| *known as u8 == *kind)?;
        let (number, rest) = rest.split_first_chunk()?;
        let record = Self::new(kind, u64::from_le_bytes(*number), rest.get(..u32::from_le_bytes(*len) as usize)?);
        (checksum(&stored[4..record.stored_len()], position) == *crc).then_some(record)
    }
}

/// Encodes records that will be written at `position`.
pub(super) fn encode(records: &[LogRecord<'_>], position: LogPosition) -> Vec<u8> {
    let mut stored = Vec::with_capacity(records.iter().map(LogRecord::stored_len).sum());
    for LogRecord { kind, number, bytes } in records {
        let start = stored.len();
        let parts: [&[u8]; 5] =
            [&[0; 4], &(bytes.len() as u32).to_le_bytes(), &[*kind as u8], &number.to_le_bytes(), bytes];
        for part in parts {
            stored.extend_from_slice(part);
        }
        let (crc, checked) = stored[start..].split_at_mut(4);
        crc.copy_from_slice(&checksum(checked, position.after(start)));
    }
    stored
}

/// Reads and verifies one record of a segment that is `file_len` bytes long.
pub(super) fn read<'a>(
    file: &File,
    file_len: u64,
    position: LogPosition,
    buffer: &'a mut Vec<u8>,
) -> io::Result<LogRecord<'a>> {
    let (mut len, offset) = ([0; 4], u64::from(position.offset));
    file.read_exact_at(&mut len, offset + 4)?;
    buffer.resize(HEADER_LEN + file_len.min(u32::from_le_bytes(len).into()) as usize, 0);
    file.read_exact_at(buffer, offset)?;
    LogRecord::decode(buffer, position).ok_or_else(|| damaged(&format!("the checksum at byte {offset} is wrong")))
}

fn checksum(bytes: &[u8], position: LogPosition) -> [u8; 4] {
    let mut hasher = crc32fast::Hasher::new();
    hasher.update(&position.to_number().to_le_bytes());
    hasher.update(bytes);
    hasher.finalize().to_le_bytes()
}
