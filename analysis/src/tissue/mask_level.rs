//! Chooses the level for tissue detection and box-filters it to the mask's resolution.

use microtome_slide::{Level, Rgb, Slide, SlideError};
use std::ops::Range;

/// The mask's larger side is at most this many pixels.
const MASK_SIDE_MAX: u64 = 4096;
/// Pixels are read in blocks of about this side: whole tiles, tens of megabytes at most.
const BLOCK_SIDE: u64 = 2048;
/// Nearly black pixels, such as scanner frames, cracks and ink, have no meaningful saturation.
const DARK_MAX: u8 = 24;

/// A level downsampled by averaging boxes of `factor` × `factor` pixels.
#[derive(Debug)]
pub(super) struct MaskLevel {
    pub(super) level: usize,
    downsample: f64,
    width: u64,
    height: u64,
    factor: u64,
    pub(super) columns: u32,
    pub(super) rows: u32,
    block_width: u64,
    block_height: u64,
}

/// A part of a level, in its own pixels.
#[derive(Debug)]
pub(super) struct LevelBlock {
    x: Range<u64>,
    y: Range<u64>,
}

impl LevelBlock {
    /// Number of pixels in the block.
    pub(super) fn pixels(&self) -> u64 {
        (self.x.end - self.x.start) * (self.y.end - self.y.start)
    }
}

impl MaskLevel {
    /// Chooses the largest level that fits the mask. If none does, downsamples the smallest.
    pub(super) fn choose(levels: &[Level]) -> Result<Self, SlideError> {
        let side = |level: &Level| level.width.max(level.height);
        let fitting = levels.iter().enumerate().find(|(_, level)| side(level) <= MASK_SIDE_MAX);
        let smallest = || levels.iter().enumerate().min_by_key(|(_, level)| side(level));
        let (index, level) = fitting
            .or_else(smallest)
            .filter(|(_, level)| level.width > 0 && level.height > 0)
            .ok_or_else(|| SlideError::Damaged("the slide has no pixels".into()))?;
        let factor = side(level).div_ceil(MASK_SIDE_MAX);
        let cells = |pixels: u64| {
            u32::try_from(pixels.div_ceil(factor)).map_err(|_| SlideError::TooLarge("the slide's side".into()))
        };
        Ok(Self {
            level: index,
            downsample: level.downsample,
            width: level.width,
            height: level.height,
            factor,
            columns: cells(level.width)?,
            rows: cells(level.height)?,
            block_width: block_side(factor, level.tile_width),
            block_height: block_side(factor, level.tile_height),
        })
    }

    /// Width of a mask pixel in level-0 pixels.
    pub(super) fn downsample(&self) -> f64 {
        self.downsample * self.factor as f64
    }

    pub(super) fn blocks(&self) -> Vec<LevelBlock> {
        let cut =
            |length: u64, side: u64| (0..length.div_ceil(side)).map(move |i| i * side..length.min((i + 1) * side));
        cut(self.height, self.block_height)
            .flat_map(|y| cut(self.width, self.block_width).map(move |x| LevelBlock { x, y: y.clone() }))
            .collect()
    }

    /// Returns the mask columns and rows that a block covers.
    pub(super) fn cells(&self, block: &LevelBlock) -> (Range<usize>, Range<usize>) {
        let cells =
            |pixels: &Range<u64>| (pixels.start / self.factor) as usize..pixels.end.div_ceil(self.factor) as usize;
        (cells(&block.x), cells(&block.y))
    }

    /// The saturations of a block's boxes, row by row.
    pub(super) fn saturations(&self, slide: &Slide, block: &LevelBlock) -> Result<Vec<u8>, SlideError> {
        let length = |range: &Range<u64>| u32::try_from(range.end - range.start).unwrap_or(u32::MAX);
        let (width, height) = (length(&block.x), length(&block.y));
        let pixels = slide.level_region(block.x.start, block.y.start, self.level, width, height)?;
        Ok(self.fold(&pixels))
    }

    fn fold(&self, pixels: &Rgb) -> Vec<u8> {
        let factor = self.factor as usize;
        if factor == 1 {
            return pixels.data.as_chunks().0.iter().map(|&rgb| saturation(rgb)).collect();
        }
        let stride = pixels.width as usize * 3;
        let cells = (pixels.width as usize).div_ceil(factor);
        let bands = pixels.data.chunks(stride * factor);
        let band = |band| {
            (0..cells).map(move |cell| {
                let columns = cell * factor * 3..stride.min((cell + 1) * factor * 3);
                saturation(mean(<[u8]>::chunks_exact(band, stride).map(|row| &row[columns.clone()])))
            })
        };
        bands.flat_map(band).collect()
    }
}

/// Returns a multiple of the box size. Unless that gets too large, it is also a multiple of the tile size, so that no
/// tile is decoded twice.
fn block_side(factor: u64, tile_side: u32) -> u64 {
    let aligned = factor * u64::from(tile_side.max(1));
    let unit = if aligned <= 2 * BLOCK_SIDE { aligned } else { factor };
    unit * (BLOCK_SIDE / unit).max(1)
}

fn mean<'a>(rows: impl Iterator<Item = &'a [u8]>) -> [u8; 3] {
    let (mut sums, mut count) = ([0_u64; 3], 0_u64);
    for row in rows {
        for rgb in row.chunks_exact(3) {
            for (sum, &value) in sums.iter_mut().zip(rgb) {
                *sum += u64::from(value);
            }
            count += 1;
        }
    }
    sums.map(|sum| u8::try_from((sum + count / 2) / count.max(1)).unwrap_or(u8::MAX))
}

/// The saturation of the HSV colour model, 0 to 255.
pub(crate) fn saturation(rgb: [u8; 3]) -> u8 {
    let [r, g, b] = rgb;
    let (max, min) = (r.max(g).max(b), r.min(g).min(b));
    if max <= DARK_MAX {
        return 0;
    }
    let (spread, max) = (u32::from(max - min), u32::from(max));
    u8::try_from((spread * 255 + max / 2) / max).unwrap_or(u8::MAX)
}
