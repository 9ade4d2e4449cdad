//! Drawn pieces of the kinds of tissue that are easily taken for glass. They have 0.5 µm per pixel.

use super::glass::GLASS;
use image::{Rgb, RgbImage};

const SIDE: u32 = 1400;
const HAEMATOXYLIN: [f64; 3] = [0.63, 0.68, 0.38];
const EOSIN: [f64; 3] = [0.07, 0.99, 0.11];
const DAB: [f64; 3] = [0.27, 0.57, 0.78];
/// Each piece is a disc of this area.
pub(super) const MM2: f64 = std::f64::consts::PI * 0.35 * 0.35;

/// The next number of a seeded sequence (SplitMix64).
pub(super) fn next(state: &mut u64) -> u64 {
    *state = state.wrapping_add(0x9e37_79b9_7f4a_7c15);
    let mut mixed = (*state ^ (*state >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    mixed ^ (mixed >> 31)
}

/// A cell near a pixel.
#[derive(Clone, Copy)]
struct Cell {
    distance: f64,
    number: u64,
}

/// Cells lie `apart`, with some disorder. `densities` gets the two nearest, and gives the optical density of each channel.
fn disc(apart: u32, densities: impl Fn(Cell, Cell) -> [f64; 3]) -> RgbImage {
    RgbImage::from_fn(SIDE, SIDE, |x, y| {
        if x.abs_diff(SIDE / 2).pow(2) + y.abs_diff(SIDE / 2).pow(2) > (SIDE / 2).pow(2) {
            return Rgb(GLASS);
        }
        let mut nearest = [Cell { distance: f64::MAX, number: 0 }; 2];
        for nth in 0..9 {
            let square = [x / apart + nth % 3, y / apart + nth / 3];
            let number = next(&mut (u64::from(square[0]) << 32 | u64::from(square[1])));
            let centre = |axis: usize| {
                let disorder = f64::from((number >> (16 + 8 * axis)) as u8) / 255.0 * 0.4;
                (f64::from(square[axis]) - 0.7 + disorder) * f64::from(apart)
            };
            let distance = ((f64::from(x) - centre(0)).powi(2) + (f64::from(y) - centre(1)).powi(2)).sqrt();
            if distance < nearest[0].distance {
                nearest = [Cell { distance, number }, nearest[0]];
            } else if distance < nearest[1].distance {
                nearest[1] = Cell { distance, number };
            }
        }
        let densities = densities(nearest[0], nearest[1]);
        Rgb([0, 1, 2].map(|nth| (f64::from(GLASS[nth]) * 10_f64.powf(-densities[nth])).round() as u8))
    })
}

fn immunostain(apart: u32, blue: f64, brown_every: u64, between: [f64; 3]) -> RgbImage {
    disc(apart, |cell, _| {
        let (stain, amount) = if cell.number % brown_every == 0 { (DAB, 0.7) } else { (HAEMATOXYLIN, blue) };
        // With a softer edge, a lone nucleus lies at the limit between sharp and blurred.
        let covered = ((8.25 - cell.distance) / 1.5).clamp(0.0, 1.0);
        [0, 1, 2].map(|nth| between[nth] + covered * amount * stain[nth])
    })
}

/// A light counterstain, with a faint, warm grey between the nuclei.
pub(super) fn pale() -> RgbImage {
    immunostain(52, 0.16, 20, [0.026, 0.030, 0.031])
}

pub(super) fn strong() -> RgbImage {
    immunostain(32, 0.35, 2, HAEMATOXYLIN.map(|part| 0.06 * part))
}

/// Single cells on glass, 70 µm apart.
pub(super) fn loose_cells() -> RgbImage {
    immunostain(140, 0.45, 4, [0.0; 3])
}

/// Clear cells of 70 µm, with walls of 1.5 µm.
pub(super) fn fat() -> RgbImage {
    disc(140, |cell, neighbour| {
        let is_wall = neighbour.distance - cell.distance < 3.0;
        [0, 1, 2].map(|nth| if is_wall { 0.25 * EOSIN[nth] + 0.05 * HAEMATOXYLIN[nth] } else { 0.0 })
    })
}
