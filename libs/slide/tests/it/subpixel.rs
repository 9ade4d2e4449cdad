//! Regions at fractional offsets must be interpolated as in OpenSlide.

use crate::common::{
    DEFLATE, FILES, TileLayout, image,
    pixels::{at, downscaled, picture},
};
use microtome_slide::{Rgb, Slide};
use std::{collections::BTreeMap, sync::Arc};

const TILE: u32 = 16;

/// Returns a slide with downsamples 1, 2 and 4 in 16-pixel tiles, and the pixels of its levels.
fn fixture() -> (Slide, [Rgb; 3]) {
    let top = picture(400, 240);
    let levels = [top.clone(), downscaled(&top, 2), downscaled(&top, 4)];
    let described = "Aperio Image Library v11.2.1 \r\n400x240 [0,0 400x240] (16x16)|AppMag = 20";
    let images: Vec<_> = levels
        .iter()
        .map(|level| image(FILES[0], level, TileLayout::tiles(DEFLATE, TILE)).described(described))
        .collect();
    (Slide::open(Arc::new(FILES[0].write(&images))).unwrap(), levels)
}

/// Returns the acceptable values at `x`, `y`, given in quarter pixels. Each tile contributes its part of the bilinear
/// mean. Tiles are painted last to first into the remaining coverage. Alpha is quantised like the colours, and
/// uncovered area is white.
fn acceptable_values(level: &Rgb, x: u32, y: u32, channel: usize) -> Vec<u8> {
    let pair = |at: u32| [(at / 4, f64::from(4 - at % 4) / 4.0), (at / 4 + 1, f64::from(at % 4) / 4.0)];
    let mut tiles = BTreeMap::<_, (f64, f64)>::new();
    for ((y, down), (x, across)) in pair(y).into_iter().flat_map(|down| pair(x).map(|across| (down, across))) {
        let weight = down * across;
        if weight > 0.0 && x < level.width && y < level.height {
            let (color, alpha) = tiles.entry((y / TILE, x / TILE)).or_default();
            *color += weight * f64::from(at(level, x, y)[channel]) / 255.0;
            *alpha += weight;
        }
    }
    let mut painted = vec![(0, 0)];
    for (color, alpha) in tiles.into_values().rev() {
        let onto = |(existing, covered): (u8, u8)| {
            let weight = ((1.0 - f64::from(covered) / 255.0) / alpha).min(1.0);
            let all = move |existing: u8, more: f64| steps(f64::from(existing) / 255.0 + weight * more);
            all(existing, color).flat_map(move |color| all(covered, alpha).map(move |alpha| (color, alpha)))
        };
        painted = painted.into_iter().flat_map(onto).collect();
    }
    painted.into_iter().map(|(color, alpha)| color.saturating_add(255 - alpha)).collect()
}

/// Quantises into 256 equal steps instead of rounding. At a step boundary both values are acceptable.
fn steps(value: f64) -> impl Iterator<Item = u8> {
    let step = |value: f64| (value * 256.0).floor().min(255.0) as u8;
    step(value - 1e-6)..=step(value + 1e-6)
}

#[test]
fn fractional_offsets_are_interpolated_across_tiles_and_at_the_edge() {
    let (slide, levels) = fixture();
    for (level, by) in [(1, 2), (2, 4)] {
        let picture = &levels[level];
        let (right, lower) = (400 - 20 * by, 240 - 20 * by);
        for (x, y) in [(1, 0), (0, 1), (1, 1), (3, 1), (2, 3), (5 * by + 1, 7 * by + 1), (right + 1, lower + 1)] {
            let region = slide.region(x.into(), y.into(), level, 40, 35).unwrap();
            assert_eq!((region.width, region.height), (40, 35));
            let quarters = |at: u32| at * 4 / by;
            for (column, row) in (0..35).flat_map(|row| (0..40).map(move |column| (column, row))) {
                for (channel, actual) in at(&region, column, row).into_iter().enumerate() {
                    let acceptable =
                        acceptable_values(picture, quarters(x) + column * 4, quarters(y) + row * 4, channel);
                    assert!(
                        acceptable.contains(&actual),
                        "{x}, {y} at {level}: {actual} at {column}, {row} for {acceptable:?}"
                    );
                }
            }
        }
    }
}

#[test]
fn negative_coordinates_are_truncated() {
    let (slide, levels) = fixture();
    let region = slide.region(-7, -3, 2, 20, 20).unwrap();
    let mut want = Rgb::white(20, 20);
    want.paste((1, 0), &levels[2], (0, 0), (19, 20));
    assert_eq!(region, want, "1.75 and 0.75 pixels");
    let region = slide.region(-7, 2, 2, 20, 20).unwrap();
    for (column, row) in (0..20).flat_map(|row| (1..20).map(move |column| (column, row))) {
        let acceptable = acceptable_values(&levels[2], (column - 1) * 4, row * 4 + 2, 0);
        assert!(
            acceptable.contains(&at(&region, column, row)[0]),
            "{column}, {row}: the other axis keeps its fraction"
        );
    }
}

#[test]
fn level_regions_are_not_interpolated() {
    let (slide, levels) = fixture();
    assert_eq!(slide.level_region(7, 9, 2, 50, 40).unwrap(), levels[2].crop(7, 9, 50, 40));
    assert_eq!(slide.level_region(7, 9, 2, 50, 40).unwrap(), slide.region(28, 36, 2, 50, 40).unwrap());
    let mut want = Rgb::white(20, 20);
    want.paste((0, 0), &levels[1], (190, 110), (20, 20));
    assert_eq!(slide.level_region(190, 110, 1, 20, 20).unwrap(), want, "white beyond the edge");
    assert_eq!(slide.level_region(u64::MAX, 0, 1, 3, 3).unwrap(), Rgb::white(3, 3));
}
