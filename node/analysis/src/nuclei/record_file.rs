//! Nuclei wait in a file until their outputs are written, so that memory does not grow with their number.

use crate::{
    nucleus::{Nucleus, RECORD_LEN},
    scaled_slide::TileBlock,
};
use microtome_slide::{FileSource, ReadAt};
use std::{
    collections::BTreeMap,
    fmt,
    fs::File,
    io::{self, Seek as _, Write as _},
    ops::Range,
    path::Path,
    sync::{Arc, Mutex, PoisonError},
};
use tempfile::NamedTempFile;

const READ_LEN: usize = 4096 * RECORD_LEN;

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

/// The nuclei of one shard, in the order of its blocks.
#[derive(Clone)]
pub(crate) struct NucleusRecords {
    pub(crate) source: Arc<dyn ReadAt>,
    pub(crate) ranges: Vec<Range<u64>>,
}

impl fmt::Debug for NucleusRecords {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} bytes of nuclei", self.len())
    }
}

impl NucleusRecords {
    pub(crate) fn len(&self) -> u64 {
        self.ranges.iter().map(|range| range.end - range.start).sum()
    }

    pub(crate) fn for_each_chunk<E: From<io::Error>>(
        &self,
        mut take: impl FnMut(&[u8]) -> Result<(), E>,
    ) -> Result<(), E> {
        let mut buffer = vec![0; READ_LEN];
        for range in &self.ranges {
            for start in range.clone().step_by(READ_LEN) {
                let chunk = &mut buffer[..(range.end - start).min(READ_LEN as u64) as usize];
                self.source.read_exact_at(chunk, start)?;
                take(chunk)?;
            }
        }
        Ok(())
    }

    pub(super) fn for_each<E: From<io::Error>>(&self, mut take: impl FnMut(Nucleus) -> Result<(), E>) -> Result<(), E> {
        self.for_each_chunk(|chunk| chunk.as_chunks().0.iter().map(Nucleus::from_record).try_for_each(&mut take))
    }
}
