//! Finds the square of a given area with the highest share of positive nuclei.

use crate::{
    counter_grid::{CellCounts, CellGrid},
    error::AnalysisError,
    nuclei::FoundNuclei,
    output::percent,
    pixel_size::PixelSize,
    request::Request,
};
use serde::Serialize;
use std::collections::BTreeSet;

/// So many of the best squares on the grid are tried at finer steps, so that it does not matter where the grid begins.
const CANDIDATES: usize = 32;
/// The places of a candidate along each axis. They reach half a cell of the grid to each side.
const SHIFTS: usize = 9;

/// Its top left corner and its side are in pixels of level 0. It may reach beyond the slide, as it may over glass.
#[derive(Debug, Serialize)]
pub(super) struct HotSpot {
    pub(super) x: f64,
    pub(super) y: f64,
    pub(super) side: f64,
    cells: u64,
    positive_percent: Option<f64>,
}

/// All nuclei, and the positive ones.
type Tally = [u64; 2];

struct Candidate {
    /// Where the square begins at each shift, for each axis.
    starts: [[f64; SHIFTS]; 2],
    /// By row and column.
    tallies: [[Tally; SHIFTS]; SHIFTS],
}

impl Candidate {
    fn around(corner: [f64; 2], cell_side: f64) -> Self {
        let shift = |nth: usize| cell_side * (nth as f64 / (SHIFTS - 1) as f64 - 0.5);
        let starts = corner.map(|at| std::array::from_fn(|nth| (at + shift(nth)).round()));
        Self { starts, tallies: Default::default() }
    }

    fn add(&mut self, [x, y]: [f64; 2], side: f64, is_positive: bool) {
        let [lefts, tops] = self.starts;
        if !(lefts[0]..lefts[SHIFTS - 1] + side).contains(&x) {
            return;
        }
        for (_, row) in tops.iter().zip(&mut self.tallies).filter(|(top, _)| (**top..**top + side).contains(&y)) {
            for (left, [all, positive]) in lefts.into_iter().zip(row) {
                if (left..left + side).contains(&x) {
                    *all += 1;
                    *positive += u64::from(is_positive);
                }
            }
        }
    }
}

pub(super) fn find(
    request: &Request<'_>,
    nuclei: &FoundNuclei,
    counts: &CellCounts<2>,
) -> Result<Option<HotSpot>, AnalysisError> {
    let parameters = request.parameters;
    let grid = CellGrid::new(request.slide);
    let cell_side = grid.side as f64;
    let side = (parameters.hot_spot_mm2.sqrt() * 1e3 / PixelSize::of(request.slide).mean()).round();
    let span = (side as u64 / grid.side).max(1) as usize;
    let mut candidates = Vec::new();
    for end in best_ends(counts, grid, span, parameters.hot_spot_cells) {
        let corner = end.map(|cell| (cell as f64 - span as f64 / 2.0) * cell_side - side / 2.0);
        candidates.push(Candidate::around(corner, cell_side));
    }
    nuclei.for_each(|nucleus| {
        let position = nucleus.position(nuclei.view.scale);
        let is_positive = parameters.intensity(nucleus) > 0;
        for candidate in &mut candidates {
            candidate.add(position, side, is_positive);
        }
        Ok(())
    })?;
    let mut best_rank = None;
    let mut best = None;
    for Candidate { starts: [lefts, tops], tallies } in candidates {
        for (y, row) in tops.into_iter().zip(tallies) {
            for (x, [cells, positive]) in lefts.into_iter().zip(row) {
                let own = rank([cells, positive], parameters.hot_spot_cells);
                if own > best_rank {
                    best_rank = own;
                    best = Some(HotSpot { x, y, side, cells, positive_percent: percent(positive, cells) });
                }
            }
        }
    }
    Ok(best)
}

/// Higher is better. Of squares with the same share, the one with more nuclei wins.
fn rank([all, positive]: Tally, nuclei_min: f64) -> Option<[u64; 2]> {
    if positive > 0 && all as f64 >= nuclei_min { Some([(positive << 24) / all, all]) } else { None }
}

/// The column and row after each of the best squares of `span` cells.
fn best_ends(counts: &CellCounts<2>, grid: CellGrid, span: usize, nuclei_min: f64) -> Vec<[usize; 2]> {
    let columns = grid.columns as usize;
    let rows = grid.rows as usize;
    // Sums of everything above and left of each corner.
    let mut sums = vec![vec![[0; 2]; columns + 1]; rows + 1];
    for (at, cell) in counts.cells().iter().enumerate() {
        let x = at % columns;
        let y = at / columns;
        sums[y + 1][x + 1] = [0, 1].map(|nth| cell[nth] + sums[y][x + 1][nth] + sums[y + 1][x][nth] - sums[y][x][nth]);
    }
    let mut best = BTreeSet::new();
    for y in 1..rows + span {
        let top = &sums[y.saturating_sub(span)];
        let bottom = &sums[y.min(rows)];
        for x in 1..columns + span {
            let left = x.saturating_sub(span);
            let right = x.min(columns);
            let tally = [0, 1].map(|nth| bottom[right][nth] + top[left][nth] - top[right][nth] - bottom[left][nth]);
            if let Some(rank) = rank(tally, nuclei_min) {
                best.insert((rank, [x, y]));
                if best.len() > CANDIDATES {
                    best.pop_first();
                }
            }
        }
    }
    best.into_iter().map(|(_, end)| end).collect()
}
