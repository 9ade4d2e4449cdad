//! Random access to one large JPEG through its restart markers.
//!
//! Each restart interval is an independently decodable part of an MCU row. Vertically adjacent intervals form a piece,
//! which is decoded as a separate JPEG using the original header with new dimensions. Intervals are located through the
//! file's offset table, and each entry is verified against the data. If the table is missing or wrong, the JPEG is
//! scanned for markers.

use super::{JpegPieces, JpegPrefix, retiled::PieceSource};
use crate::{
    Compression, ReadAt, Rgb, SlideError,
    error::Result,
    file_part::LittleEndian as _,
    grid::Grid,
    jpeg,
    limits::{RESTART_SCAN_LEN_MAX, TILE_PIXELS_MAX},
    tiff::TagTable,
};
use std::{
    ops::Range,
    sync::{Arc, Mutex, OnceLock, PoisonError},
};

/// Preferred piece height, equal to the size of the tiles cut from it.
const PIECE_HEIGHT: u32 = 512;
/// Maximum pixels in a piece of several intervals.
const PIECE_PIXELS: u32 = 2 << 20;
/// A marker scan records the offset of every n-th interval.
const CHECKPOINT_STEP: u64 = 256;

/// Length in bytes of an entry of [`IntervalStarts::Rows`].
pub(crate) const ROW_RECORD_LEN: u64 = 40;

/// The offsets of intervals from the start of the JPEG, as a file states them.
#[derive(Debug)]
pub(crate) enum IntervalStarts {
    Unknown,
    /// The low and the high 32 bits for each interval.
    Tags(TagTable, Option<TagTable>),
    /// These bytes have a record for each row, which begins with the offset of its first interval. The last rows may be
    /// missing.
    Rows(Range<u64>),
}

#[derive(Debug)]
pub(crate) struct RestartIndex {
    prefix: JpegPrefix,
    /// The image size, with one grid tile per piece.
    grid: Grid,
    intervals_per_piece: u32,
    /// Number of interval columns and rows.
    across: u32,
    down: u32,
    /// Byte range of the JPEG in the file.
    bytes: Range<u64>,
    starts: IntervalStarts,
    /// Whether the second of the [rows](IntervalStarts::Rows) begins where it is said to.
    rows_are_aligned: OnceLock<bool>,
    /// File offset of every [`CHECKPOINT_STEP`]th interval, once the JPEG has been scanned.
    checkpoints: Mutex<Option<Arc<[u64]>>>,
}

impl RestartIndex {
    /// Indexes the JPEG at `bytes`. `width` and `height` are passed because they may not fit in its header. `starts` is
    /// untrusted. Returns `None` if restart intervals do not divide the MCU rows.
    pub(crate) fn new(
        prefix: JpegPrefix,
        (width, height): (u32, u32),
        bytes: Range<u64>,
        starts: IntervalStarts,
    ) -> Option<Self> {
        let mcus = width.div_ceil(prefix.mcu.0);
        let fits = prefix.single_scan && prefix.interval > 0 && mcus.checked_rem(prefix.interval) == Some(0);
        let (interval_width, interval_height) = (prefix.interval.saturating_mul(prefix.mcu.0), prefix.mcu.1);
        // The width of a piece must fit in a JPEG header.
        if !fits || interval_width > 0xffff || u64::from(interval_width * interval_height) > TILE_PIXELS_MAX {
            return None;
        }
        let max_intervals = PIECE_PIXELS / (interval_width * interval_height);
        let intervals_per_piece = (PIECE_HEIGHT / interval_height).min(max_intervals).max(1);
        let grid = Grid::new(width, height, interval_width, interval_height * intervals_per_piece);
        let (across, down) = (grid.columns, height.div_ceil(interval_height));
        let count = u64::from(across) * u64::from(down);
        let usable = |table: &TagTable| table.count == count;
        let starts = match starts {
            IntervalStarts::Tags(low, high) if !usable(&low) || !high.as_ref().is_none_or(usable) => {
                IntervalStarts::Unknown
            }
            starts => starts,
        };
        Some(Self {
            prefix,
            grid,
            intervals_per_piece,
            across,
            down,
            bytes,
            starts,
            rows_are_aligned: OnceLock::new(),
            checkpoints: Mutex::default(),
        })
    }

    /// Returns an interval's entropy-coded data without the trailing marker.
    fn interval(&self, source: &dyn ReadAt, index: u64, len_max: u64) -> Result<Vec<u8>> {
        if let Some(found) = self.locate_in_table(source, index)?
            && let Some(codes) = self.codes(source, index, found, len_max)?
        {
            return Ok(codes);
        }
        let found = self.locate_by_scan(source, index)?;
        let codes = self.codes(source, index, found, len_max)?;
        codes.ok_or_else(|| damaged(&format!("restart interval {index} is empty, too long or invalid")))
    }

    /// Locates an interval through the offset table. Returns `None` if the entry is out of range.
    fn locate_in_table(&self, source: &dyn ReadAt, index: u64) -> Result<Option<Range<u64>>> {
        let (low, high) = match &self.starts {
            IntervalStarts::Unknown => return Ok(None),
            IntervalStarts::Tags(low, high) => (low, high),
            IntervalStarts::Rows(records) => return self.locate_in_row(source, records, index),
        };
        let first = self.bytes.start + self.prefix.len();
        let start = |index: u64| -> Result<Option<u64>> {
            let upper = high.as_ref().map_or(Ok(0), |high| high.get(source, index))?;
            let start = low.get(source, index)? | (upper << 32);
            Ok(self.bytes.start.checked_add(start).filter(|&start| start >= first))
        };
        let start_of = |index: u64| match index {
            0 => Ok(Some(first)),
            index if index < low.count => start(index),
            _ => Ok(Some(self.bytes.end)),
        };
        let (start, end) = (start_of(index)?, start_of(index + 1)?);
        Ok(start.zip(end).map(|(start, end)| start..end).filter(|range| range.end <= self.bytes.end))
    }

    /// Locates an interval by scanning from the start of its row, or of the row above if that is the last one listed.
    fn locate_in_row(&self, source: &dyn ReadAt, records: &Range<u64>, index: u64) -> Result<Option<Range<u64>>> {
        let (own_row, listed) = (index / u64::from(self.across), (records.end - records.start) / ROW_RECORD_LEN);
        let Some(row) = listed.checked_sub(1).filter(|_| own_row <= listed).map(|last| last.min(own_row)) else {
            return Ok(None);
        };
        let (first, across) = (self.bytes.start + self.prefix.len(), u64::from(self.across));
        let start_of = |row: u64| {
            let mut offset = [0; 8];
            source.read_exact_at(&mut offset, records.start + row * ROW_RECORD_LEN)?;
            Ok::<_, SlideError>(if row == 0 { first } else { self.bytes.start.saturating_add(offset.u64_at(0)) })
        };
        let scan = |start: u64, skipped: u64, index: u64| match self.scan(source, start, skipped, index) {
            Err(SlideError::Damaged(_)) => Ok(None),
            found => found.map(Some),
        };
        // Markers repeat after eight intervals, so they would not reveal records that are off by whole rows.
        if listed > 1 && self.rows_are_aligned.get().is_none() {
            let is_aligned = scan(first, across, across)?.map(|second| second.start) == Some(start_of(1)?);
            self.rows_are_aligned.get_or_init(|| is_aligned);
        }
        match start_of(row)? {
            start if (first..self.bytes.end).contains(&start) && self.rows_are_aligned.get() != Some(&false) => {
                scan(start, index - row * across, index)
            }
            _ => Ok(None),
        }
    }

    /// Locates an interval by scanning from the preceding checkpoint.
    fn locate_by_scan(&self, source: &dyn ReadAt, index: u64) -> Result<Range<u64>> {
        let checkpoint = self.checkpoints(source)?.get((index / CHECKPOINT_STEP) as usize).copied();
        self.scan(source, checkpoint.ok_or_else(|| missing(index))?, index % CHECKPOINT_STEP, index)
    }

    /// Locates interval `index`, given the `start` of the interval that is `left` before it.
    fn scan(&self, source: &dyn ReadAt, mut start: u64, mut left: u64, index: u64) -> Result<Range<u64>> {
        let mut markers = MarkerScanner::new(source, start..self.bytes.end);
        while left > 0 {
            let (marker, after) = markers.next()?.ok_or_else(|| missing(index))?;
            if marker != restart_marker(index - left) {
                return Err(damaged("its restart markers are out of order"));
            }
            (start, left) = (after, left - 1);
        }
        Ok(start..markers.next()?.map_or(self.bytes.end, |(_, after)| after))
    }

    /// Returns the checkpoints, scanning the whole JPEG on first use.
    fn checkpoints(&self, source: &dyn ReadAt) -> Result<Arc<[u64]>> {
        let mut checkpoints = self.checkpoints.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(checkpoints) = checkpoints.as_ref() {
            return Ok(checkpoints.clone());
        }
        let first = self.bytes.start + self.prefix.len();
        if self.bytes.end - first > RESTART_SCAN_LEN_MAX {
            return Err(damaged("its table of restart markers is missing or wrong, and it is too long to scan"));
        }
        let mut found = vec![first];
        let mut markers = MarkerScanner::new(source, first..self.bytes.end);
        for index in 1..u64::from(self.across) * u64::from(self.down) {
            match markers.next()? {
                Some((marker, after)) if marker == restart_marker(index - 1) => {
                    if index.is_multiple_of(CHECKPOINT_STEP) {
                        found.push(after);
                    }
                }
                _ => break,
            }
        }
        Ok(checkpoints.insert(found.into()).clone())
    }

    /// Reads an interval. Returns `None` unless it has the expected markers before and after it, and none inside.
    fn codes(&self, source: &dyn ReadAt, index: u64, found: Range<u64>, len_max: u64) -> Result<Option<Vec<u8>>> {
        if found.is_empty() || found.end - found.start > len_max {
            return Ok(None);
        }
        let mut bytes = vec![0; (found.end - found.start) as usize + 2];
        source.read_exact_at(&mut bytes, found.start - 2)?;
        let mut codes = bytes.split_off(2);
        if index > 0 && bytes != [0xff, restart_marker(index - 1)] {
            return Ok(None);
        }
        let last = index + 1 == u64::from(self.across) * u64::from(self.down);
        let marker = codes.windows(2).position(|pair| pair[0] == 0xff && pair[1] != 0);
        let valid = match marker {
            // The last interval is followed by EOI or fill bytes.
            Some(at) if last => codes[at + 1] == 0xd9 || codes[at + 1] == 0xff,
            Some(at) => at + 2 == codes.len() && codes[at + 1] == restart_marker(index),
            None => false,
        };
        Ok(marker.filter(|&at| valid && at > 0).map(|at| {
            codes.truncate(at);
            codes
        }))
    }
}

impl PieceSource for RestartIndex {
    fn compression(&self) -> Compression {
        Compression::Jpeg
    }

    fn grid(&self) -> Grid {
        self.grid
    }

    /// Returns the size of one interval.
    fn tile(&self) -> (u32, u32) {
        (self.grid.tile_width, self.prefix.mcu.1)
    }

    fn decode(&self, source: &dyn ReadAt, column: u32, row: u32) -> Result<Rgb> {
        let (bytes, frame) = self.jpeg(source, column, row)?;
        Ok(Rgb { width: frame.width.into(), height: frame.height.into(), data: jpeg::decode(&bytes, &frame)? })
    }
}

impl JpegPieces for RestartIndex {
    fn jpeg(&self, source: &dyn ReadAt, column: u32, row: u32) -> Result<(Vec<u8>, jpeg::FrameHeader)> {
        let (x, y) = self.grid.corner(column, row);
        let width = self.grid.tile_width.min(self.grid.width - x);
        let height = self.grid.tile_height.min(self.grid.height - y);
        let mut whole = self.prefix.with_size(width as u16, height as u16);
        // No interval takes more than twice the bytes of its samples.
        let len_max = u64::from(self.grid.tile_width * self.prefix.mcu.1) * 6 + (4 << 10);
        let first = row * self.intervals_per_piece;
        let rows = first..(first + self.intervals_per_piece).min(self.down);
        for (number, interval_row) in rows.clone().enumerate() {
            let index = u64::from(interval_row) * u64::from(self.across) + u64::from(column);
            whole.extend(self.interval(source, index, len_max)?);
            // Renumber the markers from the start of the piece.
            let last = number + 1 == rows.len();
            whole.extend([0xff, if last { 0xd9 } else { restart_marker(number as u64) }]);
        }
        let mut assembled = Vec::new();
        let copy = |bytes: &mut [u8]| {
            bytes.copy_from_slice(&whole);
            Ok(())
        };
        let frame = jpeg::assemble(None, jpeg::TaggedColor::YCbCr, whole.len(), copy, &mut assembled)?;
        Ok((assembled, frame))
    }
}

/// Returns the marker that follows an interval.
fn restart_marker(index: u64) -> u8 {
    0xd0 + (index % 8) as u8
}

/// Buffered scanner for the markers in a byte range.
struct MarkerScanner<'a> {
    source: &'a dyn ReadAt,
    rest: Range<u64>,
    read: Vec<u8>,
    at: usize,
}

impl<'a> MarkerScanner<'a> {
    fn new(source: &'a dyn ReadAt, rest: Range<u64>) -> Self {
        Self { source, rest, read: Vec::new(), at: 0 }
    }

    fn byte(&mut self) -> Result<Option<u8>> {
        if self.at == self.read.len() {
            let len = (self.rest.end - self.rest.start).min(64 << 10);
            self.read.resize(len as usize, 0);
            self.source.read_exact_at(&mut self.read, self.rest.start)?;
            self.rest.start += len;
            self.at = 0;
        }
        let byte = self.read.get(self.at).copied();
        self.at += usize::from(byte.is_some());
        Ok(byte)
    }

    /// Returns the next marker and the offset after it.
    fn next(&mut self) -> Result<Option<(u8, u64)>> {
        let mut after_ff = false;
        loop {
            if !after_ff {
                self.at += self.read[self.at..].iter().take_while(|byte| **byte != 0xff).count();
            }
            let Some(byte) = self.byte()? else { return Ok(None) };
            match (after_ff, byte) {
                (_, 0xff) => after_ff = true,
                (true, 0) | (false, _) => after_ff = false,
                (true, marker) => {
                    return Ok(Some((marker, self.rest.start - (self.read.len() - self.at) as u64)));
                }
            }
        }
    }
}

fn missing(index: u64) -> SlideError {
    damaged(&format!("restart interval {index} is not in the file"))
}

fn damaged(why: &str) -> SlideError {
    SlideError::Damaged(format!("a level's JPEG: {why}"))
}
