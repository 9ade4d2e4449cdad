//! The surface of each cell of a slide. It is kept in blocks, and bare glass has none.

use super::{reading::Damage, surfaces::Surface};
use crate::{damage::Area, drawn_region::Region, grid::Grid, scaled_slide::ScaledSlide, slide_size::size};
use microtome_slide::Slide;
use std::sync::Arc;

/// The side of a block.
pub(super) const BLOCK_CELLS: u32 = 1024;
/// In a region up to this many cells across, whole cells along its border would distort its areas.
const SMALL_REGION_CELLS: f64 = 256.0;
/// Such a region is measured at this many points across.
const SMALL_REGION_POINTS: u32 = 512;

/// The part of a block that is not surely glass.
#[derive(Debug)]
pub(super) struct Block {
    /// Its first column and row on the slide.
    pub(super) start: [usize; 2],
    pub(super) surfaces: Grid<Surface>,
    pub(super) damage: Vec<Damage>,
}

/// All points and areas are in pixels of level 0.
#[derive(Debug)]
pub(crate) struct Mask {
    /// The side of a cell. The last column and row also take what is left of the slide.
    pub(crate) scale: f64,
    /// The number of columns and rows.
    pub(crate) sides: [usize; 2],
    /// The level that was read.
    pub(crate) level: usize,
    slide_sides: [f64; 2],
    /// Row by row.
    blocks: Vec<Option<Arc<Block>>>,
}

impl Mask {
    pub(super) fn new(slide: &Slide, view: &ScaledSlide, blocks: Vec<Option<Arc<Block>>>) -> Self {
        Self {
            scale: view.scale[0],
            sides: [view.width as usize, view.height as usize],
            level: view.level(slide),
            slide_sides: <[u64; 2]>::from(size(slide)).map(|side| side as f64),
            blocks,
        }
    }

    pub(super) fn damage(&self) -> impl Iterator<Item = &Damage> {
        self.blocks.iter().flatten().flat_map(|block| &block.damage)
    }

    pub(crate) fn at(&self, point: [f64; 2]) -> Surface {
        self.in_cell(self.cell_at(point))
    }

    fn cell_at(&self, point: [f64; 2]) -> [usize; 2] {
        [0, 1].map(|axis| ((point[axis] / self.scale) as usize).min(self.sides[axis] - 1))
    }

    fn block_at(&self, [column, row]: [usize; 2]) -> Option<&Block> {
        self.blocks[row * self.sides[0].div_ceil(BLOCK_CELLS as usize) + column].as_deref()
    }

    fn in_cell(&self, cell: [usize; 2]) -> Surface {
        let Some(block) = self.block_at(cell.map(|at| at / BLOCK_CELLS as usize)) else { return Surface::Glass };
        let [x, y] = [0, 1].map(|axis| cell[axis].wrapping_sub(block.start[axis]));
        if x >= block.surfaces.width || y >= BLOCK_CELLS as usize {
            return Surface::Glass;
        }
        block.surfaces.values.get(y * block.surfaces.width + x).copied().unwrap_or(Surface::Glass)
    }

    pub(crate) fn has_tissue_in(&self, [x, y, width, height]: Area) -> bool {
        let first = self.cell_at([x, y].map(|at| at as f64));
        let last = self.cell_at([x + width, y + height].map(|at| at as f64));
        let blocks = |axis: usize| first[axis] / BLOCK_CELLS as usize..=last[axis] / BLOCK_CELLS as usize;
        for row in blocks(1) {
            for block in blocks(0).filter_map(|column| self.block_at([column, row])) {
                let sides = block.surfaces.sides();
                let [columns, rows] = [0, 1].map(|axis| {
                    let in_block = |at: usize| at.saturating_sub(block.start[axis]).min(sides[axis]);
                    in_block(first[axis])..in_block(last[axis] + 1)
                });
                for y in rows {
                    let line = &block.surfaces.values[y * sides[0]..][columns.clone()];
                    if line.iter().any(|surface| surface.is_tissue()) {
                        return true;
                    }
                }
            }
        }
        false
    }

    /// Visits the cells of the wanted surfaces whose centres lie in the region.
    fn visit(
        &self,
        region: Option<&Region>,
        wants: impl Fn(Surface) -> bool,
        mut take: impl FnMut([usize; 2], Surface),
    ) {
        for block in self.blocks.iter().flatten() {
            for (y, line) in (block.start[1]..).zip(block.surfaces.values.chunks(block.surfaces.width)) {
                for (x, surface) in (block.start[0]..).zip(line) {
                    if wants(*surface) && region.is_none_or(|region| region.contains_point(self.centre([x, y]))) {
                        take([x, y], *surface);
                    }
                }
            }
        }
    }

    fn centre(&self, cell: [usize; 2]) -> [f64; 2] {
        cell.map(|at| (at as f64 + 0.5) * self.scale)
    }

    /// The area of each surface, by its number. Glass is not measured.
    pub(super) fn areas(&self, region: Option<&Region>) -> [f64; Surface::COUNT] {
        if let Some(areas) = region.and_then(|region| self.areas_in_small(region)) {
            return areas;
        }
        let side = |axis: usize, at: usize| {
            if at + 1 < self.sides[axis] { self.scale } else { self.slide_sides[axis] - at as f64 * self.scale }
        };
        let mut areas = [0.0; Surface::COUNT];
        self.visit(
            region,
            |surface| surface != Surface::Glass,
            |[x, y], surface| areas[surface as usize] += side(0, x) * side(1, y),
        );
        areas
    }

    /// Divides a small region's own area among the surfaces. Returns `None` for any other.
    fn areas_in_small(&self, region: &Region) -> Option<[f64; Surface::COUNT]> {
        let [min, max] = region.corners();
        if (0..2).any(|axis| max[axis] - min[axis] > SMALL_REGION_CELLS * self.scale) {
            return None;
        }
        let place = |axis: usize, step: u32| {
            min[axis] + (max[axis] - min[axis]) * (f64::from(step) + 0.5) / f64::from(SMALL_REGION_POINTS)
        };
        let mut counts = [0_u32; Surface::COUNT];
        for row in 0..SMALL_REGION_POINTS {
            let points = (0..SMALL_REGION_POINTS).map(|column| [place(0, column), place(1, row)]);
            for point in points.filter(|point| region.contains_point(*point)) {
                counts[self.at(point) as usize] += 1;
            }
        }
        let inside: u32 = counts.iter().sum();
        if inside == 0 {
            return None;
        }
        counts[Surface::Glass as usize] = 0;
        Some(counts.map(|count| f64::from(count) / f64::from(inside) * region.area()))
    }

    /// The share of some surfaces in each square of a grid that begins at the slide's corner.
    pub(crate) fn shares(
        &self,
        scale: [f64; 2],
        sides: [usize; 2],
        region: Option<&Region>,
        wants: impl Fn(Surface) -> bool + Copy,
    ) -> Grid<f32> {
        let [columns, rows] = [0, 1].map(|axis| {
            let line = |cell: usize| ((cell as f64 + 0.5) * self.scale / scale[axis]) as usize;
            (0..self.sides[axis]).map(line).collect::<Vec<_>>()
        });
        let mut shares = Grid { width: sides[0], values: vec![0.0; sides[0] * sides[1]] };
        self.visit(region, wants, |[x, y], _| {
            if columns[x] < sides[0] && rows[y] < sides[1] {
                shares.values[rows[y] * sides[0] + columns[x]] += 1.0;
            }
        });
        let widths = occurrences(&columns, sides[0]);
        let heights = occurrences(&rows, sides[1]);
        for (row, line) in shares.values.chunks_mut(sides[0]).enumerate() {
            for (column, share) in line.iter_mut().enumerate() {
                let cells = widths[column] * heights[row];
                if cells > 0.0 {
                    *share /= cells;
                } else {
                    // The square is smaller than a cell.
                    let centre = [(column as f64 + 0.5) * scale[0], (row as f64 + 0.5) * scale[1]];
                    let is_inside = region.is_none_or(|region| region.contains_point(centre));
                    *share = f32::from(is_inside && wants(self.at(centre)));
                }
            }
        }
        shares
    }
}

/// How often each number below `end` is in a list.
fn occurrences(numbers: &[usize], end: usize) -> Vec<f32> {
    let mut counts = vec![0.0; end];
    for number in numbers.iter().filter(|number| **number < end) {
        counts[*number] += 1.0;
    }
    counts
}
