//! Reads the nuclei of a partial result from the file in which they wait.

use crate::nucleus::{Nucleus, RECORD_LEN};
use microtome_slide::ReadAt;
use std::{fmt, io, ops::Range, sync::Arc};

const READ_LEN: usize = 4096 * RECORD_LEN;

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

    pub(crate) fn for_each<E: From<io::Error>>(&self, mut take: impl FnMut(Nucleus) -> Result<(), E>) -> Result<(), E> {
        self.for_each_chunk(|chunk| chunk.as_chunks().0.iter().map(Nucleus::from_record).try_for_each(&mut take))
    }
}
