//! Nuclei wait in a file until their outputs are written, so that memory does not grow with their number.

use crate::{nucleus_records::NucleusRecords, scaled_slide::TileBlock};
use microtome_slide::FileSource;
use std::{
    collections::BTreeMap,
    fs::File,
    io::{self, Seek as _, Write as _},
    ops::Range,
    path::Path,
    sync::{Arc, Mutex, PoisonError},
};
use tempfile::NamedTempFile;

/// Takes the records of blocks from several threads, in any order.
#[derive(Debug)]
pub(super) struct RecordWriter {
    file: NamedTempFile,
    /// By the block's first column and its row.
    ranges: Mutex<BTreeMap<[u32; 2], Range<u64>>>,
}

impl RecordWriter {
    pub(super) fn new(folder: &Path) -> io::Result<Self> {
        Ok(Self { file: NamedTempFile::new_in(folder)?, ranges: Mutex::default() })
    }

    pub(super) fn add(&self, block: &TileBlock, records: &[u8]) -> io::Result<()> {
        let mut ranges = self.ranges.lock().unwrap_or_else(PoisonError::into_inner);
        let mut file: &File = self.file.as_file();
        let start = file.stream_position()?;
        ranges.insert([block.columns.start, block.row], start..start + records.len() as u64);
        file.write_all(records)
    }

    pub(super) fn finish(self) -> io::Result<NucleusRecords> {
        let ranges = self.ranges.into_inner().unwrap_or_else(PoisonError::into_inner).into_values().collect();
        Ok(NucleusRecords { source: Arc::new(FileSource::open(self.file.path())?), ranges })
    }
}
