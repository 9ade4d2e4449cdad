//! Decodes a rectangle of a scan's MCUs row by row, and skips the others.

use super::{
    super::header::damaged,
    bits::{BitReader, EntropySegment},
    blocks::{self, BlockBatch, McuBlock},
    markers::{BaselineHeader, HuffmanCache},
};
use crate::{SlideError, error::Result};
use fearless_simd::Simd;
use std::ops::Range;

/// Columns and rows of MCUs.
pub(crate) type McuRange = (Range<usize>, Range<usize>);

/// Where a component's samples of the current MCU row go, from its first needed MCU on.
pub(super) struct SampleRows<'a> {
    pub(super) samples: &'a mut [u8],
    pub(super) stride: usize,
    /// Log2 of the downscaling in the inverse DCT.
    pub(super) shrink: u32,
}

/// Receives the needed rows of MCUs, from the top.
pub(super) trait McuRowSink {
    fn rows(&mut self, component: usize) -> SampleRows<'_>;

    /// `is_last` says whether `row` is the last of the whole image.
    fn end_row<S: Simd>(&mut self, simd: S, row: usize, is_last: bool);
}

#[derive(Default)]
pub(super) struct ScanDecoder {
    entropy: EntropySegment,
    batch: BlockBatch,
}

impl ScanDecoder {
    /// Releases an unusually large buffer.
    pub(super) fn trim(&mut self) {
        self.entropy.trim();
    }

    /// Reads the scan up to the last needed MCU.
    pub(super) fn decode<S: Simd>(
        &mut self,
        simd: S,
        jpeg: &[u8],
        header: &BaselineHeader,
        tables: &HuffmanCache,
        (needed_columns, needed_rows): &McuRange,
        sink: &mut impl McuRowSink,
    ) -> Result<()> {
        let Self { entropy, batch } = self;
        let units = McuBlock::all(header, tables).ok_or_else(|| damaged("its scan lacks tables"))?;
        let (across, down) = header.mcus();
        let mut scan = &jpeg[header.scan..];
        scan = &scan[entropy.fill(scan)..];
        let mut bits = entropy.bits();
        let mut last_dc = [0i32; 3];
        let (mut until_restart, mut restarts) = (header.restart, 0u8);
        for row in 0..needed_rows.end {
            let needed = if needed_rows.contains(&row) { needed_columns.clone() } else { 0..0 };
            let end_column = if row + 1 == needed_rows.end { needed.end } else { across };
            let mut column = 0;
            while column < end_column {
                let mut count = if needed.contains(&column) {
                    BlockBatch::mcu_capacity(&units).min(needed.end - column)
                } else if column < needed.start {
                    needed.start - column
                } else {
                    end_column - column
                };
                if header.restart > 0 {
                    if until_restart == 0 {
                        check_overrun(&bits)?;
                        scan = after_restart(scan, restarts)?;
                        scan = &scan[entropy.fill(scan)..];
                        bits = entropy.bits();
                        last_dc = [0; 3];
                        (until_restart, restarts) = (header.restart, restarts.wrapping_add(1));
                    }
                    count = count.min(until_restart);
                    until_restart -= count;
                }
                if needed.contains(&column) {
                    let read = outlined(
                        simd,
                        #[inline(always)]
                        || batch.read(&mut bits, &units, count, &mut last_dc),
                    );
                    read.ok_or_else(invalid_code)?;
                    outlined(
                        simd,
                        #[inline(always)]
                        || batch.transform(simd, &units, column - needed.start, sink),
                    );
                } else {
                    let skipped = outlined(
                        simd,
                        #[inline(always)]
                        || blocks::skip_mcus(&mut bits, &units, count, &mut last_dc),
                    );
                    skipped.ok_or_else(invalid_code)?;
                }
                column += count;
            }
            check_overrun(&bits)?;
            if !needed.is_empty() {
                sink.end_row(simd, row, row + 1 == down);
            }
        }
        Ok(())
    }
}

/// Runs `work` in a separate function. Inlined together, the loops would run out of registers.
#[inline(never)]
pub(super) fn outlined<S: Simd, T>(simd: S, work: impl FnOnce() -> T) -> T {
    simd.vectorize(work)
}

/// Fails if the reader has run past the end of the data.
pub(super) fn check_overrun(bits: &BitReader<'_>) -> Result<()> {
    if bits.remaining() < 0 { Err(damaged("it is truncated")) } else { Ok(()) }
}

pub(super) fn invalid_code() -> SlideError {
    damaged("invalid Huffman code")
}

/// Skips the restart marker at the start of `scan`. Markers are numbered modulo 8 (T.81, E.2.4).
pub(super) fn after_restart(scan: &[u8], count: u8) -> Result<&[u8]> {
    let fill = scan.iter().take_while(|&&byte| byte == 0xff).count();
    match scan.get(fill) {
        Some(&marker) if fill > 0 && marker == 0xd0 + count % 8 => Ok(&scan[fill + 1..]),
        _ => Err(damaged("a restart marker is missing")),
    }
}
