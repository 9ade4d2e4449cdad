//! Stitches a level from camera photos that overlap and each have their own position, as in MIRAX.
//!
//! A photo is cut into `divisions`² stored images, and each smaller level joins the images of the previous one without
//! regard to overlaps. So a level consists of pieces that each come from one photo: whole images at first, and then ever
//! smaller parts of them. Pieces lie between pixels, and are interpolated like OpenSlide's.

use super::{IndexedTiles, Raster, TileSource};
use crate::{Compression, ReadAt, Rgb, SlideError, error::Result, grid::Grid, limits::MOSAIC_PIXELS_MAX};
use std::{
    array,
    collections::{HashMap, hash_map::Entry},
    ops::Range,
    sync::Arc,
};

/// Tile size in pixels. Most tiles need four stored images in part, so large ones waste less.
const SIDE: u32 = 512;
/// Bilinear weights are in 128ths.
const ONE: u32 = 128;

/// Red, green, blue and coverage, with the colours multiplied by the coverage.
type Pixel = [u8; 4];

/// The photos of a slide. Pairs are for x and y, in pixels of the scan.
#[derive(Debug)]
pub(crate) struct PhotoLayout {
    counts: [u32; 2],
    divisions: u32,
    /// Size of a stored image.
    image: [u32; 2],
    /// Row-major. `None` where nothing was scanned.
    positions: Box<[Option<[i32; 2]>]>,
    /// The usual distance between two photos. At least 1.
    advance: [f64; 2],
    /// The range of distances of the photos from their usual places.
    deviation: [(f64, f64); 2],
}

impl PhotoLayout {
    pub(crate) fn new(
        counts: [u32; 2],
        divisions: u32,
        image: [u32; 2],
        advance: [f64; 2],
        positions: Vec<Option<[i32; 2]>>,
    ) -> Self {
        let mut deviation = [(0f64, 0f64); 2];
        for (index, position) in (0..).zip(&positions).filter_map(|(index, position)| Some((index, (*position)?))) {
            for (axis, nth) in [index % counts[0], index / counts[0]].into_iter().enumerate() {
                let distance = f64::from(position[axis]) - f64::from(nth) * advance[axis];
                deviation[axis] = (deviation[axis].0.min(distance), deviation[axis].1.max(distance));
            }
        }
        Self { counts, divisions, image, positions: positions.into(), advance, deviation }
    }

    /// Returns its memory in bytes.
    pub(crate) fn index_len(&self) -> usize {
        size_of_val(&*self.positions)
    }

    /// Returns the photos along an axis that may touch these pixels of the scan.
    fn near(&self, axis: usize, pixels: Range<f64>) -> Range<u32> {
        let size = f64::from(self.image[axis]) * f64::from(self.divisions);
        let first = (pixels.start - size - self.deviation[axis].1) / self.advance[axis];
        let last = (pixels.end - self.deviation[axis].0) / self.advance[axis];
        first as u32..(last as u32).saturating_add(1).min(self.counts[axis])
    }
}

#[derive(Debug)]
pub(crate) struct PhotoLevel {
    pub(crate) layout: Arc<PhotoLayout>,
    /// Pixels of the scan for each pixel of this level, which is also the number of its images along the side of one
    /// here. A power of two.
    pub(crate) scale: u32,
    /// The stored images, side by side.
    pub(crate) grid: Grid,
    pub(crate) images: IndexedTiles,
}

/// A piece's extent along one axis.
#[derive(Clone, Copy)]
struct Span {
    photo: u32,
    image: u32,
    /// Its start within the stored image.
    from: f64,
    /// Its start within the photo, in pixels of the scan.
    within_photo: f64,
}

impl PhotoLevel {
    pub(crate) fn into_raster(self, width: u32, height: u32) -> Raster {
        Raster::new(Grid::new(width, height, SIDE.min(width), SIDE.min(height)), self)
    }

    fn piece_len(&self, axis: usize) -> f64 {
        let image = [self.grid.tile_width, self.grid.tile_height][axis];
        f64::from(image) / f64::from((self.scale / self.layout.divisions).max(1))
    }

    /// Returns the pieces along an axis that may touch `len` pixels from `start`, the last first.
    fn spans(&self, axis: usize, start: u32, len: u32) -> Vec<Span> {
        let (layout, scale) = (&*self.layout, f64::from(self.scale));
        let photos =
            layout.near(axis, (f64::from(start) - 2.0) * scale..(f64::from(start) + f64::from(len) + 1.0) * scale);
        let offsets = (0..layout.divisions).step_by(self.scale as usize);
        let spans =
            photos.flat_map(|photo| offsets.clone().map(move |offset| (photo, offset))).map(|(photo, offset)| {
                let first_image = photo * layout.divisions + offset;
                let from = f64::from(first_image % self.scale / layout.divisions) * self.piece_len(axis);
                Span {
                    photo,
                    image: first_image / self.scale,
                    from,
                    within_photo: f64::from(offset) * f64::from(layout.image[axis]),
                }
            });
        spans.rev().collect()
    }
}

impl TileSource for PhotoLevel {
    fn compression(&self) -> Compression {
        self.images.compression()
    }

    fn pixels(&self, grid: &Grid, source: &dyn ReadAt, column: u32, row: u32) -> Result<Option<Rgb>> {
        let (left, top) = grid.corner(column, row);
        let mut canvas = Patch::empty([grid.tile_width, grid.tile_height].map(|side| side as usize));
        let (columns, rows) = (self.spans(0, left, grid.tile_width), self.spans(1, top, grid.tile_height));
        let size = [0, 1].map(|axis| self.piece_len(axis).ceil() as usize);
        let mut budget = MOSAIC_PIXELS_MAX;
        let mut spend = |pixels: u64| {
            let rest = budget.checked_sub(pixels);
            budget = rest.ok_or_else(|| {
                SlideError::TooLarge(format!(
                    "overlapping photos need more than {MOSAIC_PIXELS_MAX} pixels for one tile"
                ))
            })?;
            Ok::<_, SlideError>(())
        };
        spend(columns.len() as u64 * rows.len() as u64)?;
        let mut decoded = HashMap::new();
        for (across, down) in rows.iter().flat_map(|down| columns.iter().map(move |across| (across, down))) {
            let photo =
                self.layout.positions[down.photo as usize * self.layout.counts[0] as usize + across.photo as usize];
            let Some([x, y]) = photo.filter(|_| across.image < self.grid.columns && down.image < self.grid.rows) else {
                continue;
            };
            let at = [(x, across, left), (y, down, top)].map(|(photo, span, corner)| {
                (f64::from(photo) + span.within_photo) / f64::from(self.scale) - f64::from(corner)
            });
            if (0..2).any(|axis| at[axis] >= canvas.size[axis] as f64 || at[axis] + size[axis] as f64 <= 0.0) {
                continue;
            }
            let key = (across.image, down.image);
            if let Entry::Vacant(entry) = decoded.entry(key) {
                spend(u64::from(self.grid.tile_width) * u64::from(self.grid.tile_height))?;
                entry.insert(self.images.decode(&self.grid, source, key.0, key.1)?);
            }
            if let Some(Some(image)) = decoded.get(&key) {
                spend((size[0] * size[1]) as u64)?;
                canvas.add_behind(&Patch::cut(image, [across.from, down.from], size), at);
            }
        }
        let on_background = |pixel: &Pixel| -> [u8; 3] {
            array::from_fn(|index| pixel[index].saturating_add(scaled(self.images.background[index], 255 - pixel[3])))
        };
        let data = canvas.pixels.iter().flat_map(on_background).collect();
        Ok(Some(Rgb { width: grid.tile_width, height: grid.tile_height, data }))
    }
}

/// A rectangle of pixels that may be partly covered.
struct Patch {
    size: [usize; 2],
    pixels: Vec<Pixel>,
}

impl Patch {
    fn empty(size: [usize; 2]) -> Self {
        Self { size, pixels: vec![[0; 4]; size[0] * size[1]] }
    }

    /// Cuts `size` pixels from a position in `image` that may lie between pixels.
    fn cut(image: &Rgb, from: [f64; 2], size: [usize; 2]) -> Self {
        let (width, height) = (image.width as usize, image.height as usize);
        let (first, weights) = (from.map(|at| at as usize), from.map(weight));
        let pixels = image.data.as_chunks::<3>().0;
        let get = |x: usize, y: usize| match x < width && y < height {
            true => array::from_fn(|index| pixels[y * width + x].get(index).copied().unwrap_or(255)),
            false => [0; 4],
        };
        let mut patch = Self::empty(size);
        for (y, row) in (first[1]..).zip(patch.pixels.chunks_exact_mut(size[0])) {
            for (x, pixel) in (first[0]..).zip(row) {
                *pixel = interpolate(get, x, y, weights);
            }
        }
        patch
    }

    /// Fills what is not covered yet with `piece`, whose corner is at `at`.
    fn add_behind(&mut self, piece: &Self, at: [f64; 2]) {
        // Each pixel mixes the piece's pixel at `first + index` with the next one.
        let (first, weights) = (at.map(|at| (-at).floor() as isize), at.map(|at| weight(-at)));
        let touched = |axis: usize| {
            let clamp = |index: isize| index.clamp(0, self.size[axis] as isize) as usize;
            clamp(-first[axis] - 1)..clamp(piece.size[axis] as isize - first[axis])
        };
        let (columns, rows) = (touched(0), touched(1));
        // The index -1 wraps around, and so is outside too.
        let get = |x: usize, y: usize| match x < piece.size[0] && y < piece.size[1] {
            true => piece.pixels[y * piece.size[0] + x],
            false => [0; 4],
        };
        for y in rows {
            let row = &mut self.pixels[y * self.size[0]..][columns.clone()];
            for (x, pixel) in columns.clone().zip(row).filter(|(_, pixel)| pixel[3] < 255) {
                let new = interpolate(get, x.wrapping_add_signed(first[0]), y.wrapping_add_signed(first[1]), weights);
                let room = 255 - pixel[3];
                let new = match new[3] > room {
                    true => new.map(|sample| {
                        scaled(sample, ((u32::from(room) * 255 + u32::from(new[3]) / 2) / u32::from(new[3])) as u8)
                    }),
                    false => new,
                };
                *pixel = array::from_fn(|index| pixel[index].saturating_add(new[index]));
            }
        }
    }
}

/// Returns the weight of the pixel that follows a position.
fn weight(at: f64) -> u32 {
    ((at - at.floor()) * f64::from(ONE)) as u32
}

/// Mixes the pixel at `x`, `y` with those to its right and below it.
fn interpolate(get: impl Fn(usize, usize) -> Pixel, x: usize, y: usize, [right, below]: [u32; 2]) -> Pixel {
    if (right, below) == (0, 0) {
        return get(x, y);
    }
    let (next_x, next_y) = (x.wrapping_add(1), y.wrapping_add(1));
    let corners = [get(x, y), get(next_x, y), get(x, next_y), get(next_x, next_y)];
    let weights = [(ONE - right) * (ONE - below), right * (ONE - below), (ONE - right) * below, right * below];
    let sum = |index: usize| {
        corners.iter().zip(weights).map(|(corner, weight)| u32::from(corner[index]) * weight).sum::<u32>()
    };
    array::from_fn(|index| (sum(index) / (ONE * ONE)) as u8)
}

/// Multiplies by `share` 255ths.
fn scaled(sample: u8, share: u8) -> u8 {
    ((u32::from(sample) * u32::from(share) + 127) / 255) as u8
}
