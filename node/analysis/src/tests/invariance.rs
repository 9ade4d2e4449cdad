//! The same tissue gives the same figures at other pixel sizes, under other lamps, and turned.

use super::{
    analyse, real,
    spoilt_slides::{immunostain, in_nuclei, slide_of},
    synthetic_slide,
};
use crate::Analysis;
use image::{
    RgbImage,
    imageops::{self, FilterType},
};
use microtome_slide::Slide;

fn crop(slide: &Slide, corner: i64, side: u32) -> RgbImage {
    RgbImage::from_raw(side, side, slide.region(corner, corner, 0, side, side).unwrap().data).unwrap()
}

/// The count, and the positive share.
fn figures(analysis: Analysis, picture: &RgbImage, um: f64) -> [f64; 2] {
    let result = analyse(analysis, &slide_of(picture, um));
    let count = if analysis == Analysis::Ihc { "cells" } else { "nuclei" };
    [result[count].as_f64().unwrap(), result["positive_percent"].as_f64().unwrap_or(0.0)]
}

/// The picture has 0.5 µm.
fn assert_invariant(analysis: Analysis, picture: &RgbImage) {
    let plain = figures(analysis, picture, 0.5);
    assert!(plain[0] > 200.0, "{plain:?}");
    let check = |change: &str, changed: &RgbImage, um: f64, percent: f64, points: f64| {
        let found = figures(analysis, changed, um);
        let is_near = (found[0] / plain[0] - 1.0).abs() <= percent / 100.0 && (found[1] - plain[1]).abs() <= points;
        assert!(is_near, "{analysis:?}, {change} at {um} µm: {found:?} for {plain:?}");
    };
    for um in [0.22, 0.345, 0.36, 0.44, 0.55] {
        let side = (f64::from(picture.width()) * 0.5 / um).round() as u32;
        check("resampled", &imageops::resize(picture, side, side, FilterType::Lanczos3), um, 5.0, 2.0);
    }
    for lamp in [[0.65; 3], [1.0, 0.93, 0.9], [0.85, 0.92, 0.98]] {
        let mut lit = picture.clone();
        lit.iter_mut()
            .zip(lamp.iter().cycle())
            .for_each(|(value, share)| *value = (f64::from(*value) * share).round() as u8);
        check(&format!("lit by {lamp:?}"), &lit, 0.5, 5.0, 3.0);
    }
    check("turned", &imageops::rotate90(picture), 0.5, 1.0, 1.0);
    check("mirrored", &imageops::flip_horizontal(picture), 0.5, 1.0, 1.0);
}

#[test]
fn drawn_tissue_keeps_its_figures() {
    assert_invariant(Analysis::Nuclei, &crop(&synthetic_slide(1500, 1300, 9).0, 300, 801));
    assert_invariant(Analysis::Ihc, &immunostain(in_nuclei));
}

#[test]
#[ignore = "needs real slides"]
fn real_tissue_keeps_its_figures() {
    for (analysis, name, corner, side) in [
        (Analysis::Nuclei, "CMU-1-Small-Region.svs", 700, 901),
        (Analysis::Nuclei, "histoprep-slide.jpeg", 0, 900),
        (Analysis::Ihc, "ihc.png", 0, 511),
    ] {
        let Some(slide) = real::open(name) else { return };
        assert_invariant(analysis, &crop(&slide, corner, side));
    }
}
