//! Stitches a level from camera photos that overlap and each have their own position, as in MIRAX.
//!
//! A photo is cut into `divisions`² stored images, and each smaller level joins the images of the previous one without
//! regard to overlaps. So a level consists of pieces that each come from one photo: whole images at first, and then ever
//! smaller parts of them. Pieces lie between pixels, and are interpolated like OpenSlide's.

use super::{
    IndexedTiles, Raster, TileSource as _,
    assembled_tiles::{Assembly, DecodingBudget},
    canvas::Canvas,
};
use crate::{
    Compression, ReadAt, Rgb,
    error::Result,
    grid::{Grid, TilePart},
};
use std::{
    collections::{HashMap, hash_map::Entry},
    ops::Range,
    sync::Arc,
};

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

    /// The corner of a stored image of the scan, if its photo was taken.
    pub(crate) fn corner_of_image(&self, image: [u32; 2]) -> Option<[f64; 2]> {
        let [column, row] = image.map(|nth| nth / self.divisions);
        let photo = (column < self.counts[0] && row < self.counts[1])
            .then(|| self.positions[(row * self.counts[0] + column) as usize])??;
        Some(
            [0, 1].map(|axis| {
                f64::from(photo[axis]) + f64::from(image[axis] % self.divisions) * f64::from(self.image[axis])
            }),
        )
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
        Raster::assembled(width, height, self)
    }

    fn piece_len(&self, axis: usize) -> f64 {
        let image = [self.grid.tile_width, self.grid.tile_height][axis];
        f64::from(image) / f64::from((self.scale / self.layout.divisions).max(1))
    }

    /// Returns the pieces along an axis that may touch these pixels, the last first.
    fn spans(&self, axis: usize, pixels: &Range<u32>) -> Vec<Span> {
        let (layout, scale) = (&*self.layout, f64::from(self.scale));
        let photos = layout.near(axis, (f64::from(pixels.start) - 2.0) * scale..(f64::from(pixels.end) + 1.0) * scale);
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

impl Assembly for PhotoLevel {
    fn compression(&self) -> Compression {
        self.images.compression()
    }

    fn paint(&self, source: &dyn ReadAt, across: &Range<u32>, down: &Range<u32>) -> Result<Rgb> {
        let (left, top) = (across.start, down.start);
        let mut canvas = Canvas::empty([across.len(), down.len()]);
        let (columns, rows) = (self.spans(0, across), self.spans(1, down));
        let size = [0, 1].map(|axis| self.piece_len(axis).ceil() as u32);
        let image_pixels = u64::from(self.grid.tile_width) * u64::from(self.grid.tile_height);
        let mut budget = DecodingBudget::new();
        budget.spend(columns.len() as u64 * rows.len() as u64)?;
        // Images of several pieces are decoded once.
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
            let image = (across.image, down.image);
            budget.spend(canvas.overlap(at, size))?;
            canvas.add_behind(at, size, |part| {
                if self.scale <= self.layout.divisions {
                    budget.spend(image_pixels)?;
                    return Ok(self.images.decode_part(&self.grid, source, image, part)?.map(Canvas::opaque));
                }
                if let Entry::Vacant(entry) = decoded.entry(image) {
                    budget.spend(image_pixels)?;
                    entry.insert(self.images.decode(&self.grid, source, image.0, image.1)?);
                }
                Ok(decoded[&image].as_ref().map(|image| cut(image, [across.from, down.from], part)))
            })?;
        }
        Ok(canvas.on_background(self.images.background))
    }
}

/// Returns part of a piece whose corner in `image` may lie between pixels.
fn cut(image: &Rgb, corner: [f64; 2], part: TilePart) -> Canvas {
    let around = image.crop(corner[0] as u32 + part.x, corner[1] as u32 + part.y, part.width + 1, part.height + 1);
    Canvas::opaque(around).cut(corner.map(f64::fract), [part.width as usize, part.height as usize])
}
