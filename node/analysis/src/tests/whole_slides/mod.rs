//! The same tissue gives the same figures anywhere on any amount of glass, alone or beside other tissue.

mod glass;
mod pieces;

use super::{real, regions::analyse_in};
use crate::{Analysis, CalibrationMemo, Request, SlideShard, check_scan, steps};
use glass::{PIXELS_PER_MM, Placed, scan};
use image::RgbImage;
use microtome_slide::Slide;
use serde_json::{Value, json};
use std::{collections::BTreeMap, ops::ControlFlow, sync::Arc};
use test_requirements::quick_or_long;

/// The side of a patch of `embed`.
const PATCH: u32 = 224;
/// These add up, and may differ by 2 %.
const AMOUNTS: [(Analysis, &str); 8] = [
    (Analysis::Tissue, "/tissue_mm2"),
    (Analysis::Tissue, "/fat_mm2"),
    (Analysis::Stain, "/tissue_mm2"),
    (Analysis::Nuclei, "/nuclei"),
    (Analysis::Nuclei, "/tissue_mm2"),
    (Analysis::Ihc, "/cells"),
    (Analysis::Ihc, "/positive"),
    (Analysis::Ihc, "/tissue_mm2"),
];
/// These may differ by one point. Each has the value that stands for all.
const SHARES: [(Analysis, &str, f64); 3] = [
    (Analysis::Stain, "/haematoxylin/share", 1.0),
    (Analysis::Focus, "/sharp", 1.0),
    (Analysis::Ihc, "/positive_percent", 100.0),
];
/// How the squares of the mask fall on a few dozen loose cells changes their area by less than this.
const RIM_MM2: f64 = 0.001;

struct Figures {
    results: BTreeMap<&'static str, Value>,
    /// The tissue in all patches, in mm².
    in_patches: f64,
    /// Whether the verdict finds no tissue, pen marks, blur and a cut.
    verdict: [bool; 4],
}

impl Figures {
    fn of(slide: &Slide) -> Self {
        let memo = Arc::<CalibrationMemo>::default();
        let folder = tempfile::tempdir().unwrap();
        let mut request = Request::new(slide, folder.path());
        request.memo = Arc::clone(&memo);
        request.parameters.cells = false;
        let mut results = BTreeMap::new();
        for &analysis in Analysis::ALL {
            let part =
                steps::measure(analysis, &request, SlideShard::WHOLE, &mut |_| ControlFlow::Continue(())).unwrap();
            results.insert(analysis.name(), steps::merge(analysis, &request, vec![part]).unwrap().result);
        }
        let patches = (slide.levels()[0].width / u64::from(PATCH)) as usize;
        let shares = request.calibration().unwrap().tissue_shares([PATCH.into(); 2], [patches; 2]);
        let patch_mm2 = (f64::from(PATCH) / f64::from(PIXELS_PER_MM)).powi(2);
        let check = check_scan(slide, &memo).unwrap().unwrap();
        Self {
            results,
            in_patches: shares.iter().flatten().map(|share| f64::from(*share) * patch_mm2).sum(),
            verdict: [
                check.lacks_tissue,
                !check.pen_marks.is_empty(),
                !check.blurred.is_empty(),
                !check.cut_off.is_empty(),
            ],
        }
    }

    fn number(&self, analysis: Analysis, pointer: &str) -> f64 {
        self.results[analysis.name()].pointer(pointer).and_then(Value::as_f64).unwrap_or(0.0)
    }

    fn is_mostly_fat(&self) -> bool {
        self.number(Analysis::Tissue, "/fat_mm2") > self.number(Analysis::Tissue, "/tissue_mm2")
    }

    /// What differs from the sum of some pieces.
    fn differences(&self, pieces: &[&Self]) -> Vec<String> {
        let mut differences = Vec::new();
        let mut compare = |what: &str, found: f64, expected: f64, allowed: f64| {
            if (found - expected).abs() > allowed {
                differences.push(format!("{what} is {found:.4} for {expected:.4}"));
            }
        };
        // A piece of less than a square millimetre has little of some things. There, a few nuclei are over 2 %.
        let mm2 = pieces.iter().map(|piece| piece.in_patches).sum::<f64>();
        let has_eosin = pieces.iter().any(|piece| piece.results["ihc"]["warnings"].to_string().contains("like H&E"));
        let has_fat = pieces.iter().any(|piece| piece.is_mostly_fat());
        for (analysis, pointer) in AMOUNTS {
            // Many nuclei of an H&E lie at the threshold of DAB, where JPEG's blocks decide. `ihc` warns of that score.
            if has_eosin && pointer == "/positive" {
                continue;
            }
            // Under the same warning, it counts pieces of pink walls as cells. Where a wall breaks is chance.
            if has_eosin && has_fat && pointer == "/cells" {
                continue;
            }
            let expected: f64 = pieces.iter().map(|piece| piece.number(analysis, pointer)).sum();
            let least = if pointer.ends_with("mm2") { RIM_MM2.max(0.01 * mm2) } else { 3.0 };
            let what = format!("{}{pointer}", analysis.name());
            compare(&what, self.number(analysis, pointer), expected, (0.02 * expected).max(least));
        }
        compare("the tissue in patches", self.in_patches, mm2, RIM_MM2.max(0.02 * mm2));
        if let [alone] = pieces {
            for (analysis, pointer, all) in SHARES {
                let what = format!("{}{pointer}", analysis.name());
                let allowed = match analysis {
                    // A wall is thinner than a pixel of `stain`, so each of its pixels is partly glass.
                    Analysis::Stain if has_fat => 0.02,
                    Analysis::Stain => (RIM_MM2 / mm2).max(0.01),
                    _ => 0.01,
                };
                compare(&what, self.number(analysis, pointer), alone.number(analysis, pointer), all * allowed);
            }
            if self.verdict != alone.verdict {
                differences.push(format!("the verdict is {:?} for {:?}", self.verdict, alone.verdict));
            }
        }
        differences
    }
}

/// Some place in a square of this side, with a little glass around the piece.
fn place<'a>(piece: &'a RgbImage, side: u32, seed: &mut u64) -> Placed<'a> {
    let room = side - piece.width().max(piece.height()) - 2 * PATCH;
    (piece, [(); 2].map(|()| PATCH + (pieces::next(seed) % u64::from(room)) as u32))
}

/// Returns each piece's figures on 2 mm of glass.
fn assert_alike_everywhere(pieces: &[(&str, RgbImage)], mut seed: u64) -> Vec<Figures> {
    let small = 2 * PIXELS_PER_MM;
    let alone: Vec<_> =
        pieces.iter().map(|(_, piece)| Figures::of(&scan(small, &[place(piece, small, &mut seed)]))).collect();
    let mut differences = Vec::new();
    for round in 0..quick_or_long(1, 12) {
        for (nth, (name, piece)) in pieces.iter().enumerate() {
            let mm = if round + nth == 0 { 50 } else { 2 + (pieces::next(&mut seed) % 49) as u32 };
            let placed = place(piece, mm * PIXELS_PER_MM, &mut seed);
            for difference in Figures::of(&scan(mm * PIXELS_PER_MM, &[placed])).differences(&[&alone[nth]]) {
                differences.push(format!("{name} at {:?} on {mm} mm: {difference}", placed.1));
            }
        }
        let two = [round % pieces.len(), (round + 1) % pieces.len()];
        // The first lies on the corner of four blocks of the mask.
        let placed = [(&pieces[two[0]].1, [7_500 + round as u32; 2]), (&pieces[two[1]].1, [11_000, 7_777])];
        for difference in Figures::of(&scan(20 * PIXELS_PER_MM, &placed)).differences(&two.map(|nth| &alone[nth])) {
            differences.push(format!("{} beside {}: {difference}", pieces[two[0]].0, pieces[two[1]].0));
        }
    }
    assert!(differences.is_empty(), "{differences:#?}");
    alone
}

#[test]
fn drawn_tissue_has_the_same_figures_on_any_glass() {
    let drawn = [
        ("pale", pieces::pale()),
        ("strong", pieces::strong()),
        ("loose cells", pieces::loose_cells()),
        ("fat", pieces::fat()),
    ];
    let figures = assert_alike_everywhere(&drawn, 1);
    let share = |nth: usize, pointer: &str| figures[nth].number(Analysis::Tissue, pointer) / pieces::MM2;
    for nth in [0, 1] {
        assert!((0.9..1.03).contains(&share(nth, "/tissue_mm2")), "{}: {}", drawn[nth].0, share(nth, "/tissue_mm2"));
    }
    for (nth, apart_mm) in [(0, 0.026), (1, 0.016), (2, 0.07)] {
        let found = figures[nth].number(Analysis::Ihc, "/cells") * apart_mm * apart_mm / pieces::MM2;
        assert!((0.95..1.1).contains(&found), "{}: {found} of its cells", drawn[nth].0);
        assert!(share(nth, "/fat_mm2") < 0.01, "{}: {} is fat", drawn[nth].0, share(nth, "/fat_mm2"));
    }
    let with_walls = share(3, "/fat_mm2") + share(3, "/tissue_mm2");
    assert!((0.8..1.03).contains(&with_walls), "{with_walls} of the fat");
}

#[test]
#[ignore = "needs real slides"]
fn real_tissue_has_the_same_figures_on_any_glass() {
    let mut pieces = Vec::new();
    for (name, side) in [("CMU-1-Small-Region.svs", 2200), ("histoprep-slide.jpeg", 2400), ("ihc.png", 512)] {
        let Some(slide) = real::open(name) else { return };
        pieces.push((name, RgbImage::from_raw(side, side, slide.region(0, 0, 0, side, side).unwrap().data).unwrap()));
    }
    assert_alike_everywhere(&pieces, 2);
}

#[test]
fn the_hot_spot_and_the_area_of_a_region_do_not_depend_on_the_glass() {
    let piece = pieces::strong();
    let mut shares = Vec::new();
    for (side, corner) in [(1_408, 4), (4_000, 1_030)] {
        let ring = json!([[[0, 0], [side, 0], [side, side], [0, side]]]);
        let result = analyse_in(Analysis::Ihc, &scan(side, &[(&piece, [corner; 2])]), &ring);
        let area = result["tissue_mm2"].as_f64().unwrap() / pieces::MM2;
        assert!((0.9..1.03).contains(&area), "{area} of the piece");
        shares.push(result["hot_spot"]["positive_percent"].as_f64().unwrap());
    }
    assert!((shares[0] - shares[1]).abs() <= 1.0, "{shares:?}");
}

#[test]
fn a_region_reads_only_its_part_of_the_slide_and_only_once() {
    let piece = pieces::strong();
    let slide = scan(20 * PIXELS_PER_MM, &[(&piece, [1_000; 2]), (&piece, [30_000; 2])]);
    let ring = json!([[[-500, -500], [3_000, -500], [3_000, 3_000], [-500, 3_000]]]);
    let result = analyse_in(Analysis::Tissue, &slide, &ring);
    assert_eq!(result["region_mm2"], 2.25, "only what is on the slide counts");

    let geometry = crate::Geometry::from_json(&json!({ "type": "Polygon", "coordinates": ring })).unwrap();
    let region = crate::Region::new(&geometry, &slide).unwrap();
    let memo = CalibrationMemo::default();
    let area_and_memory = |region| {
        let found = memo.calibrate(&slide, region, &mut |_| ControlFlow::Continue(())).unwrap();
        (found.area_of(crate::calibration::Surface::Tissue), memo.len_in_memory())
    };
    let part = area_and_memory(Some(&region));
    let whole = area_and_memory(None);
    assert!(whole.0 > 1.9 * part.0 && whole.1 > part.1, "{part:?}, {whole:?}");
    assert_eq!(area_and_memory(Some(&region)), (part.0, whole.1));
}
