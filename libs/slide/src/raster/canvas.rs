//! Composes overlapping pieces that may lie between pixels, with OpenSlide's interpolation. Pairs are for x and y.

use crate::{
    Rgb,
    error::Result,
    grid::TilePart,
    subpixel::{SubpixelPoint, UNIT, interpolate_row, quantise, weighted_mean},
};
use std::{array, ops::Range};

/// The weights of [`Canvas::cut`] are in 128ths.
const ONE: u16 = 128;

/// A rectangle of pixels that may be partly covered.
pub(super) struct Canvas {
    size: [usize; 2],
    /// Red, green and blue, multiplied by the coverage.
    colors: Vec<u8>,
    /// From 0 to 255 for each pixel.
    coverage: Vec<u8>,
}

impl Canvas {
    pub(super) fn empty(size: [usize; 2]) -> Self {
        Self { size, colors: vec![0; 3 * size[0] * size[1]], coverage: vec![0; size[0] * size[1]] }
    }

    pub(super) fn opaque(image: Rgb) -> Self {
        let size = [image.width as usize, image.height as usize];
        Self { size, colors: image.data, coverage: vec![255; size[0] * size[1]] }
    }

    /// Uncovers the pixels for which `is_valid` is false.
    pub(super) fn mask(&mut self, is_valid: impl Fn(usize, usize) -> bool) {
        for (index, (color, coverage)) in self.colors.as_chunks_mut().0.iter_mut().zip(&mut self.coverage).enumerate() {
            if !is_valid(index % self.size[0], index / self.size[0]) {
                (*color, *coverage) = ([0; 3], 0);
            }
        }
    }

    /// Cuts `size` pixels from a position that may lie between pixels.
    pub(super) fn cut(self, from: [f64; 2], size: [usize; 2]) -> Self {
        let (first, weights) = (from.map(|at| at.floor() as isize), from.map(weight));
        if weights == [0; 2] {
            return self.crop(first, size);
        }
        let whole = self.crop(first, size.map(|side| side + 1));
        Self { size, colors: mix(&whole.colors, 3, size, weights), coverage: mix(&whole.coverage, 1, size, weights) }
    }

    /// Returns about how many pixels a piece of `size` at `at` touches.
    pub(super) fn overlap(&self, at: [f64; 2], size: [u32; 2]) -> u64 {
        let len = |axis: usize| (at[axis] + f64::from(size[axis])).min(self.size[axis] as f64) - at[axis].max(0.0);
        len(0).ceil() as u64 * len(1).ceil() as u64
    }

    /// Fills what is not covered yet with a piece of `size` pixels whose corner is at `at`. Calls `read` with the part
    /// of the piece that is needed, if any.
    pub(super) fn add_behind(
        &mut self,
        at: [f64; 2],
        size: [u32; 2],
        read: impl FnOnce(TilePart) -> Result<Option<Self>>,
    ) -> Result<()> {
        // Each pixel mixes the piece's pixel at `first + index` with the next one.
        let point = SubpixelPoint::at(at.map(|at| -at));
        let (first, next) =
            ([point.x, point.y].map(|at| at as isize), <[u32; 2]>::from(point.margin()).map(|len| len as isize));
        let touched = array::from_fn(|axis| {
            let clamp = |index: isize| index.clamp(0, self.size[axis] as isize) as usize;
            clamp(-first[axis] - next[axis])..clamp(size[axis] as isize - first[axis])
        });
        let Some(area) = self.uncovered(touched) else { return Ok(()) };
        let [across, down] = array::from_fn(|axis| {
            let clamp = |index: isize| (index + first[axis]).clamp(0, size[axis] as isize) as u32;
            clamp(area[axis].start as isize)..clamp(area[axis].end as isize + next[axis])
        });
        let (x, y) = (across.start, down.start);
        let part = TilePart { x, y, width: across.len() as u32, height: down.len() as u32, shrink: 0 };
        if let Some(piece) = read(part)? {
            let from = array::from_fn(|axis| area[axis].start as isize + first[axis] - [x, y][axis] as isize);
            let piece = piece.crop(from, array::from_fn(|axis| area[axis].len() + next[axis] as usize));
            self.fill(&area, piece, point);
        }
        Ok(())
    }

    pub(super) fn on_background(mut self, background: [u8; 3]) -> Rgb {
        let rows = self.colors.as_chunks_mut::<3>().0.chunks_mut(self.size[0].max(1));
        for (colors, coverage) in
            rows.zip(self.coverage.chunks(self.size[0].max(1))).filter(|(_, row)| !is_all(row, 255))
        {
            for (color, coverage) in colors.iter_mut().zip(coverage).filter(|(_, coverage)| **coverage < 255) {
                *color = array::from_fn(|index| color[index].saturating_add(scaled(background[index], 255 - coverage)));
            }
        }
        Rgb { width: self.size[0] as u32, height: self.size[1] as u32, data: self.colors }
    }

    /// Shrinks an area to its pixels that are not fully covered.
    fn uncovered(&self, [columns, rows]: [Range<usize>; 2]) -> Option<[Range<usize>; 2]> {
        let mut found: Option<[Range<usize>; 2]> = None;
        for y in rows.filter(|_| !columns.is_empty()) {
            let row = &self.coverage[y * self.size[0]..][columns.clone()];
            let start = columns.start + run_len(row, 255);
            if start < columns.end {
                let end = columns.start + row.iter().rposition(|coverage| *coverage < 255)? + 1;
                let [across, down] = found.unwrap_or([start..end, y..y]);
                found = Some([across.start.min(start)..across.end.max(end), down.start..y + 1]);
            }
        }
        found
    }

    /// `piece` has the size of `area`, plus the margin of `point`.
    fn fill(&mut self, [columns, rows]: &[Range<usize>; 2], piece: Self, point: SubpixelPoint) {
        let ([right, below], weights) = (<[u32; 2]>::from(point.margin()).map(|len| len as usize), point.weights());
        let is_whole = (right, below) == (0, 0);
        if is_whole && piece.size == self.size && is_all(&self.coverage, 0) {
            *self = piece;
            return;
        }
        for (nth, y) in rows.clone().enumerate() {
            let start = y * self.size[0] + columns.start;
            let colors = &mut self.colors[3 * start..][..3 * columns.len()];
            let coverage = &mut self.coverage[start..][..columns.len()];
            let lines = [nth, nth + below].map(|line| line * piece.size[0]);
            let mut x = 0;
            while x < coverage.len() {
                let free = x..x + run_len(&coverage[x..], 0);
                for (to, from, count) in [(&mut *colors, &piece.colors, 3), (&mut *coverage, &piece.coverage, 1)] {
                    let (to, from) =
                        (&mut to[count * free.start..count * free.end], lines.map(|line| &from[count * (line + x)..]));
                    match is_whole {
                        _ if free.is_empty() => {}
                        true => to.copy_from_slice(&from[0][..to.len()]),
                        false => interpolate_row(to, from, count * right, weights),
                    }
                }
                x = free.end;
                if let Some(covered @ ..=254) = coverage.get(x).copied() {
                    let four = [lines[0] + x, lines[0] + x + right, lines[1] + x, lines[1] + x + right];
                    let offered = weighted_mean(four.map(|at| piece.coverage[at]), weights);
                    let share =
                        if offered == 0.0 { 1.0 } else { ((1.0 - f32::from(covered) * UNIT) / offered).min(1.0) };
                    let add = |old: &mut u8, new: f32| *old = quantise((new * share + f32::from(*old) * UNIT).min(1.0));
                    add(&mut coverage[x], offered);
                    for (index, color) in colors[3 * x..][..3].iter_mut().enumerate() {
                        add(color, weighted_mean(four.map(|at| piece.colors[3 * at + index]), weights));
                    }
                }
                x += 1 + run_len(coverage.get(x + 1..).unwrap_or_default(), 255);
            }
        }
    }

    /// Beyond the edge nothing is covered.
    fn crop(self, first: [isize; 2], size: [usize; 2]) -> Self {
        if (first, size) == ([0; 2], self.size) {
            return self;
        }
        let [columns, rows] = array::from_fn(|axis| {
            let clamp = |index: isize| index.clamp(0, self.size[axis] as isize) as usize;
            clamp(first[axis])..clamp(first[axis] + size[axis] as isize)
        });
        let (mut cut, len) = (Self::empty(size), columns.len());
        for y in rows.filter(|_| len > 0) {
            let from = y * self.size[0] + columns.start;
            let to = y.wrapping_add_signed(-first[1]) * size[0] + columns.start.wrapping_add_signed(-first[0]);
            cut.colors[3 * to..][..3 * len].copy_from_slice(&self.colors[3 * from..][..3 * len]);
            cut.coverage[to..][..len].copy_from_slice(&self.coverage[from..][..len]);
        }
        cut
    }
}

/// Unlike `all`, this compiles to vector instructions.
fn is_all(values: &[u8], value: u8) -> bool {
    values.iter().fold(0, |differing, other| differing | (other ^ value)) == 0
}

/// Returns how many of the first values equal `value`.
fn run_len(values: &[u8], value: u8) -> usize {
    let whole = 16 * values.as_chunks::<16>().0.iter().take_while(|chunk| **chunk == [value; 16]).count();
    whole + values[whole..].iter().take_while(|other| **other == value).count()
}

/// Returns the weight of the pixel that follows a position.
fn weight(at: f64) -> u16 {
    (((at - at.floor()) * f64::from(ONE)) as u16).min(ONE - 1)
}

/// Interpolates pixels of `count` samples. The input has one more column and row than `size`.
fn mix(samples: &[u8], count: usize, size: [usize; 2], [right, below]: [u16; 2]) -> Vec<u8> {
    let mut mixed = vec![0; count * size[0] * size[1]];
    let (mut upper, mut lower) = (vec![0u16; count * size[0]], vec![0u16; count * size[0]]);
    for (y, row) in samples.chunks_exact(count * (size[0] + 1)).enumerate() {
        std::mem::swap(&mut upper, &mut lower);
        for ((sum, left), next) in lower.iter_mut().zip(row).zip(&row[count..]) {
            *sum = u16::from(*left) * (ONE - right) + u16::from(*next) * right;
        }
        let Some(y) = y.checked_sub(1) else { continue };
        for ((sample, upper), lower) in mixed[y * upper.len()..].iter_mut().zip(&upper).zip(&lower) {
            let sum = u32::from(*upper) * u32::from(ONE - below) + u32::from(*lower) * u32::from(below);
            *sample = (sum / u32::from(ONE * ONE)) as u8;
        }
    }
    mixed
}

/// Multiplies by `share` 255ths.
fn scaled(sample: u8, share: u8) -> u8 {
    ((u32::from(sample) * u32::from(share) + 127) / 255) as u8
}
