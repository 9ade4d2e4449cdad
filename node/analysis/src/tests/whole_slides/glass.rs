//! Puts pieces of tissue on glass of any size, as a scanner would store them.

use crate::test_slides::{HEADER, StoredLevel, with_directories};
use image::{RgbImage, imageops};
use microtome_slide::{Rgb, Slide, encode};
use std::sync::Arc;

pub(super) const GLASS: [u8; 3] = [243; 3];
pub(super) const PIXELS_PER_MM: u32 = 2000;
const TILE: u32 = 256;
const DOWNSAMPLES: [u32; 3] = [1, 4, 16];

/// A piece, and its top left corner.
pub(super) type Placed<'a> = (&'a RgbImage, [u32; 2]);

/// A pyramid of JPEG tiles at 0.5 µm. All tiles of bare glass share their bytes, so it is made in a moment.
pub(super) fn scan(side: u32, pieces: &[Placed<'_>]) -> Slide {
    let mut file = HEADER.to_vec();
    let mut store = |tile: RgbImage| {
        let start = file.len();
        file.extend(encode::jpeg(&Rgb { width: TILE, height: TILE, data: tile.into_raw() }, 90).unwrap());
        start..file.len()
    };
    let glass = RgbImage::from_pixel(TILE, TILE, image::Rgb(GLASS));
    let bare = store(glass.clone());
    let mut levels = Vec::new();
    for downsample in DOWNSAMPLES {
        let reduced: Vec<_> = pieces.iter().map(|piece| reduced(*piece, downsample)).collect();
        let side = side / downsample;
        let mut tiles = Vec::new();
        for top in (0..side).step_by(TILE as usize) {
            for left in (0..side).step_by(TILE as usize) {
                let mut tile = None;
                for (picture, [x, y]) in &reduced {
                    if *x < left + TILE && left < x + picture.width() && *y < top + TILE && top < y + picture.height() {
                        let [x, y] = [i64::from(*x) - i64::from(left), i64::from(*y) - i64::from(top)];
                        imageops::replace(tile.get_or_insert_with(|| glass.clone()), picture, x, y);
                    }
                }
                tiles.push(tile.map_or_else(|| bare.clone(), &mut store));
            }
        }
        levels.push(StoredLevel { size: (side, side), tiles });
    }
    let mut slide = Slide::open(Arc::new(with_directories(file, &levels, TILE, true))).unwrap();
    slide.set_mpp(1e3 / f64::from(PIXELS_PER_MM));
    slide
}

/// The piece as a smaller level has it, whose pixels need not begin where the piece does.
fn reduced((piece, corner): Placed<'_>, downsample: u32) -> (RgbImage, [u32; 2]) {
    let [left, top] = corner.map(|at| at % downsample);
    let width = (left + piece.width()).div_ceil(downsample);
    let height = (top + piece.height()).div_ceil(downsample);
    let mut padded = RgbImage::from_pixel(width * downsample, height * downsample, image::Rgb(GLASS));
    imageops::replace(&mut padded, piece, left.into(), top.into());
    let whole = Rgb { width: padded.width(), height: padded.height(), data: padded.into_raw() };
    let [across, down] = [whole.width, whole.height].map(|side| 0.0..f64::from(side));
    let small = whole.area_scaled(across, down, width, height);
    (RgbImage::from_raw(width, height, small.data).unwrap(), corner.map(|at| at / downsample))
}
