//! A quick check of a new scan, on its overview and a sample of its tiles. Only the table of tiles is read whole.

use crate::{
    focus,
    partial_result::size,
    scaled_slide::{ScaledSlide, pixel_um},
    tissue,
};
use microtome_slide::{Rgb, Slide, SlideError};
use std::io;

const OVERVIEW_SIDE: f64 = 1024.0;
/// A slide whose smallest level has more pixels is not checked.
const SMALLEST_LEVEL_MAX: u64 = 200_000_000;
/// About 300 tiles of 256 pixels.
const SAMPLED_PIXELS: f64 = 20e6;
const BLURRED_SHARE_MIN: f64 = 0.1;
/// Tissue that touches the edge for a shorter way is a crumb.
const CUT_UM_MIN: f64 = 300.0;
const TISSUE_SHARE_MIN: f64 = 0.0005;
/// Pale tissue is hardly coloured, but this much darker than glass.
const DARKER_THAN_GLASS: u8 = 25;
/// Darker pixels were not scanned, or are the background of fluorescence.
const BLACK_MAX: u8 = 40;
/// The jump in brightness at a stripe's edge. A larger one is the edge of something on the glass.
const STRIPE_STEP: std::ops::Range<i16> = 5..60;
const STRIPE_EDGES_MIN: usize = 3;
const HOLES_MAX: usize = 10_000;

/// x, y, width and height in pixels of level 0.
type Area = [u64; 4];

/// The defects of a scan, with their areas.
#[derive(Debug, Default)]
pub struct ScanCheck {
    /// Whether it shows only glass.
    pub lacks_tissue: bool,
    /// Of the sampled tissue, 0 to 1.
    pub blurred_share: f64,
    /// Empty unless the share matters.
    pub blurred: Vec<Area>,
    /// Where tissue meets the edge.
    pub cut_off: Vec<Area>,
    /// The edges of stripes.
    pub stripes: Vec<Area>,
    /// Among the tiles that were read.
    pub unreadable: Vec<Area>,
    /// Tiles at or in the tissue that the file lacks.
    pub holes: Vec<Area>,
}

/// Returns `None` for a large slide without small levels. Fluorescence is only checked for unreadable tiles.
///
/// # Errors
/// Fails if the storage does, which says nothing about the scan.
pub fn check_scan(slide: &Slide) -> Result<Option<ScanCheck>, SlideError> {
    if !has_overview(slide) {
        return Ok(None);
    }
    let mut check = ScanCheck::default();
    let overview = Overview::read(slide, &mut check)?;
    let is_brightfield = slide.channels().is_empty() && overview.glass > 3 * BLACK_MAX;
    check.sample_tiles(slide, &overview, is_brightfield)?;
    check.holes = holes_at_tissue(slide)?;
    if is_brightfield {
        check.lacks_tissue = check.unreadable.is_empty()
            && (overview.tissue.iter().filter(|is| **is).count() as f64)
                < TISSUE_SHARE_MIN * overview.tissue.len() as f64;
        for axis in [0, 1] {
            check.cut_off.extend(overview.cut_edges(slide, axis));
            check.stripes.extend(overview.stripe_edges(axis));
        }
    }
    Ok(Some(check))
}

/// Returns the areas at the tissue for which the file has no tiles. What cannot be told from glass counts as tissue.
///
/// # Errors
/// Fails if the storage does.
pub fn holes_at_tissue(slide: &Slide) -> Result<Vec<Area>, SlideError> {
    let mut holes = slide.holes(HOLES_MAX)?;
    let (width, height) = size(slide);
    let unsearched = holes.get(HOLES_MAX - 1).map(|&[_, top, ..]| [0, top, width, height.saturating_sub(top)]);
    if !holes.is_empty() && has_overview(slide) {
        let overview = Overview::read(slide, &mut ScanCheck::default())?;
        holes.retain(|hole| overview.has_tissue_at(*hole));
    }
    holes.extend(unsearched);
    Ok(holes)
}

fn has_overview(slide: &Slide) -> bool {
    let (width, height) = size(slide);
    width.max(height) <= 1 << 20
        && slide.levels().last().is_some_and(|level| level.width.saturating_mul(level.height) <= SMALLEST_LEVEL_MAX)
}

impl ScanCheck {
    fn tile(&mut self, slide: &Slide, view: &ScaledSlide, column: u32, row: u32) -> Result<Option<Rgb>, SlideError> {
        match view.tile(slide, column, row) {
            Ok(tile) => return Ok(Some(tile)),
            Err(SlideError::Io(error)) if error.kind() != io::ErrorKind::UnexpectedEof => return Err(error.into()),
            Err(_) => self.unreadable.push(area_of(view, column, row, 1)),
        }
        Ok(None)
    }

    fn sample_tiles(&mut self, slide: &Slide, overview: &Overview, is_brightfield: bool) -> Result<(), SlideError> {
        let view = ScaledSlide::new(slide, focus::PIXEL_UM);
        let centre = |at: u32| {
            ((f64::from(at) + 0.5) * f64::from(view.tile) * view.scale as f64 / overview.scale as f64) as usize
        };
        let on_grid = |step: usize| {
            let tiles = (0..view.rows)
                .step_by(step)
                .flat_map(move |row| (0..view.columns).step_by(step).map(move |column| (column, row)));
            tiles.filter(|(column, row)| {
                !is_brightfield || overview.tissue[overview.index(0, centre(*column), centre(*row))]
            })
        };
        let wanted = SAMPLED_PIXELS / f64::from(view.tile).powi(2) / (view.scale as f64 / 2.0).max(1.0).powi(2);
        let step = (on_grid(1).count() as f64 / wanted).sqrt().ceil().max(1.0);
        // Without a scale, a sharp scan at 40× cannot be told from a blurred one at 20×.
        let measures = is_brightfield && (slide.mpp().is_some() || slide.objective_power().is_some());
        let mut measured = 0_u32;
        for (column, row) in on_grid(step as usize).take(2 * wanted.ceil() as usize) {
            if let Some(is_blurred) =
                self.tile(slide, &view, column, row)?.filter(|_| measures).and_then(|tile| focus::is_blurred(&tile))
            {
                measured += 1;
                self.blurred.extend(is_blurred.then(|| area_of(&view, column, row, step as u64)));
            }
        }
        self.blurred_share = self.blurred.len() as f64 / f64::from(measured.max(1));
        if self.blurred_share < BLURRED_SHARE_MIN {
            self.blurred.clear();
        }
        Ok(())
    }
}

/// The square of `tiles` tiles around one.
fn area_of(view: &ScaledSlide, column: u32, row: u32, tiles: u64) -> Area {
    let side = u64::from(view.tile) * view.scale;
    let [x, y] = [column, row].map(|at| (u64::from(at) * side).saturating_sub((tiles - 1) * side / 2));
    [x, y, side * tiles, side * tiles]
}

/// Its methods take an `axis`, 0 for x and 1 for y. A line is a position on that axis, and runs along the other.
struct Overview {
    sides: [usize; 2],
    scale: u64,
    brightness: Vec<u8>,
    glass: u8,
    tissue: Vec<bool>,
}

impl Overview {
    fn read(slide: &Slide, check: &mut ScanCheck) -> Result<Self, SlideError> {
        let view = ScaledSlide::new(slide, pixel_um(slide) * size(slide).0.max(size(slide).1) as f64 / OVERVIEW_SIDE);
        let sides = [view.width as usize, view.height as usize];
        let mut pixels = vec![[0; 3]; sides[0] * sides[1]];
        for (column, row) in (0..view.rows).flat_map(|row| (0..view.columns).map(move |column| (column, row))) {
            let Some(tile) = check.tile(slide, &view, column, row)? else { continue };
            let lines = pixels.chunks_mut(sides[0]).skip((row * view.tile) as usize);
            for (line, from) in lines.zip(tile.data.as_chunks().0.chunks(tile.width as usize)) {
                line[(column * view.tile) as usize..][..from.len()].copy_from_slice(from);
            }
        }
        let brightness: Vec<_> =
            pixels.iter().map(|pixel| (pixel.iter().map(|value| u16::from(*value)).sum::<u16>() / 3) as u8).collect();
        let glass = *brightness.clone().select_nth_unstable(pixels.len() * 9 / 10).1;
        let mut histogram = [0; 256];
        for pixel in &pixels {
            histogram[usize::from(tissue::saturation(*pixel))] += 1;
        }
        let threshold = tissue::threshold(&histogram);
        let is_tissue = |(pixel, brightness): (&[u8; 3], &u8)| {
            let is_dark = glass.saturating_sub(*brightness) > DARKER_THAN_GLASS;
            // Grey things are dust, or the edge of the coverslip.
            *brightness > BLACK_MAX && tissue::saturation(*pixel) > if is_dark { threshold / 3 } else { threshold }
        };
        Ok(Self {
            sides,
            scale: view.scale,
            tissue: pixels.iter().zip(&brightness).map(is_tissue).collect(),
            brightness,
            glass,
        })
    }

    fn index(&self, axis: usize, line: usize, along: usize) -> usize {
        let (x, y) = if axis == 0 { (line, along) } else { (along, line) };
        y.min(self.sides[1] - 1) * self.sides[0] + x.min(self.sides[0] - 1)
    }

    /// In the area, or right beside it.
    fn has_tissue_at(&self, [x, y, width, height]: Area) -> bool {
        let around = |start: u64, len: u64| {
            ((start / self.scale) as usize).saturating_sub(1)..=((start + len) / self.scale) as usize + 1
        };
        around(x, width).any(|column| around(y, height).any(|row| self.tissue[self.index(0, column, row)]))
    }

    fn band(&self, axis: usize, line: usize, from: usize, len: usize) -> Area {
        let start = line.saturating_sub(4);
        (if axis == 0 { [start, from, 8, len] } else { [from, start, len, 8] }).map(|pixels| pixels as u64 * self.scale)
    }

    fn cut_edges(&self, slide: &Slide, axis: usize) -> Vec<Area> {
        let bound = |names: [&str; 2]| {
            Some(
                (slide.properties().get(&format!("openslide.bounds-{}", names[axis]))?.parse::<u64>().ok()?
                    / self.scale) as usize,
            )
        };
        let (start, len) = (bound(["x", "y"]).unwrap_or(0), bound(["width", "height"]).unwrap_or(self.sides[axis]));
        let mut areas = Vec::new();
        // The outermost pixels are mixed with what lies beyond.
        for line in [start + 1, (start + len).saturating_sub(2)] {
            let touching: Vec<_> =
                (0..self.sides[1 - axis]).filter(|along| self.tissue[self.index(axis, line, *along)]).collect();
            let runs = touching
                .chunk_by(|a, b| b - a <= 8)
                .filter(|run| run.len() as f64 * self.scale as f64 * pixel_um(slide) >= CUT_UM_MIN);
            areas.extend(runs.map(|run| self.band(axis, line, run[0], run[run.len() - 1] - run[0] + 1)));
        }
        areas
    }

    fn stripe_edges(&self, axis: usize) -> Vec<Area> {
        let (len, at) = (self.sides[1 - axis], |line, along| i16::from(self.brightness[self.index(axis, line, along)]));
        let jumps = |line: &usize| {
            let mut steps: Vec<_> = (0..len).map(|along| at(line + 1, along) - at(line - 1, along)).collect();
            // Tissue has edges too, but not in one direction along two thirds of a line.
            let [low, high] = [len / 3, len * 2 / 3].map(|rank| *steps.select_nth_unstable(rank).1);
            STRIPE_STEP.contains(&low.max(-high))
        };
        let lines: Vec<_> = (1..self.sides[axis]).filter(jumps).collect();
        let edges: Vec<_> = lines.chunk_by(|a, b| b - a <= 4).map(|run| self.band(axis, run[0], 0, len)).collect();
        if edges.len() >= STRIPE_EDGES_MIN { edges } else { Vec::new() }
    }
}
