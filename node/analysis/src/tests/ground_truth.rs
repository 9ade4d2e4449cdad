//! Tests against slides with a known ground truth.

use super::{analyse, synthetic_slide};
use crate::{Analysis, test_slides};
use microtome_slide::Slide;

const GLASS: [u8; 3] = [243, 241, 244];

#[test]
fn the_nucleus_count_matches_the_ground_truth() {
    for (width, height, seed) in
        [(3000, 2400, 4), (1500, 1300, 9), (2400, 3100, 21), (4000, 1500, 77), (2000, 2000, 1234)]
    {
        let (slide, truth) = synthetic_slide(width, height, seed);
        let result = analyse(Analysis::Nuclei, &slide);
        let ratio = result["nuclei"].as_f64().unwrap() / truth.nuclei as f64;
        assert!(
            truth.nuclei > 300 && (0.98..1.02).contains(&ratio),
            "{width} × {height}, seed {seed}: {ratio} of {truth:?}"
        );
        let tissue_mm2 = result["tissue_mm2"].as_f64().unwrap();
        let density = result["nuclei_per_mm2"].as_f64().unwrap();
        assert!((density - result["nuclei"].as_f64().unwrap() / tissue_mm2).abs() < 1.0);
        let tissue = analyse(Analysis::Tissue, &slide)["tissue_mm2"].as_f64().unwrap();
        assert!((tissue - tissue_mm2).abs() < 0.01 * tissue, "{tissue_mm2} mm² versus {tissue} mm²");
    }
}

/// Nuclei that cross tile and block borders must be counted exactly once.
#[test]
fn nuclei_across_borders_count_once() {
    // One disc in each square of 37 pixels, on pink tissue that reaches to all edges; two blocks side by side.
    const STEP: u32 = 37;
    let (width, height) = (17_000, 600);
    let paint = |x: u32, y: u32| {
        let from_middle = |at: u32| f64::from(at % STEP) - 18.0;
        let whole = x / STEP < width / STEP && y / STEP < height / STEP;
        if whole && from_middle(x).hypot(from_middle(y)) < 7.0 { [90, 70, 140] } else { [225, 150, 190] }
    };
    // With and without a 1 µm level, which is too coarse for counting nuclei.
    for levels in [&[(width, height)][..], &[(width, height), (width / 2, height / 2)]] {
        let result = analyse(Analysis::Nuclei, &test_slides::slide(levels, paint));
        assert_eq!(result["nuclei"].as_u64(), Some(u64::from((width / STEP) * (height / STEP))));
        assert_eq!(result.get("tissue_mm2"), None, "the slide has no pixel size");
    }
}

#[test]
fn bare_glass_gives_empty_results() {
    let slide = test_slides::slide(&[(900, 700)], |x, y| GLASS.map(|value| value + (x * 7 + y * 3) as u8 % 3));
    assert_eq!(analyse(Analysis::Nuclei, &slide)["nuclei"], 0);
    let focus = analyse(Analysis::Focus, &slide);
    assert_eq!((focus.get("sharp"), focus.get("sharpness")), (None, None));
    assert_eq!(analyse(Analysis::Stain, &slide)["haematoxylin"]["mean"], 0.0);
}

#[test]
fn stains_are_separated() {
    // Light through haematoxylin of density 0.6 on the left, through eosin of 0.4 on the right, glass below.
    let through = |vector: [f64; 3], density: f64| {
        [0, 1, 2].map(|nth| (f64::from(GLASS[nth]) * 10_f64.powf(-density * vector[nth])).round() as u8)
    };
    let (blue, pink) = (through([0.650, 0.704, 0.286], 0.6), through([0.072, 0.992, 0.105], 0.4));
    let paint = |x: u32, y: u32| {
        if y >= 1024 {
            GLASS
        } else if x < 512 {
            blue
        } else {
            pink
        }
    };
    let slide = test_slides::slide(&[(2048, 2048)], paint);
    let result = analyse(Analysis::Stain, &slide);
    let near = |stain: &str, key: &str, expected: f64| {
        let value = result[stain][key].as_f64().unwrap();
        assert!((value - expected).abs() < 0.01, "{key} of {stain}: {value} is not {expected}");
    };
    near("haematoxylin", "mean", 0.15);
    near("haematoxylin", "share", 0.25);
    near("haematoxylin", "deviation", 0.26);
    near("eosin", "mean", 0.3);
    near("eosin", "share", 0.75);
}

/// Applies a box blur of `side` pixels twice, which approximates a defocused lens.
fn blurred(pixels: &[[u8; 3]], width: usize, side: usize) -> Vec<[u8; 3]> {
    let pass = |from: &[[u8; 3]], step: usize| -> Vec<[u8; 3]> {
        let at = |at: usize, nth: usize| from[(at + nth * step).saturating_sub(side / 2 * step).min(from.len() - 1)];
        let mean = |index: usize, channel: usize| {
            ((0..side).map(|nth| usize::from(at(index, nth)[channel])).sum::<usize>() / side) as u8
        };
        (0..from.len()).map(|index| [0, 1, 2].map(|channel| mean(index, channel))).collect()
    };
    pass(&pass(&pass(&pass(pixels, 1), width), 1), width)
}

#[test]
fn the_blurred_part_of_a_slide_is_found() {
    let (width, height) = (2400, 1800);
    let (sharp, _) = synthetic_slide(width, height, 8);
    let region = sharp.region(0, 0, 0, width, height).unwrap();
    let pixels = region.data.as_chunks::<3>().0;
    let blurred = blurred(pixels, width as usize, 5);
    let slide = test_slides::slide(&[(width, height)], |x, y| {
        let at = (y.min(height - 1) * width + x.min(width - 1)) as usize;
        if x < width / 2 { pixels[at] } else { blurred[at] }
    });
    let whole = analyse(Analysis::Focus, &sharp);
    assert!(whole["sharp"].as_f64().unwrap() > 0.98, "{whole}");

    let (result, files) = super::merge(Analysis::Focus, &slide, &super::parts(Analysis::Focus, &slide, 1)).unwrap();
    let (sharp, blurred) = (result["sharp"].as_f64().unwrap(), result["blurred"].as_f64().unwrap());
    assert!((sharp + blurred - 1.0).abs() < 1e-3 && (0.3..0.7).contains(&sharp), "{result}");
    // x, y, width, height, tissue, sharpness
    let table = String::from_utf8(files[2].1.clone()).unwrap();
    let (mut left, mut right) = (0, 0);
    for line in table.lines().skip(1) {
        let numbers: Vec<Option<f64>> = line.split(',').map(|number| number.parse().ok()).collect();
        let (x, across) = (numbers[0].unwrap(), numbers[2].unwrap());
        let Some(sharpness) = numbers[5] else { continue };
        if x + across <= f64::from(width / 2) {
            left += 1;
            assert!(sharpness > 0.8, "left, at {line}");
        } else if x >= f64::from(width / 2) {
            right += 1;
            assert!(sharpness < 0.5, "right, at {line}");
        }
    }
    assert!(left > 3 && right > 3, "{table}");
}

#[test]
fn a_one_pixel_slide_can_be_analysed() {
    let one: Slide = test_slides::slide(&[(1, 1)], |_, _| [90, 70, 140]);
    for &analysis in Analysis::ALL {
        analyse(analysis, &one);
    }
}
