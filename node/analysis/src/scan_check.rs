//! A quick check of a new scan, on its calibration and a sample of its tiles. Only the table of tiles is read whole.

use crate::{
    calibration::{Background, Calibration, CalibrationMemo, Surface, holes, scales},
    damage::{Area, is_of_the_file},
    focus,
    pixel_size::SizeSource,
    scaled_slide::ScaledSlide,
    slide_size::size,
};
use microtome_slide::{Rgb, Slide, SlideError};

/// A slide is not checked if its overview needs a level with more pixels.
const OVERVIEW_LEVEL_MAX: u64 = 200_000_000;
/// About 300 tiles of 256 pixels.
const SAMPLED_PIXELS: f64 = 20e6;
const BLURRED_SHARE_MIN: f64 = 0.1;
/// Tissue that touches the edge for a shorter way is a crumb.
const CUT_UM_MIN: f64 = 300.0;
/// What reaches less far inwards is the edge of the glass, or the fringe of a stroke.
const CUT_DEPTH_UM: f64 = 80.0;
/// Less is a few crumbs, unless the picture is tiny.
const TISSUE_MM2_MIN: f64 = 0.02;
const TISSUE_SHARE_MIN: f64 = 0.01;
/// A shorter mark may be a fold, or a vessel full of blood.
const PEN_MARK_UM_MIN: f64 = 200.0;

/// The jump in brightness at a stripe's edge. A larger one is the edge of something on the glass.
const STRIPE_STEP: std::ops::Range<i16> = 5..60;
const STRIPE_EDGES_MIN: usize = 3;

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
    /// Around each stroke of a pen.
    pub pen_marks: Vec<Area>,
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
pub fn check_scan(slide: &Slide, memo: &CalibrationMemo) -> Result<Option<ScanCheck>, SlideError> {
    if !has_overview(slide) {
        return Ok(None);
    }
    let calibration = memo.calibration(slide)?;
    let unreadable = calibration.unreadable.iter().map(|damage| damage.area).collect();
    let mut check = ScanCheck { unreadable, ..ScanCheck::default() };
    let is_brightfield = calibration.overview.background != Background::Dark;
    check.sample_tiles(slide, &calibration, is_brightfield)?;
    check.holes.clone_from(&calibration.holes);
    if is_brightfield {
        check.lacks_tissue = check.unreadable.is_empty()
            && calibration.mm2(Surface::Tissue) < TISSUE_MM2_MIN
            && calibration.area_of(Surface::Tissue) < TISSUE_SHARE_MIN * calibration.area;
        let squares = &calibration.overview.squares;
        for mark in calibration.surfaces.map(|surface| surface == Surface::Ink).patches() {
            if mark.sides[0].max(mark.sides[1]) >= squares.across(PEN_MARK_UM_MIN) {
                check.pen_marks.push(squares.bounds(&mark));
            }
        }
        for axis in [0, 1] {
            check.cut_off.extend(cut_edges(&calibration, slide, axis));
            check.stripes.extend(stripe_edges(&calibration, axis));
        }
    }
    Ok(Some(check))
}

/// Returns the areas at the tissue for which the file has no tiles. What cannot be told from glass counts as tissue.
///
/// # Errors
/// Fails if the storage does.
pub fn holes_at_tissue(slide: &Slide, memo: &CalibrationMemo) -> Result<Vec<Area>, SlideError> {
    let all = holes::near_tissue(slide, None)?;
    if all.is_empty() || !has_overview(slide) {
        return Ok(all);
    }
    Ok(memo.calibration(slide)?.holes)
}

/// Whether the slide has a level that is small enough to be calibrated in a moment.
pub fn has_overview(slide: &Slide) -> bool {
    let (width, height) = size(slide);
    if width.max(height) > 1 << 20 {
        return false;
    }
    let level = &slide.levels()[scales::of_overview(slide).level(slide)];
    level.width.saturating_mul(level.height) <= OVERVIEW_LEVEL_MAX
}

impl ScanCheck {
    fn tile(&mut self, slide: &Slide, view: &ScaledSlide, column: u32, row: u32) -> Result<Option<Rgb>, SlideError> {
        match view.tile(slide, column, row) {
            Ok(tile) => return Ok(Some(tile)),
            Err(error) if !is_of_the_file(&error) => return Err(error),
            Err(_) => self.unreadable.push(area_of(view, column, row, 1)),
        }
        Ok(None)
    }

    fn sample_tiles(
        &mut self,
        slide: &Slide,
        calibration: &Calibration,
        is_brightfield: bool,
    ) -> Result<(), SlideError> {
        let view = focus::view(slide);
        let centre = |tile: [u32; 2]| view.centre(tile.map(|at| at * view.tile + view.tile / 2));
        let on_grid = |step: usize| {
            let tiles = (0..view.rows)
                .step_by(step)
                .flat_map(move |row| (0..view.columns).step_by(step).map(move |column| (column, row)));
            tiles.filter(|(column, row)| !is_brightfield || calibration.mask.at(centre([*column, *row])).is_tissue())
        };
        let wanted = SAMPLED_PIXELS / f64::from(view.tile).powi(2) / (view.scale[0] / 2.0).max(1.0).powi(2);
        let step = (on_grid(1).count() as f64 / wanted).sqrt().ceil().max(1.0);
        // Without a scale, a sharp scan at 40× cannot be told from a blurred one at 20×.
        let measures = is_brightfield && calibration.pixel_size.source != SizeSource::Assumed;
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
    let margin = (tiles as u32 - 1) * view.tile / 2;
    let start = [column, row].map(|at| (at * view.tile).saturating_sub(margin));
    let [x, y] = [0, 1].map(|axis| view.on_slide(axis, start[axis]));
    let [right, bottom] = [0, 1].map(|axis| view.on_slide(axis, start[axis] + tiles as u32 * view.tile));
    [x, y, right - x, bottom - y]
}

// The functions below take an `axis`, 0 for x and 1 for y. A line is a position on that axis, and runs along the other.

fn index(calibration: &Calibration, axis: usize, line: usize, along: usize) -> usize {
    let (x, y) = if axis == 0 { (line, along) } else { (along, line) };
    y.min(calibration.surfaces.sides()[1] - 1) * calibration.surfaces.sides()[0]
        + x.min(calibration.surfaces.sides()[0] - 1)
}

fn band(calibration: &Calibration, axis: usize, line: usize, from: usize, len: usize) -> Area {
    let start = line.saturating_sub(4);
    calibration.overview.squares.area(if axis == 0 { [start, from, 8, len] } else { [from, start, len, 8] })
}

fn cut_edges(calibration: &Calibration, slide: &Slide, axis: usize) -> Vec<Area> {
    let bound = |names: [&str; 2]| {
        Some(
            (slide
                .properties()
                .get(&format!("openslide.bounds-{}", names[axis]))?
                .parse::<u32>()
                .ok()
                .map(f64::from)?
                / calibration.overview.squares.scale[axis]) as usize,
        )
    };
    let (start, len) =
        (bound(["x", "y"]).unwrap_or(0), bound(["width", "height"]).unwrap_or(calibration.surfaces.sides()[axis]));
    let mut areas = Vec::new();
    // The outermost pixels are mixed with what lies beyond.
    let last = (start + len).saturating_sub(2);
    let depth = calibration.overview.squares.across(CUT_DEPTH_UM);
    let is_tissue = |line, along| calibration.surfaces.values[index(calibration, axis, line, along)] == Surface::Tissue;
    for (line, inner) in [(start + 1, start + 1 + depth), (last, last.saturating_sub(depth))] {
        let touching: Vec<_> = (0..calibration.surfaces.sides()[1 - axis])
            .filter(|along| is_tissue(line, *along) && is_tissue(inner, *along))
            .collect();
        let runs = touching
            .chunk_by(|a, b| b - a <= 8)
            .filter(|run| run.len() as f64 * calibration.overview.squares.um >= CUT_UM_MIN);
        areas.extend(runs.map(|run| band(calibration, axis, line, run[0], run[run.len() - 1] - run[0] + 1)));
    }
    areas
}

fn stripe_edges(calibration: &Calibration, axis: usize) -> Vec<Area> {
    let len = calibration.surfaces.sides()[1 - axis];
    let at = |line, along| {
        calibration.overview.squares.colours.values[index(calibration, axis, line, along)]
            .map(i16::from)
            .iter()
            .sum::<i16>()
            / 3
    };
    let jumps = |line: &usize| {
        let mut steps: Vec<_> = (0..len).map(|along| at(line + 1, along) - at(line - 1, along)).collect();
        // Tissue has edges too, but not in one direction along two thirds of a line.
        let [low, high] = [len / 3, len * 2 / 3].map(|rank| *steps.select_nth_unstable(rank).1);
        STRIPE_STEP.contains(&low.max(-high))
    };
    let lines: Vec<_> = (1..calibration.surfaces.sides()[axis]).filter(jumps).collect();
    let edges: Vec<_> = lines.chunk_by(|a, b| b - a <= 4).map(|run| band(calibration, axis, run[0], 0, len)).collect();
    if edges.len() >= STRIPE_EDGES_MIN { edges } else { Vec::new() }
}
