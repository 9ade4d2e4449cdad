//! A grid over the slide with counters per cell. Counts from blocks are summed, so cells may span blocks and the order
//! does not matter.

use crate::{
    colour_sample::spread,
    error::AnalysisError,
    pixel_size::PixelSize,
    scaled_slide::ScaledSlide,
    slide_size::size,
    varint::{VarintReader, damaged, put},
};
use microtome_slide::Slide;
use std::ops::Range;

/// Approximate cell width in µm, which is a few nuclei.
const CELL_UM: f64 = 32.0;
/// The most cells along a side and in all, which cover any usual slide. Larger ones get larger cells.
const SIDE_MAX: u64 = 4096;
const CELLS_MAX: u64 = 2_600_000;
/// Side, in cells, of the square that one table row covers: about a quarter of a millimetre.
pub(crate) const REGION_CELLS: u32 = 8;
/// Largest count accepted from a block, so that sums cannot overflow.
const COUNT_MAX: u64 = 1 << 44;

/// Cells start at the slide's top left corner. The last ones may extend beyond its edges.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct CellGrid {
    /// Side of a cell in pixels of level 0: a power of two.
    pub(crate) side: u64,
    pub(crate) columns: u32,
    pub(crate) rows: u32,
}

impl CellGrid {
    /// Creates the grid that all analyses share, so that their table rows cover the same regions.
    pub(crate) fn new(slide: &Slide) -> Self {
        let (width, height) = size(slide);
        let mut side = 1;
        let mut um = PixelSize::of(slide).mean() * std::f64::consts::SQRT_2;
        let are_too_many = |side: u64| {
            width.max(height).div_ceil(side) > SIDE_MAX || width.div_ceil(side) * height.div_ceil(side) > CELLS_MAX
        };
        while um < CELL_UM || are_too_many(side) {
            side *= 2;
            um *= 2.0;
        }
        Self { side, columns: width.div_ceil(side) as u32, rows: height.div_ceil(side) as u32 }
    }

    fn len(&self) -> usize {
        self.columns as usize * self.rows as usize
    }
}

/// `N` counts for each cell of a rectangle of the grid.
#[derive(Debug, Clone)]
pub(crate) struct CellCounts<const N: usize> {
    grid: CellGrid,
    columns: Range<u32>,
    rows: Range<u32>,
    cells: Vec<[u64; N]>,
}

impl<const N: usize> CellCounts<N> {
    /// Creates zeroed counts for the cells that overlap a level-0 rectangle.
    pub(crate) fn over(grid: CellGrid, x: Range<u64>, y: Range<u64>) -> Self {
        let cells = |pixels: Range<u64>, limit: u32| {
            let cell = |at: u64| u32::try_from(at).unwrap_or(u32::MAX).min(limit);
            cell(pixels.start / grid.side)..cell(pixels.end.div_ceil(grid.side))
        };
        let (columns, rows) = (cells(x, grid.columns), cells(y, grid.rows));
        let cells = vec![[0; N]; columns.len() * rows.len()];
        Self { grid, columns, rows, cells }
    }

    /// Creates zeroed counts for the whole grid.
    pub(crate) fn whole(grid: CellGrid) -> Self {
        Self { grid, columns: 0..grid.columns, rows: 0..grid.rows, cells: vec![[0; N]; grid.len()] }
    }

    /// Returns the counts of the cell that contains a level-0 pixel. The pixel must be inside the rectangle.
    pub(crate) fn at(&mut self, x: u64, y: u64) -> &mut [u64; N] {
        let (column, row) = (x / self.grid.side, y / self.grid.side);
        let (left, top) = (u64::from(self.columns.start), u64::from(self.rows.start));
        &mut self.cells[(row - top) as usize * self.columns.len() + (column - left) as usize]
    }

    /// The same for a pixel of a view.
    pub(crate) fn at_pixel(&mut self, view: &ScaledSlide, x: u32, y: u32) -> &mut [u64; N] {
        self.at(view.on_slide(0, x), view.on_slide(1, y))
    }

    pub(crate) fn cell(&self, column: u32, row: u32) -> &[u64; N] {
        &self.cells[(row - self.rows.start) as usize * self.columns.len() + (column - self.columns.start) as usize]
    }

    /// All cells in row-major order.
    pub(crate) fn cells(&self) -> &[[u64; N]] {
        &self.cells
    }

    /// Smooths the counts with a triangular kernel, because a single cell has few nuclei.
    pub(crate) fn smoothed(&self) -> Vec<[f64; N]> {
        const WEIGHTS: [f64; 5] = [1.0, 2.0, 3.0, 2.0, 1.0];
        let (columns, rows) = (self.columns.len(), self.rows.len());
        let pass = |from: &[[f64; N]], along: usize, across: usize, step: usize, stride: usize| {
            let mut to = vec![[0.0; N]; from.len()];
            for (line, at) in (0..across).flat_map(|line| (0..along).map(move |at| (line, at))) {
                for (weight, near) in WEIGHTS.iter().zip(at..).filter(|(_, near)| (2..along + 2).contains(near)) {
                    let near = from[line * stride + (near - 2) * step];
                    let into = &mut to[line * stride + at * step];
                    into.iter_mut().zip(near).for_each(|(sum, count)| *sum += weight * count / 9.0);
                }
            }
            to
        };
        let single: Vec<_> = self.cells.iter().map(|cell| cell.map(|count| count as f64)).collect();
        pass(&pass(&single, columns, rows, 1, columns), rows, columns, columns, 1)
    }

    /// The corners of a few cells in which this count is not zero, in pixels of level 0.
    pub(crate) fn typical_places(&self, count: usize) -> Vec<[u64; 2]> {
        let cells = self.rows.clone().flat_map(|row| self.columns.clone().map(move |column| [column, row]));
        spread(
            cells
                .filter(|&[column, row]| self.cell(column, row)[count] > 0)
                .map(|cell| cell.map(|at| u64::from(at) * self.grid.side)),
        )
    }

    /// Sums over all cells.
    pub(crate) fn sums(&self) -> [u64; N] {
        self.cells.iter().fold([0; N], sum)
    }

    /// Sums over the cells of a table row.
    pub(crate) fn region(&self, region: &TableRegion) -> [u64; N] {
        region.cells().fold([0; N], |sums, (column, row)| sum(sums, self.cell(column, row)))
    }

    /// Sums the serialised counts of all blocks.
    pub(crate) fn merged<'a>(grid: CellGrid, encoded: impl Iterator<Item = &'a [u8]>) -> Result<Self, AnalysisError> {
        let mut counts = Self::whole(grid);
        for encoded in encoded {
            counts.add(VarintReader(encoded))?;
        }
        Ok(counts)
    }

    /// Serialises the non-zero cells. The result is empty if there are none.
    pub(crate) fn to_bytes(&self) -> Vec<u8> {
        let mut bytes = Vec::new();
        let mut empty = 0;
        for cell in &self.cells {
            if *cell == [0; N] {
                empty += 1;
                continue;
            }
            if bytes.is_empty() {
                for number in [self.columns.start, self.columns.end, self.rows.start, self.rows.end] {
                    put(&mut bytes, number.into());
                }
            }
            put(&mut bytes, std::mem::take(&mut empty));
            cell.iter().for_each(|&count| put(&mut bytes, count));
        }
        bytes
    }

    /// Adds the output of [`to_bytes`](Self::to_bytes). `self` must cover the whole grid.
    fn add(&mut self, mut encoded: VarintReader<'_>) -> Result<(), AnalysisError> {
        if encoded.is_done() {
            return Ok(());
        }
        let mut range = |limit: u32| {
            let start = encoded.number_u32(limit)?;
            let end = encoded.number_u32(limit)?;
            if start < end { Ok(start..end) } else { Err(damaged()) }
        };
        let (columns, rows) = (range(self.grid.columns)?, range(self.grid.rows)?);
        let (width, limit) = (columns.len(), columns.len() * rows.len());
        let mut next = 0;
        while !encoded.is_done() {
            let at = next + encoded.number((limit - next) as u64)? as usize;
            if at >= limit {
                return Err(damaged());
            }
            let (column, row) = (columns.start as usize + at % width, rows.start as usize + at / width);
            for sum in &mut self.cells[row * self.grid.columns as usize + column] {
                *sum = sum.saturating_add(encoded.number(COUNT_MAX)?);
            }
            next = at + 1;
        }
        Ok(())
    }
}

fn sum<const N: usize>(sums: [u64; N], more: &[u64; N]) -> [u64; N] {
    std::array::from_fn(|index| sums[index].saturating_add(more[index]))
}

/// The region that one table row covers, in level-0 pixels.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct TableRegion {
    pub(crate) x: Range<u64>,
    pub(crate) y: Range<u64>,
    columns: Range<u32>,
    rows: Range<u32>,
}

impl TableRegion {
    /// Area of the region, in pixels of a view.
    pub(crate) fn pixels(&self, view: &ScaledSlide) -> f64 {
        view.pixels_in((self.x.end - self.x.start) * (self.y.end - self.y.start))
    }

    /// Columns and rows of its cells.
    pub(crate) fn cells(&self) -> impl Iterator<Item = (u32, u32)> {
        self.rows.clone().flat_map(|row| self.columns.clone().map(move |column| (column, row)))
    }
}

/// Returns the regions of a slide's table rows, in row-major order.
pub(crate) fn table_regions(slide: &Slide) -> impl Iterator<Item = TableRegion> {
    let grid = CellGrid::new(slide);
    let (width, height) = size(slide);
    let cut = |cells: u32| {
        (0..cells.div_ceil(REGION_CELLS)).map(move |i| i * REGION_CELLS..((i + 1) * REGION_CELLS).min(cells))
    };
    let pixels = move |cells: &Range<u32>, side: u64| {
        u64::from(cells.start) * grid.side..(u64::from(cells.end) * grid.side).min(side)
    };
    cut(grid.rows).flat_map(move |rows| {
        cut(grid.columns).map(move |columns| TableRegion {
            x: pixels(&columns, width),
            y: pixels(&rows, height),
            columns,
            rows: rows.clone(),
        })
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    const GRID: CellGrid = CellGrid { side: 64, columns: 20, rows: 10 };

    #[test]
    fn counts_add_up_in_cells_that_span_blocks() {
        let mut left = CellCounts::<2>::over(GRID, 0..100, 0..300);
        let mut right = CellCounts::<2>::over(GRID, 100..1280, 0..300);
        left.at(99, 250)[0] += 3;
        right.at(100, 250)[0] += 4;
        right.at(1279, 299)[1] += 5;
        let encoded = [left.to_bytes(), CellCounts::<2>::over(GRID, 0..9, 0..9).to_bytes(), right.to_bytes()];
        assert!(encoded[0].len() < 10 && encoded[1].is_empty());
        let all = CellCounts::<2>::merged(GRID, encoded.iter().map(Vec::as_slice)).unwrap();
        assert_eq!((*all.cell(1, 3), *all.cell(19, 4), all.sums()), ([7, 0], [0, 5], [7, 5]));
    }

    #[test]
    fn malformed_counts_are_rejected() {
        let is_rejected = |bytes: &[u8]| CellCounts::<1>::merged(GRID, [bytes].into_iter()).is_err();
        assert!(!is_rejected(&[0, 2, 0, 1, 1, 9]));
        for bytes in [
            &[0][..],
            &[2, 2, 0, 1, 0, 9],
            &[0, 21, 0, 1, 0, 9],
            &[0, 2, 0, 11, 0, 9],
            &[0, 2, 0, 1, 2, 9],
            &[0, 2, 0, 1, 1, 9, 0, 9],
            &[0, 2, 0, 1, 1],
            &[0, 2, 0, 1, 0, 255, 255, 255, 255, 255, 255, 255, 255, 255, 1],
        ] {
            assert!(is_rejected(bytes), "{bytes:?}");
        }
    }
}
