//! Tests on a real slide, if available: skin with epithelium, loose and dense stroma, a hair and much bare glass.

use super::analyse;
use crate::Analysis;
use microtome_slide::{FileSource, Slide};
use std::{path::PathBuf, sync::Arc};
use test_requirements::skip;

/// Opens the real slide, or prints a notice and returns `None` if it is missing.
pub(crate) fn slide() -> Option<Slide> {
    open("CMU-1-Small-Region.svs")
}

pub(super) fn open(name: &str) -> Option<Slide> {
    let default_folder = concat!(env!("CARGO_MANIFEST_DIR"), "/../../../shared/data");
    let folder = std::env::var_os("MICROTOME_TEST_DATA").map_or_else(|| PathBuf::from(default_folder), PathBuf::from);
    let path = folder.join(name);
    // Also require the ground truth file, to be sure that this is the right slide.
    for needed in [&path, &folder.join("truth/CMU-1-Small-Region.svs.json")] {
        if !needed.is_file() {
            skip("real slides in MICROTOME_TEST_DATA");
            return None;
        }
    }
    Some(Slide::open(Arc::new(FileSource::open(&path).unwrap())).unwrap())
}

#[test]
#[ignore = "needs real slides"]
fn results_on_a_real_slide_are_plausible() {
    let Some(slide) = slide() else { return };
    let number = |analysis, key: &str| {
        let result = analyse(analysis, &slide);
        key.split('.').fold(&result, |value, key| &value[key]).as_f64().unwrap()
    };
    // About half epithelium and keratin and half stroma, scanned in focus.
    assert!((0.5..0.8).contains(&number(Analysis::Stain, "haematoxylin.share")));
    assert!((0.2..0.35).contains(&number(Analysis::Stain, "haematoxylin.mean")));
    assert!(number(Analysis::Focus, "sharp") > 0.99);
    // On an overlay, the detections are the nuclei of epithelium and stroma, plus some keratin folds.
    assert!((2700.0..3600.0).contains(&number(Analysis::Nuclei, "nuclei")));
}
