//! Finds tiles that cover a hole (a missing tile) in a finer level.
//!
//! Aperio's encoder occasionally omits tiles, and the tiles for the same area in coarser levels are then sometimes
//! corrupt. OpenSlide distrusts all of them and scans every tile table when it opens a file. The tables can be
//! megabytes long, so this module scans them lazily in chunks and caches one byte per chunk.

use crate::{
    ReadAt,
    error::Result,
    limits::{HOLES_TILES_MAX, LEVELS_COVERED_MAX, TILES_COVERED_MAX},
    raster::Raster,
};
use std::{
    ops::Range,
    sync::atomic::{AtomicU8, Ordering},
};

/// Number of tiles scanned together.
const CHUNK: u64 = 1024;

const UNKNOWN: u8 = 0;
const COMPLETE: u8 = 1;
const HAS_HOLES: u8 = 2;

/// Scan state for every level but the last, with one entry per [`CHUNK`] tiles.
#[derive(Debug)]
pub(crate) struct Holes(Vec<Box<[AtomicU8]>>);

impl Holes {
    pub(crate) fn new(levels: &[Raster]) -> Self {
        let finer = &levels[..levels.len().saturating_sub(1)];
        let chunks = |level: &Raster| level.grid.tiles().min(HOLES_TILES_MAX).div_ceil(CHUNK);
        Self(finer.iter().map(|level| (0..chunks(level)).map(|_| AtomicU8::new(UNKNOWN)).collect()).collect())
    }

    /// Returns true if the tile covers a missing tile in one of the next finer levels. Skips levels in which it covers
    /// too many tiles. The tile must be inside its grid.
    pub(crate) fn covers_hole(
        &self,
        source: &dyn ReadAt,
        levels: &[Raster],
        level: usize,
        (column, row): (u32, u32),
    ) -> Result<bool> {
        let (mut columns, mut rows) = (column..column + 1, row..row + 1);
        for finer in (0..level).rev().take(LEVELS_COVERED_MAX) {
            let (Some(above), Some(below)) = (levels.get(finer), levels.get(finer + 1)) else { break };
            columns = covered(columns, above.grid.columns, below.grid.columns);
            rows = covered(rows, above.grid.rows, below.grid.rows);
            if columns.len().max(rows.len()) > TILES_COVERED_MAX {
                break;
            }
            for row in rows.clone() {
                let tiles = above.grid.index(columns.start, row)..above.grid.index(columns.end, row);
                if self.any_missing(source, finer, above, tiles)? {
                    return Ok(true);
                }
            }
        }
        Ok(false)
    }

    /// Returns true if any of `tiles` is missing from the level.
    fn any_missing(&self, source: &dyn ReadAt, level: usize, raster: &Raster, tiles: Range<u64>) -> Result<bool> {
        let Some(cached) = self.0.get(level) else { return Ok(false) };
        for chunk in tiles.start / CHUNK..tiles.end.div_ceil(CHUNK) {
            let Some(cached) = usize::try_from(chunk).ok().and_then(|chunk| cached.get(chunk)) else { break };
            let all = chunk * CHUNK..((chunk + 1) * CHUNK).min(raster.grid.tiles());
            let mut state = cached.load(Ordering::Relaxed);
            if state == UNKNOWN {
                state = if raster.any_missing(source, all.clone())? { HAS_HOLES } else { COMPLETE };
                cached.store(state, Ordering::Relaxed);
            }
            let requested = tiles.start.max(all.start)..tiles.end.min(all.end);
            if state == HAS_HOLES && raster.any_missing(source, requested)? {
                return Ok(true);
            }
        }
        Ok(false)
    }
}

/// Returns the first `limit` runs of missing tiles of a level, as indices. A run ends with its row.
pub(crate) fn list(source: &dyn ReadAt, level: &Raster, limit: usize) -> Result<Vec<Range<u64>>> {
    let count = level.grid.tiles().min(HOLES_TILES_MAX);
    let mut runs: Vec<Range<u64>> = Vec::new();
    for start in (0..count).step_by(CHUNK as usize) {
        let chunk = start..(start + CHUNK).min(count);
        if !level.any_missing(source, chunk.clone())? {
            continue;
        }
        for tile in chunk {
            if !level.any_missing(source, tile..tile + 1)? {
                continue;
            }
            if let Some(run) = runs.last_mut()
                && run.end == tile
                && tile % u64::from(level.grid.columns) > 0
            {
                run.end += 1;
            } else if runs.len() < limit {
                runs.push(tile..tile + 1);
            } else {
                return Ok(runs);
            }
        }
    }
    Ok(runs)
}

/// Maps a tile range to the next finer level, using the ratio of the tile counts as OpenSlide does.
fn covered(tiles: Range<u32>, finer: u32, coarser: u32) -> Range<u32> {
    let ratio = (f64::from(finer) / f64::from(coarser)).round().max(1.0) as u32;
    let at = |tile: u32| tile.saturating_mul(ratio).min(finer);
    at(tiles.start)..at(tiles.end)
}
