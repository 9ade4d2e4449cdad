//! What is not a clean nuclear stain is left out or named.

use super::{analyse, regions::analyse_in};
use crate::{Analysis, CalibrationMemo, calibration::Surface, check_scan, test_slides};
use image::{Rgb, RgbImage};
use microtome_slide::Slide;
use serde_json::{Value, json};

const SIDE: u32 = 960;
const HAEMATOXYLIN: [f64; 3] = [0.63, 0.68, 0.38];
const DAB: [f64; 3] = [0.27, 0.57, 0.78];
const NOTHING: [f64; 3] = [0.0; 3];

pub(super) fn slide_of(picture: &RgbImage, um: f64) -> Slide {
    let (width, height) = picture.dimensions();
    let mut slide = test_slides::slide(&[(width, height)], |x, y| picture[(x.min(width - 1), y.min(height - 1))].0);
    slide.set_mpp(um);
    slide
}

/// 400 cells at 0.5 µm, in the middle of glass. One in five gets the optical densities that `marker` gives for the distance from
/// its centre.
pub(super) fn immunostain(marker: fn(f64) -> [f64; 3]) -> RgbImage {
    RgbImage::from_fn(SIDE, SIDE, |x, y| {
        if !(160..800).contains(&x) || !(160..800).contains(&y) {
            return Rgb([240; 3]);
        }
        let distance = (f64::from(x % 32) - 15.5).hypot(f64::from(y % 32) - 15.5);
        let counterstain = if distance < 8.0 { 0.35 } else { 0.06 };
        let marked = if (x / 32 + 2 * (y / 32)) % 5 == 0 { marker(distance) } else { NOTHING };
        Rgb([0, 1, 2].map(|nth| (240.0 * 10_f64.powf(-counterstain * HAEMATOXYLIN[nth] - marked[nth])) as u8))
    })
}

pub(super) fn in_nuclei(distance: f64) -> [f64; 3] {
    if distance < 8.0 { DAB } else { NOTHING }
}

/// Lets only this share of the light through where `covers` holds.
fn covered(passes: [f64; 3], covers: impl Fn(u32, u32) -> bool) -> Slide {
    let mut picture = immunostain(in_nuclei);
    for (_, _, pixel) in picture.enumerate_pixels_mut().filter(|(x, y, _)| covers(*x, *y)) {
        pixel.0 = [0, 1, 2].map(|nth| (f64::from(pixel[nth]) * passes[nth]) as u8);
    }
    slide_of(&picture, 0.5)
}

fn warnings(result: &Value) -> String {
    result.get("warnings").map(Value::to_string).unwrap_or_default()
}

#[test]
fn ink_is_left_out_and_named() {
    for ink in [[0.25, 0.22, 0.15], [0.85, 0.15, 0.15], [0.15, 0.55, 0.4], [0.1, 0.25, 0.7], [0.55, 0.8, 0.95]] {
        let slide = covered(ink, |x, _| x < 310);
        let result = analyse(Analysis::Ihc, &slide);
        assert_eq!((&result["cells"], &result["positive_percent"]), (&json!(280), &json!(20.0)), "{ink:?}");
        assert!(warnings(&result).contains("pen ink"), "{result}");
        let beside = analyse_in(Analysis::Ihc, &slide, &json!([[[448, 0], [900, 0], [900, 900], [448, 900]]]));
        assert_eq!(warnings(&beside), "");
        let check = check_scan(&slide, &CalibrationMemo::default()).unwrap().unwrap();
        assert_eq!((check.pen_marks.len(), check.cut_off.len()), (1, 0), "{ink:?}");
    }
}

#[test]
fn dust_and_an_edge_are_no_tissue() {
    let slide = covered([0.3; 3], |x, y| x < 20 || (x.abs_diff(930) < 8 && y % 200 < 16));
    let calibration = CalibrationMemo::default().calibration(&slide).unwrap();
    assert_eq!([10.0, 930.0].map(|x| calibration.mask.at([x, 408.0])), [Surface::Debris; 2]);
    let result = analyse(Analysis::Ihc, &slide);
    assert_eq!((&result["cells"], warnings(&result).as_str()), (&json!(400), ""));
    assert!(result["method"]["debris_mm2"].as_f64() > Some(0.004), "{result}");
    assert!(check_scan(&slide, &CalibrationMemo::default()).unwrap().unwrap().cut_off.is_empty());
}

#[test]
fn the_white_or_black_of_what_was_not_scanned_is_no_glass() {
    for fill in [0.0, 1.045, 100.0] {
        let slide = covered([fill; 3], |x, y| x.min(y) < 128 || y >= 832);
        assert_eq!(CalibrationMemo::default().calibration(&slide).unwrap().glass, [240; 3]);
        let warning = warnings(&analyse(Analysis::Ihc, &slide));
        // The black is only 16 µm from the tissue.
        assert!(if fill == 0.0 { warning.contains("not scanned") } else { warning.is_empty() }, "{warning}");
    }
}

#[test]
fn glass_that_cannot_be_found_is_named() {
    let result = analyse(Analysis::Ihc, &covered([0.9, 0.75, 0.6], |_, _| true));
    assert!(warnings(&result).contains("No bare glass") && result["method"]["glass_found"] == false, "{result}");
}

#[test]
fn what_is_not_dab_in_nuclei_is_named() {
    let check = |word: &str, marker: fn(f64) -> [f64; 3]| {
        let result = analyse(Analysis::Ihc, &slide_of(&immunostain(marker), 0.5));
        assert!(warnings(&result).contains(word), "{word}: {result}");
    };
    check("membranes", |distance| if (12.0..15.0).contains(&distance) { DAB } else { NOTHING });
    check("cytoplasm", |distance| if (8.0..16.0).contains(&distance) { DAB } else { NOTHING });
    check("red chromogen", |distance| if distance < 8.0 { [0.15, 0.6, 0.34] } else { NOTHING });
    check("carbon", |distance| if distance < 6.0 { [0.7; 3] } else { NOTHING });
}

#[test]
fn a_blank_tile_in_the_tissue_is_named() {
    let result = analyse(Analysis::Ihc, &covered([100.0; 3], |x, y| (x / 256, y / 256) == (1, 1)));
    assert!(warnings(&result).contains("x = 256, y = 256"), "{result}");
}

#[test]
fn pink_glass_is_no_tissue() {
    let fraction = |lamp| analyse(Analysis::Tissue, &covered(lamp, |_, _| true))["fraction"].as_f64().unwrap();
    assert!((fraction([1.0, 0.88, 0.96]) - fraction([1.0; 3])).abs() < 0.01);
}

#[test]
fn a_grey_film_is_named_where_it_reaches_the_tissue() {
    let slide = covered([0.8; 3], |x, _| (200..400).contains(&x));
    assert!(warnings(&analyse(Analysis::Ihc, &slide)).contains("thin ink"));
    let beside = analyse_in(Analysis::Ihc, &slide, &json!([[[576, 0], [900, 0], [900, 900], [576, 900]]]));
    assert_eq!(warnings(&beside), "");
}

#[test]
fn faint_tissue_is_named() {
    let picture = RgbImage::from_fn(SIDE, SIDE, |x, y| {
        Rgb(if x.abs_diff(480).pow(2) + y.abs_diff(480).pow(2) < 40_000 { [236, 226, 235] } else { [240; 3] })
    });
    assert!(warnings(&analyse(Analysis::Tissue, &slide_of(&picture, 0.5))).contains("hardly darker"));
}

#[test]
fn brownish_gaps_are_named_if_the_score_depends_on_them() {
    let warning = |marker: fn(f64) -> [f64; 3]| {
        let mut field = image::imageops::crop_imm(&immunostain(marker), 160, 160, 640, 640).to_image();
        field.pixels_mut().for_each(|pixel| pixel[2] -= pixel[2] / 7);
        warnings(&analyse(Analysis::Ihc, &slide_of(&field, 0.5)))
    };
    assert_eq!(warning(in_nuclei), "");
    assert!(warning(|distance| in_nuclei(distance).map(|density| 0.15 * density)).contains("gaps"));
}

#[test]
fn pale_nuclei_and_exchanged_channels_are_named() {
    let warning = |nucleus: [u8; 3], around: [u8; 3]| {
        let picture = RgbImage::from_fn(SIDE, SIDE, |x, y| match (x, (x % 32).max(y % 32)) {
            (..200, _) => Rgb([240; 3]),
            (_, ..14) => Rgb(nucleus),
            _ => Rgb(around),
        });
        warnings(&analyse(Analysis::Nuclei, &slide_of(&picture, 0.5)))
    };
    assert_eq!(warning([60, 30, 100], [220, 160, 215]), "");
    assert!(warning([100, 30, 50], [215, 160, 220]).contains("exchanged"));
    assert!(warning([150, 125, 190], [230, 195, 228]).contains("faded"));
}

#[test]
fn a_narrow_black_frame_is_no_tissue_and_is_named() {
    let mut field = image::imageops::crop_imm(&immunostain(in_nuclei), 160, 160, 640, 640).to_image();
    field.enumerate_pixels_mut().filter(|(x, y, _)| *x.min(y) < 32).for_each(|(_, _, pixel)| pixel.0 = [0; 3]);
    let slide = slide_of(&field, 0.5);
    assert_eq!(CalibrationMemo::default().calibration(&slide).unwrap().mask.at([10.0, 300.0]), Surface::Debris);
    assert!(warnings(&analyse(Analysis::Ihc, &slide)).contains("not scanned"));
}

#[test]
fn pale_blue_ink_on_glass_has_no_cells() {
    let mut wider =
        RgbImage::from_fn(1300, SIDE, |x, _| Rgb(if (1000..1100).contains(&x) { [144, 168, 220] } else { [240; 3] }));
    image::imageops::replace(&mut wider, &immunostain(in_nuclei), 0, 0);
    let result = analyse(Analysis::Ihc, &slide_of(&wider, 0.5));
    assert!(result["cells"] == 400 && warnings(&result).contains("pen ink"), "{result}");
}

#[test]
fn dense_tissue_is_no_fluorescence() {
    let picture = RgbImage::from_fn(SIDE, SIDE, |x, _| Rgb(if x % 64 < 48 { [90, 20, 110] } else { [220, 130, 200] }));
    assert!(!warnings(&analyse(Analysis::Tissue, &slide_of(&picture, 0.5))).contains("fluorescence"));
}

#[test]
fn an_overexposed_scan_is_named_and_white_glass_is_not() {
    let warning = |light: f64| {
        let mut picture = immunostain(in_nuclei);
        for (x, y, pixel) in picture.enumerate_pixels_mut() {
            // White behind straight borders would count as not scanned.
            let is_tissue = x.abs_diff(480) + y.abs_diff(480) < 320;
            let colour = if is_tissue { pixel.0 } else { [240; 3] };
            pixel.0 = colour.map(|value| (f64::from(value) * light) as u8);
        }
        warnings(&analyse(Analysis::Ihc, &slide_of(&picture, 0.5)))
    };
    assert_eq!(warning(255.0 / 240.0), "");
    assert!(warning(1.116).contains("overexposed"));
}

#[test]
fn an_immunostain_with_red_and_blue_exchanged_is_named() {
    let mut picture = immunostain(|distance| in_nuclei(distance).map(|density| 0.5 * density));
    assert_eq!(warnings(&analyse(Analysis::Ihc, &slide_of(&picture, 0.5))), "");
    picture.pixels_mut().for_each(|pixel| pixel.0.reverse());
    let result = analyse(Analysis::Ihc, &slide_of(&picture, 0.5));
    assert!(warnings(&result).contains("exchanged"), "{result}");
}
