//! The result of one shard, and its serialisation for other machines.

use crate::{
    error::AnalysisError,
    kind::{Analysis, VERSION},
    nucleus_records::NucleusRecords,
    slide_size::size,
    varint::{VarintReader, damaged, put},
};
use microtome_slide::{ReadAt, Slide};
use std::{
    io::{self, Write},
    sync::Arc,
};

const MAGIC: &[u8] = b"microtome part";
/// Begins a result with nuclei. The length of their records follows, then those, then the counts.
const NUCLEI_MAGIC: [u8; 8] = *b"nuclei 1";

/// What was measured in one shard.
///
/// It holds per-cell counts for a grid of at most 1024 × 1024, or a mask of at most 4096 × 4096 pixels, so it
/// takes a few megabytes of memory at most. Nuclei stay in a file.
#[derive(Debug, Clone)]
pub struct PartialResult {
    analysis: Analysis,
    /// The slide's size in pixels of level 0.
    width: u64,
    height: u64,
    /// Number of blocks in the whole slide. `first` and `count` are this shard's range.
    blocks: u32,
    first: u32,
    count: u32,
    /// The length-prefixed result of each block.
    findings: Vec<u8>,
    pub(crate) nuclei: Option<NucleusRecords>,
}

impl PartialResult {
    /// Collects the results of consecutive blocks, starting at `first` of `blocks`.
    pub(crate) fn new(analysis: Analysis, slide: &Slide, blocks: usize, first: usize, found: &[Vec<u8>]) -> Self {
        let (width, height) = size(slide);
        let mut findings = Vec::with_capacity(found.iter().map(|found| found.len() + 5).sum());
        for found in found {
            put(&mut findings, found.len() as u64);
            findings.extend(found);
        }
        Self {
            analysis,
            width,
            height,
            blocks: blocks as u32,
            first: first as u32,
            count: found.len() as u32,
            findings,
            nuclei: None,
        }
    }

    /// Serialises the result.
    ///
    /// # Errors
    /// Fails if it cannot be written.
    pub fn write(&self, to: &mut impl Write) -> io::Result<()> {
        if let Some(nuclei) = &self.nuclei {
            to.write_all([NUCLEI_MAGIC, nuclei.len().to_le_bytes()].as_flattened())?;
            nuclei.for_each_chunk(|chunk| to.write_all(chunk))?;
        }
        to.write_all(&self.counts_to_bytes())
    }

    fn counts_to_bytes(&self) -> Vec<u8> {
        let mut bytes = Vec::with_capacity(self.findings.len() + 64);
        bytes.extend(MAGIC);
        bytes.push(VERSION);
        put(&mut bytes, self.analysis.name().len() as u64);
        bytes.extend(self.analysis.name().as_bytes());
        for number in [self.width, self.height, self.blocks.into(), self.first.into(), self.count.into()] {
            put(&mut bytes, number);
        }
        bytes.extend(&self.findings);
        bytes
    }

    /// Parses the output of [`write`](Self::write). Never allocates more than the size of the input.
    ///
    /// # Errors
    /// `Parts` if the input is malformed or has a different format version.
    pub fn open(source: Arc<dyn ReadAt>) -> Result<Self, AnalysisError> {
        let mut header = [[0; 8]; 2];
        let start = size_of_val(&header) as u64;
        if source.len() >= start {
            source.read_exact_at(header.as_flattened_mut(), 0)?;
        }
        let records = (header[0] == NUCLEI_MAGIC).then(|| start..start.saturating_add(u64::from_le_bytes(header[1])));
        let counts_at = records.as_ref().map_or(0, |records| records.end);
        let mut counts = vec![0; source.len().checked_sub(counts_at).ok_or_else(damaged)? as usize];
        source.read_exact_at(&mut counts, counts_at)?;
        Ok(Self {
            nuclei: records.map(|range| NucleusRecords { source, ranges: vec![range] }),
            ..Self::from_counts(&counts)?
        })
    }

    fn from_counts(bytes: &[u8]) -> Result<Self, AnalysisError> {
        let mut reader = VarintReader(bytes);
        if reader.bytes(MAGIC.len()).ok() != Some(MAGIC) {
            return Err(AnalysisError::Parts("one of them is not an analysis result".to_owned()));
        }
        let version = reader.bytes(1)?;
        if version != [VERSION] {
            let reason = format!("one of them has version {version:?}, but this program uses [{VERSION}]");
            return Err(AnalysisError::Parts(reason));
        }
        let name_len = reader.number(64)? as usize;
        let name = std::str::from_utf8(reader.bytes(name_len)?).map_err(|_| damaged())?;
        let analysis = Analysis::from_name(name).ok_or_else(damaged)?;
        let (width, height) = (reader.number(u64::MAX)?, reader.number(u64::MAX)?);
        let blocks = reader.number_u32(u32::MAX)?;
        let first = reader.number_u32(blocks)?;
        let count = reader.number_u32(blocks - first)?;
        let part = Self { analysis, width, height, blocks, first, count, findings: reader.0.to_vec(), nuclei: None };
        for _ in 0..count {
            let len = reader.number(u64::MAX)?;
            reader.bytes(usize::try_from(len).map_err(|_| damaged())?)?;
        }
        reader.end()?;
        Ok(part)
    }

    /// Returns the result of each block, in order.
    fn findings(&self) -> impl Iterator<Item = &[u8]> {
        let mut reader = VarintReader(&self.findings);
        (0..self.count).map_while(move |_| {
            let len = reader.number(u64::MAX).ok()?;
            reader.bytes(usize::try_from(len).ok()?).ok()
        })
    }
}

/// All partial results of one analysis of one slide, in block order.
#[derive(Debug)]
pub(crate) struct PartialResults(Vec<PartialResult>);

impl PartialResults {
    /// Sorts the results. Rejects those of another analysis or slide, and missing or duplicate blocks.
    pub(crate) fn new(
        analysis: Analysis,
        slide: &Slide,
        blocks: usize,
        mut parts: Vec<PartialResult>,
    ) -> Result<Self, AnalysisError> {
        let reject = |reason: String| Err(AnalysisError::Parts(reason));
        let (width, height) = size(slide);
        for part in &parts {
            if part.analysis != analysis {
                return reject(format!("one of them is for '{}', not '{}'", part.analysis.name(), analysis.name()));
            }
            if (part.width, part.height) != (width, height) {
                return reject(format!(
                    "one of them is for a slide of {} × {} pixels, but this one has {width} × {height}",
                    part.width, part.height
                ));
            }
            if part.blocks as usize != blocks {
                return reject(format!(
                    "one of them is for a slide of {} blocks, but this one has {blocks}",
                    part.blocks
                ));
            }
        }
        parts.sort_by_key(|part| (part.first, part.count));
        let mut next = 0;
        for part in &parts {
            match part.first {
                first if first > next => {
                    return reject(format!("blocks {next} to {} of {blocks} are missing", first - 1));
                }
                first if first < next && part.count > 0 => return reject(format!("block {first} appears twice")),
                _ => next = next.max(part.first + part.count),
            }
        }
        if (next as usize) < blocks {
            return reject(format!("blocks {next} to {} of {blocks} are missing", blocks - 1));
        }
        Ok(Self(parts))
    }

    pub(crate) fn nuclei(&self) -> impl Iterator<Item = &NucleusRecords> {
        self.0.iter().filter_map(|part| part.nuclei.as_ref())
    }

    /// Returns the result of each block, in order.
    pub(crate) fn findings(&self) -> impl Iterator<Item = &[u8]> {
        self.0.iter().flat_map(PartialResult::findings)
    }
}
