//! Analyses that are limited to a drawn region.

use super::{analyse, synthetic_slide};
use crate::{Analysis, Geometry, Region, Request, SlideShard, steps, test_slides};
use microtome_slide::Slide;
use serde_json::{Value, json};
use std::ops::ControlFlow;

pub(super) fn analyse_in(analysis: Analysis, slide: &Slide, rings: &Value) -> Value {
    let region =
        Region::new(&Geometry::from_json(&json!({ "type": "Polygon", "coordinates": rings })).unwrap(), slide).unwrap();
    let folder = tempfile::tempdir().unwrap();
    let mut request = Request::new(slide, folder.path());
    request.region = Some(&region);
    let measure = |index| {
        steps::measure(analysis, &request, SlideShard { index, count: 2 }, &mut |_| ControlFlow::Continue(())).unwrap()
    };
    steps::merge(analysis, &request, vec![measure(0), measure(1)]).unwrap().result
}

#[test]
fn only_the_nuclei_inside_the_region_and_outside_its_hole_count() {
    // One nucleus in each square of 40 pixels.
    let from_middle = |at: u32| f64::from(at % 40) - 20.0;
    let slide = test_slides::slide(&[(2_000, 1_600)], |x, y| {
        if from_middle(x).hypot(from_middle(y)) < 7.0 { [90, 70, 140] } else { [225, 150, 190] }
    });
    let rings =
        json!([[[400, 400], [1200, 400], [1200, 800], [400, 800]], [[480, 480], [600, 480], [600, 560], [480, 560]]]);
    assert_eq!(analyse_in(Analysis::Nuclei, &slide, &rings)["nuclei"], 20 * 10 - 3 * 2);
}

#[test]
fn two_halves_add_up_to_the_whole_slide() {
    let (slide, _) = synthetic_slide(1_500, 1_300, 9);
    for (analysis, field) in
        [(Analysis::Tissue, "tissue_mm2"), (Analysis::Stain, "tissue_mm2"), (Analysis::Nuclei, "nuclei")]
    {
        let half = |corner: [u32; 2]| {
            analyse_in(analysis, &slide, &json!([[[0, 0], corner, [3_001, 2_600]]]))[field].as_f64().unwrap()
        };
        let (upper, lower, whole) =
            (half([3_001, 0]), half([0, 2_600]), analyse(analysis, &slide)[field].as_f64().unwrap());
        assert!(
            upper.min(lower) > 0.1 * whole && (upper + lower - whole).abs() < 0.001,
            "{analysis:?}: {upper} + {lower}, {whole}"
        );
    }
}

#[test]
fn a_geometry_without_an_area_is_rejected() {
    let slide = test_slides::slide(&[(64, 64)], |_, _| [0; 3]);
    for (kind, coordinates, reason) in [
        ("Point", json!([1, 2]), "Polygon"),
        ("Polygon", json!([]), "empty"),
        ("Polygon", json!([[[1, 2], [3], [5, 6]]]), "x and y"),
        ("Polygon", json!([[[-9, 5], [5, -9], [-9, -9]]]), "outside the slide"),
        ("MultiPolygon", json!([[[1, 2]]]), "not valid"),
    ] {
        let region = Geometry::from_json(&json!({ "type": kind, "coordinates": coordinates }))
            .and_then(|geometry| Region::new(&geometry, &slide));
        assert!(region.unwrap_err().to_string().contains(reason));
    }
}
