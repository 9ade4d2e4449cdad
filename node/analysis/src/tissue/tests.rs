use crate::{Analysis, AnalysisError, CalibrationMemo, test_slides, tests::analyse};
use microtome_slide::Slide;
use serde_json::{Value, json};
use std::ops::ControlFlow;

const GLASS: [u8; 3] = [243, 241, 244];
const TISSUE: [u8; 3] = [196, 120, 180];

struct Tissue {
    fraction: f64,
    mm2: Option<f64>,
    level: u64,
    width: u64,
    height: u64,
    mask: Value,
}

fn detect(slide: &Slide) -> Tissue {
    let result = analyse(Analysis::Tissue, slide);
    let [level, width, height] = ["level", "width", "height"].map(|key| result[key].as_u64().unwrap());
    Tissue {
        fraction: result["fraction"].as_f64().unwrap(),
        mm2: result["tissue_mm2"].as_f64(),
        level,
        width,
        height,
        mask: result["mask"].clone(),
    }
}

/// Deterministic noise of ±3 per channel.
fn noisy(rgb: [u8; 3], x: u32, y: u32) -> [u8; 3] {
    let mut state = x.wrapping_mul(0x9e37_79b1) ^ y.wrapping_mul(0x85eb_ca77);
    rgb.map(|value| {
        state = (state ^ (state >> 15)).wrapping_mul(0x2c1b_3c6d);
        (value - 3).saturating_add((state >> 16) as u8 % 7)
    })
}

#[test]
fn the_tissue_fraction_matches_the_ground_truth() {
    // A disc of radius 600 in 1600 × 1400 pixels. The cells at its rim count whole.
    let inside = |x: u32, y: u32| (f64::from(x) - 800.0).hypot(f64::from(y) - 700.0) < 600.0;
    let slide = test_slides::slide(&[(1600, 1400)], |x, y| noisy(if inside(x, y) { TISSUE } else { GLASS }, x, y));
    let tissue = detect(&slide);
    let drawn = std::f64::consts::PI * 600.0 * 600.0 / (1600.0 * 1400.0);
    assert!((1.0..1.015).contains(&(tissue.fraction / drawn)), "{} is not {drawn}", tissue.fraction);
    assert_eq!((tissue.level, tissue.width, tissue.height), (0, 1600, 1400));
    assert_eq!(tissue.mask, json!({ "width": 200, "height": 175, "downsample": 8.0 }));
    assert_eq!(tissue.mm2, None);
    let mask = CalibrationMemo::default().calibration(&slide).unwrap().mask;
    assert_eq!([700.0, 110.0, 90.0].map(|y| mask.at([800.0, y]).is_tissue()), [true, true, false]);
}

#[test]
fn bare_glass_has_no_tissue_and_a_full_slide_no_glass() {
    let glass = detect(&test_slides::slide(&[(200, 200)], |x, y| noisy(GLASS, x, y)));
    assert_eq!(glass.fraction, 0.0);
    // Some cameras add a uniform tint.
    let tinted = detect(&test_slides::slide(&[(200, 200)], |x, y| noisy([236, 232, 218], x, y)));
    assert_eq!(tinted.fraction, 0.0);
    let full = detect(&test_slides::slide(&[(200, 200)], |x, y| noisy(TISSUE, x, y)));
    assert_eq!(full.fraction, 1.0);
    // Pale and dark tissue are both tissue.
    let both =
        detect(&test_slides::slide(&[(200, 200)], |x, _| if x < 100 { [230, 170, 200] } else { [110, 50, 130] }));
    assert_eq!(both.fraction, 1.0);
}

#[test]
fn a_black_frame_is_not_tissue() {
    let slide = test_slides::slide(&[(200, 200)], |x, y| if x < 50 { [9, 3, 14] } else { noisy(GLASS, x, y) });
    assert_eq!(detect(&slide).fraction, 0.0);
}

#[test]
fn the_level_that_is_nearest_to_the_cells_is_used() {
    let left = |x: u32, _: u32| if x < 2048 { TISSUE } else { GLASS };
    let slide = test_slides::slide(&[(8192, 64), (2048, 16), (512, 4)], left);
    let tissue = detect(&slide);
    assert_eq!((tissue.level, tissue.width), (1, 8192));
    assert_eq!(tissue.mask, json!({ "width": 1024, "height": 8, "downsample": 8.0 }));
    assert!((tissue.fraction - 0.25).abs() < 0.002, "{}", tissue.fraction);
}

#[test]
fn a_slide_with_one_huge_level_is_averaged_over_all_blocks() {
    // Fine stripes that require averaging. Covers several blocks, and a partial cell at the edge.
    let paint = |x: u32, y: u32| if x < 5000 && y.is_multiple_of(3) { [150, 60, 140] } else { GLASS };
    let slide = test_slides::slide(&[(10_000, 100)], paint);
    let mut steps = Vec::new();
    let tissue = detect(&slide);
    CalibrationMemo::default()
        .calibrate(&slide, None, &mut |value| {
            steps.push(value);
            ControlFlow::Continue(())
        })
        .unwrap();
    assert_eq!(tissue.mask, json!({ "width": 1250, "height": 13, "downsample": 8.0 }));
    assert!((tissue.fraction - 0.5).abs() < 0.002, "{}", tissue.fraction);
    assert!(steps.len() > 4 && steps.is_sorted() && steps.last() == Some(&1.0), "{steps:?}");
}

#[test]
fn detection_can_be_cancelled() {
    let slide = test_slides::slide(&[(5000, 64)], |_, _| GLASS);
    let mut steps = 0;
    let result = CalibrationMemo::default().calibrate(&slide, None, &mut |_| {
        steps += 1;
        if steps == 2 { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
    });
    assert!(matches!(result, Err(AnalysisError::Stopped)));
    assert_eq!(steps, 2);
}

#[test]
#[ignore = "needs real slides"]
fn the_real_slide_is_mostly_glass() {
    let Some(slide) = crate::tests::real::slide() else { return };
    let tissue = detect(&slide);
    assert_eq!((tissue.width, tissue.height, tissue.level), (2220, 2967, 0));
    // Nearly two thirds of the image are bare glass.
    assert!((0.35..0.42).contains(&tissue.fraction), "{}", tissue.fraction);
    let whole_mm2 = 2220.0 * 2967.0 * 0.499 * 0.499 / 1e6;
    assert!((tissue.mm2.unwrap() - whole_mm2 * tissue.fraction).abs() < 1e-6);
}
