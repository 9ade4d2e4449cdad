//! Reproduces OpenSlide's interpolation at tile boundaries and slide edges, so that regions are bit-identical there
//! too.
//!
//! OpenSlide 4.0.1 (`read_tiles`, `read_region_area`) paints each tile separately with transparent surroundings, from
//! bottom to top and right to left. It uses cairo's SATURATE operator, so a tile contributes only the coverage that
//! earlier tiles left. Pixman (`combine_saturate_ca_float`, `float_to_unorm`) computes in 32-bit floats and rounds
//! every channel, including alpha, to 8 bits after each tile. At the slide edge, coverage stays partial and white shows
//! through.

use crate::{
    Rgb,
    subpixel::{SubpixelPoint, UNIT, quantise, weighted_mean},
};
use std::ops::Range;

/// Tiling of a level along one axis.
#[derive(Debug, Clone, Copy)]
pub(crate) struct AxisTiling {
    /// Level size in pixels. Non-zero.
    pub(crate) len: u32,
    /// Tile size in pixels. Non-zero.
    pub(crate) tile: u32,
}

/// Position of two adjacent pixels relative to the tile boundaries.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum PixelPair {
    SameTile,
    AcrossTiles,
    /// The second pixel is outside the level.
    AtEdge,
}

impl AxisTiling {
    /// Classifies the pair that starts at pixel `first`, which must be inside the level.
    fn pair(self, first: i64) -> PixelPair {
        match first + 1 {
            second if second >= i64::from(self.len) => PixelPair::AtEdge,
            second if second % i64::from(self.tile) == 0 => PixelPair::AcrossTiles,
            _ => PixelPair::SameTile,
        }
    }

    /// Returns which of the `count` pixels from `start` are inside the level.
    fn inside(self, start: i64, count: u32) -> Range<usize> {
        let point = |pixel: i64| pixel.saturating_sub(start).clamp(0, i64::from(count)) as usize;
        point(0)..point(i64::from(self.len))
    }
}

/// Recomputes the pixels of `output` that straddle a tile boundary or the edge. `output` must be the result of
/// [`SubpixelPoint::interpolated`] for `pixels`. `across` and `down` describe the level's tiling.
pub(crate) fn paint(pixels: &Rgb, point: SubpixelPoint, across: AxisTiling, down: AxisTiling, output: &mut Rgb) {
    let (right, below) = point.margin();
    if (right, below) == (0, 0) || output.data.is_empty() {
        return;
    }
    let pair = |side: AxisTiling, start: i64, index: usize, margin: u32| match margin {
        0 => PixelPair::SameTile,
        _ => side.pair(start + index as i64),
    };
    let columns: Vec<(usize, PixelPair)> =
        across.inside(point.x, output.width).map(|column| (column, pair(across, point.x, column, right))).collect();
    let seam_columns: Vec<(usize, PixelPair)> =
        columns.iter().copied().filter(|(_, pair)| *pair != PixelPair::SameTile).collect();
    let (row_len, seen_len) = (pixels.width as usize * 3, output.width as usize * 3);
    for row in down.inside(point.y, output.height) {
        let vertical = pair(down, point.y, row, below);
        let columns = if vertical == PixelPair::SameTile { &seam_columns } else { &columns };
        let (upper, lower) = (row * row_len, (row + below as usize) * row_len);
        let weights = [PixelPair::SameTile, PixelPair::AcrossTiles, PixelPair::AtEdge]
            .map(|horizontal| TileWeights::new(point, horizontal, vertical));
        for &(column, horizontal) in columns {
            let at = |row: usize, column: usize| -> [u8; 3] {
                pixels.data.get(row + column * 3..).and_then(|rest| rest.first_chunk()).copied().unwrap_or([255; 3])
            };
            let beside = column + right as usize;
            let four = [at(upper, column), at(upper, beside), at(lower, column), at(lower, beside)];
            let start = row * seen_len + column * 3;
            output.data[start..start + 3].copy_from_slice(&weights[horizontal as usize].composite(four));
        }
    }
}

/// Interpolation weights of four pixels, split by tile in painting order.
struct TileWeights {
    weights: [[f32; 4]; 4],
    count: usize,
}

impl TileWeights {
    fn new(point: SubpixelPoint, horizontal: PixelPair, vertical: PixelPair) -> Self {
        // Which pixels belong to each tile, later tile first. Pixels outside the level belong to none.
        let tiles: fn(PixelPair) -> &'static [[bool; 2]] = |pair| match pair {
            PixelPair::SameTile => &[[true, true]],
            PixelPair::AcrossTiles => &[[false, true], [true, false]],
            PixelPair::AtEdge => &[[true, false]],
        };
        let mut parts = Self { weights: [[0.0; 4]; 4], count: 0 };
        let all = point.weights();
        for [upper, lower] in tiles(vertical) {
            for [left, right] in tiles(horizontal) {
                let has = [upper & left, upper & right, lower & left, lower & right];
                for (weight, (all, has)) in parts.weights[parts.count].iter_mut().zip(all.into_iter().zip(has)) {
                    *weight = if has { all } else { 0.0 };
                }
                parts.count += 1;
            }
        }
        parts
    }

    /// Composites four pixels over white.
    fn composite(&self, four: [[u8; 3]; 4]) -> [u8; 3] {
        let (mut colors, mut alpha) = ([0u8; 3], 0u8);
        for &weights in &self.weights[..self.count] {
            let covers = weighted_mean([255; 4], weights);
            let factor = if covers == 0.0 { 1.0 } else { ((1.0 - f32::from(alpha) * UNIT) / covers).clamp(0.0, 1.0) };
            let saturated = |existing: u8, mean: f32| quantise((mean * factor + f32::from(existing) * UNIT).min(1.0));
            for (channel, color) in colors.iter_mut().enumerate() {
                *color = saturated(*color, weighted_mean(four.map(|pixel| pixel[channel]), weights));
            }
            alpha = saturated(alpha, covers);
        }
        // Colours are premultiplied, so they never exceed alpha.
        colors.map(|color| color.saturating_add(255 - alpha))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Interpolates a row of four grey values with the given tiling.
    fn interpolated_row(point: SubpixelPoint, across: AxisTiling, greys: [u8; 4]) -> Vec<u8> {
        let pixels = Rgb { width: 4, height: 1, data: greys.iter().flat_map(|&grey| [grey; 3]).collect() };
        let mut interpolated_row = point.interpolated(&pixels);
        paint(&pixels, point, across, AxisTiling { len: 1, tile: 1 }, &mut interpolated_row);
        interpolated_row.data.into_iter().step_by(3).collect()
    }

    /// The right tile gives 103 / 4 = 25.75, quantised to 25 with alpha 64. The left tile gives 201 × 3/4 = 150.75,
    /// scaled by the remaining coverage (191/255 ÷ 3/4) to 150.55. The sum, 175.55, quantises to 176. Within a single
    /// tile the mean is 176.5, which quantises to 177.
    #[test]
    fn each_tile_is_rounded_and_the_left_one_fills_the_remaining_coverage() {
        let quarter = SubpixelPoint::new(1, 0, 4.0);
        let one = AxisTiling { len: 4, tile: 4 };
        assert_eq!(interpolated_row(quarter, one, [0, 201, 103, 0]), [50, 177, 77]);
        assert_eq!(interpolated_row(quarter, AxisTiling { tile: 2, ..one }, [0, 201, 103, 0]), [50, 176, 77]);
    }

    /// Half of 100 is 50.2 of 256 steps, with an alpha of 128; white shows through 127 of 255.
    #[test]
    fn the_last_pixel_is_blended_with_white() {
        let half = SubpixelPoint::new(1, 0, 2.0);
        assert_eq!(interpolated_row(half, AxisTiling { len: 4, tile: 4 }, [0, 0, 100, 100])[2], 100);
        assert_eq!(interpolated_row(half, AxisTiling { len: 3, tile: 3 }, [0, 0, 100, 255])[2], 50 + 127);
        assert_eq!(
            interpolated_row(half, AxisTiling { len: 2, tile: 2 }, [0, 0, 255, 255])[1..],
            [127, 255],
            "nothing is painted outside the level"
        );
    }

    #[test]
    fn a_uniform_colour_is_nearly_unchanged_across_four_tiles() {
        for grey in 0..=255 {
            for fraction in 1..16 {
                let point = SubpixelPoint::new(fraction, 16 - fraction, 16.0);
                let pixels = Rgb { width: 2, height: 2, data: vec![grey; 12] };
                let mut output = point.interpolated(&pixels);
                let side = AxisTiling { len: 9, tile: 1 };
                paint(&pixels, point, side, side, &mut output);
                assert!(
                    output.data.iter().all(|sample| sample.abs_diff(grey) <= 3),
                    "{grey} {fraction} {:?}",
                    output.data
                );
            }
        }
    }

    #[test]
    fn tiling_is_ignored_on_an_axis_without_offset() {
        let point = SubpixelPoint::new(0, 1, 2.0);
        let pixels = Rgb { width: 2, height: 2, data: [[10u8; 6], [200; 6]].concat() };
        let side = |len, tile| AxisTiling { len, tile };
        let mut output = point.interpolated(&pixels);
        let whole = output.clone();
        paint(&pixels, point, side(2, 1), side(2, 2), &mut output);
        assert_eq!(output, whole);
        paint(&pixels, point, side(2, 2), side(2, 1), &mut output);
        assert_eq!(output.data, [105; 6], "100 + 5 equals the single-tile result");
    }

    #[test]
    fn nothing_is_painted_outside_the_slide() {
        let point = SubpixelPoint::new(-3, 1, 2.0);
        let pixels = Rgb { width: 3, height: 2, data: vec![255; 18] };
        let mut output = point.interpolated(&pixels);
        paint(&pixels, point, AxisTiling { len: 1, tile: 1 }, AxisTiling { len: 1, tile: 1 }, &mut output);
        assert_eq!(output.data, [[255; 3], [255; 3], [255; 3]].concat());
        let far = SubpixelPoint::new(i64::MAX, 1, 2.0);
        let mut output = far.interpolated(&pixels);
        paint(&pixels, far, AxisTiling { len: 1, tile: 1 }, AxisTiling { len: 1, tile: 1 }, &mut output);
        assert_eq!(output.data, [255; 9]);
    }
}
