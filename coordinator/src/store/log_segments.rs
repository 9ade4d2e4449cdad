//! The log's files: numbered segments, to which [records](super::log_record) are appended with one write and one sync.
//!
//! Opening verifies every record. An unreadable one is a torn last write, which was never acknowledged and is dropped,
//! only if no later write follows it and the [end file](super::log_end) does not cover it. Anything else is damage.
//!
//! Each segment repeats the vote and the other metadata, so that older ones can be deleted once their entries are purged.

use super::{
    StoreError,
    log_end::LogEnd,
    log_record::{self, LogPosition, LogRecord, RecordKind},
};
use microtome_data_folders::durable_fs;
use parking_lot::Mutex;
use std::{
    collections::VecDeque,
    fs::{self, File},
    io, mem,
    ops::Range,
    os::unix::fs::FileExt as _,
    path::{Path, PathBuf},
    sync::Arc,
};

/// A new segment is filled with zeros up to this length, so that syncs need not wait for the file system's own journal.
pub(crate) const SEGMENT_LEN: usize = 1 << 20;

/// What is stored beside the entries.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct StoredMetadata {
    pub(crate) vote: Option<Vec<u8>>,
    /// The last entry known to be committed. Saved with the next write, since it only speeds up startup.
    pub(crate) committed: Option<Vec<u8>>,
    /// The last purged entry.
    pub(crate) purged: Option<Vec<u8>>,
    /// The index after it.
    pub(crate) start: u64,
}

impl StoredMetadata {
    pub(crate) fn records(&self) -> impl Iterator<Item = LogRecord<'_>> {
        [
            (RecordKind::Vote, 0, &self.vote),
            (RecordKind::Committed, 0, &self.committed),
            (RecordKind::Purge, self.start, &self.purged),
        ]
        .into_iter()
        .filter_map(|(kind, number, bytes)| Some(LogRecord::new(kind, number, bytes.as_ref()?)))
    }
}

/// The result of all records so far.
#[derive(Default)]
struct Contents {
    metadata: StoredMetadata,
    /// In the order of their indexes.
    entries: VecDeque<(u64, LogPosition)>,
}

impl Contents {
    fn count_before(&self, index: u64) -> usize {
        self.entries.partition_point(|(stored, _)| *stored < index)
    }

    fn apply(&mut self, LogRecord { kind, number, bytes }: LogRecord<'_>, position: LogPosition) {
        match kind {
            RecordKind::OldestSegment | RecordKind::Synced => {}
            RecordKind::Vote => self.metadata.vote = Some(bytes.to_vec()),
            RecordKind::Committed => self.metadata.committed = Some(bytes.to_vec()),
            RecordKind::Truncate => self.entries.truncate(self.count_before(number)),
            RecordKind::Entry => {
                self.entries.truncate(self.count_before(number));
                self.entries.push_back((number, position));
            }
            RecordKind::Purge => {
                self.entries.drain(..self.count_before(number));
                (self.metadata.start, self.metadata.purged) = (number, Some(bytes.to_vec()));
            }
        }
    }
}

/// Reads what is durable.
pub(super) struct Segments {
    pub(super) folder: PathBuf,
    pub(super) end: LogEnd,
    contents: Mutex<Contents>,
}

impl Segments {
    pub(super) fn metadata(&self) -> StoredMetadata {
        self.contents.lock().metadata.clone()
    }

    pub(super) fn bounds(&self) -> Range<u64> {
        let Contents { metadata, entries } = &*self.contents.lock();
        metadata.start..entries.back().map_or(metadata.start, |(last, _)| last + 1)
    }

    /// Returns the numbers of the oldest and the newest segment on the disk.
    pub(super) fn present(&self) -> io::Result<(u32, u32)> {
        let numbers = segment_numbers(&self.folder)?;
        Ok((numbers.iter().copied().min().unwrap_or(0), numbers.into_iter().max().unwrap_or(0)))
    }

    /// Passes the entries in `range` to `take` in order until it returns `false`. Returns whether it took all.
    pub(super) fn read(&self, range: Range<u64>, mut take: impl FnMut(u64, &[u8]) -> bool) -> Result<bool, StoreError> {
        // The lock keeps the segments from being deleted.
        let contents = self.contents.lock();
        let wanted = contents.entries.range(contents.count_before(range.start)..contents.count_before(range.end));
        let (mut positions, mut buffer) = (wanted.map(|(_, position)| *position).peekable(), Vec::new());
        while let Some(&LogPosition { segment, .. }) = positions.peek() {
            let path = segment_path(&self.folder, segment);
            let failed = |error| StoreError::reading(&path, error);
            let file = File::open(&path).map_err(failed)?;
            let len = file.metadata().map_err(failed)?.len();
            while let Some(position) = positions.next_if(|position| position.segment == segment) {
                let record = log_record::read(&file, len, position, &mut buffer).map_err(failed)?;
                if !take(record.number, record.bytes) {
                    return Ok(false);
                }
            }
        }
        Ok(true)
    }
}

/// Appends to the newest segment. It must not be used after a failure.
pub(crate) struct SegmentWriter {
    pub(super) segments: Arc<Segments>,
    file: File,
    end: LogPosition,
    /// Segments that wait to be deleted.
    obsolete: Range<u32>,
    /// Whether the next write begins a segment, even if it fits into this one.
    pub(super) is_ended: bool,
}

impl SegmentWriter {
    /// Creates a log with what `fill` writes. It replaces `folder` only when it is complete.
    pub(crate) fn create(
        folder: &Path,
        fill: impl FnOnce(&mut Self) -> Result<(), StoreError>,
    ) -> Result<(), StoreError> {
        let failed = |error| StoreError::io(folder, error);
        let new = folder.with_extension("new");
        super::folder::remove_folder(&new).and_then(|()| fs::create_dir(&new)).map_err(failed)?;
        let first = log_record::encode(&[LogRecord::new(RecordKind::OldestSegment, 0, &[])], LogPosition::default());
        create_segment(&new, 0, first).and_then(|_| LogEnd::create(&new)).map_err(failed)?;
        let mut writer = Self::open(&new)?;
        fill(&mut writer)?;
        writer.segments.end.sync().map_err(failed)?;
        super::folder::remove_folder(folder).and_then(|()| durable_fs::rename(&new, folder)).map_err(failed)
    }

    /// Verifies the log, and drops a torn last write. A damaged log is left as it is.
    pub(super) fn open(folder: &Path) -> Result<Self, StoreError> {
        let failed = |error| StoreError::io(folder, error);
        let (end_file, synced) = LogEnd::open(folder)?;
        let present = segment_numbers(folder).map_err(failed)?;
        let newest = present.iter().copied().fold(synced.segment, u32::max);
        let (mut stored, oldest) = read_segment(folder, newest)?;
        let (contents, end) = replay(folder, oldest, newest)?;
        if end < synced || has_later_write(&stored, end) {
            return Err(unreadable_from(folder, end));
        }

        // After a failed sync, the page cache may hold data that never reaches the disk unless it is written again.
        let unsynced = if synced.segment == newest { synced.offset } else { 0 };
        stored.truncate(end.offset as usize);
        pad(&mut stored);
        let file = File::options().write(true).open(segment_path(folder, newest)).map_err(failed)?;
        file.write_all_at(&stored[unsynced as usize..], unsynced.into()).map_err(failed)?;
        file.sync_data().and_then(|()| durable_fs::sync_folder(folder)).map_err(failed)?;

        let segments = Arc::new(Segments { folder: folder.to_owned(), end: end_file, contents: Mutex::new(contents) });
        Ok(Self { segments, file, end, obsolete: present.into_iter().fold(oldest, u32::min)..oldest, is_ended: false })
    }

    /// Makes the records durable. A crash meanwhile may keep the first few of them.
    pub(crate) fn write<'a>(&mut self, records: impl IntoIterator<Item = LogRecord<'a>>) -> io::Result<()> {
        let metadata;
        let mut records: Vec<_> = [LogRecord::synced(self.end)].into_iter().chain(records).collect();
        let len: usize = records.iter().map(LogRecord::stored_len).sum();
        if !mem::take(&mut self.is_ended) && self.end.offset as usize + len <= SEGMENT_LEN {
            self.file.write_all_at(&log_record::encode(&records, self.end), self.end.offset.into())?;
            self.file.sync_data()?;
        } else {
            self.end = LogPosition { segment: self.end.segment + 1, offset: 0 };
            self.obsolete.end =
                self.segments.contents.lock().entries.front().map_or(self.end, |(_, first)| *first).segment;
            metadata = self.segments.metadata();
            records.splice(1..1, metadata.records());
            records.insert(0, LogRecord::new(RecordKind::OldestSegment, self.obsolete.end.into(), &[]));
            self.file =
                create_segment(&self.segments.folder, self.end.segment, log_record::encode(&records, self.end))?;
        }
        let mut contents = self.segments.contents.lock();
        for record in records {
            contents.apply(record, self.end);
            self.end = self.end.after(record.stored_len());
        }
        drop(contents);
        // Deleting all at once would hold up writes. One that stays is tried again after the next start.
        if let Some(segment) = self.obsolete.next() {
            let _ = fs::remove_file(segment_path(&self.segments.folder, segment));
        }
        self.segments.end.set(self.end)
    }
}

/// Applies the readable records of these segments. Also returns where they end.
fn replay(folder: &Path, oldest: u32, newest: u32) -> Result<(Contents, LogPosition), StoreError> {
    let (mut contents, mut end) = (Contents::default(), LogPosition::default());
    for segment in oldest..=newest {
        let (stored, _) = read_segment(folder, segment)?;
        let mut previous_end = (segment > oldest).then_some(end);
        end = LogPosition { segment, offset: 0 };
        while let Some(record) = LogRecord::decode(&stored[end.offset as usize..], end) {
            if let Some(previous) = previous_end.take_if(|_| record.kind == RecordKind::Synced)
                && previous.to_number() != record.number
            {
                return Err(unreadable_from(folder, previous));
            }
            contents.apply(record, end);
            end = end.after(record.stored_len());
        }
        if previous_end.is_some() {
            return Err(unreadable_from(folder, end));
        }
    }
    Ok((contents, end))
}

/// Whether a write was begun after `end`, which shows that the one at `end` was complete.
fn has_later_write(stored: &[u8], end: LogPosition) -> bool {
    let rest = &stored[end.offset as usize..];
    let starts_write = |skipped| {
        LogRecord::decode(&rest[skipped..], end.after(skipped)).is_some_and(|record| record.kind == RecordKind::Synced)
    };
    let zeros = [0; 4096];
    let used = rest
        .chunks(zeros.len())
        .rposition(|page| *page != zeros[..page.len()])
        .map_or(0, |last| (last + 1) * zeros.len());
    (0..used.min(rest.len())).any(starts_write)
}

/// Returns a segment's bytes, and the oldest segment that was needed when it was created.
fn read_segment(folder: &Path, segment: u32) -> Result<(Vec<u8>, u32), StoreError> {
    let (path, start) = (segment_path(folder, segment), LogPosition { segment, offset: 0 });
    let stored = fs::read(&path).map_err(|error| StoreError::reading(&path, error))?;
    if stored.len() < SEGMENT_LEN {
        return Err(StoreError::damaged(&path, "it is too short"));
    }
    let oldest = LogRecord::decode(&stored, start).ok_or_else(|| unreadable_from(folder, start))?.number as u32;
    Ok((stored, oldest))
}

fn create_segment(folder: &Path, segment: u32, mut stored: Vec<u8>) -> io::Result<File> {
    let path = segment_path(folder, segment);
    u32::try_from(stored.len()).map_err(|_| io::Error::other("one write to the log exceeds 4 GiB"))?;
    pad(&mut stored);
    durable_fs::write(&path, &stored)?;
    File::options().write(true).open(path)
}

fn pad(stored: &mut Vec<u8>) {
    stored.append(&mut vec![0; SEGMENT_LEN.saturating_sub(stored.len())]);
}

fn unreadable_from(folder: &Path, LogPosition { segment, offset }: LogPosition) -> StoreError {
    StoreError::damaged(
        &segment_path(folder, segment),
        format!("acknowledged writes cannot be read from byte {offset} on"),
    )
}

pub(super) fn segment_path(folder: &Path, segment: u32) -> PathBuf {
    folder.join(format!("{segment:010}.log"))
}

fn segment_numbers(folder: &Path) -> io::Result<Vec<u32>> {
    let number = |entry: fs::DirEntry| entry.file_name().to_str()?.strip_suffix(".log")?.parse().ok();
    fs::read_dir(folder)?.filter_map(|entry| entry.map(number).transpose()).collect()
}
