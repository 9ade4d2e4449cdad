//! Sakura SVSLIDE, on a file that the SQLite library has written.

use crate::common::pixels::{at, difference, pattern, whole_level};
use microtome_slide::{Axis, Rgb, Selection, Slide, SlideError};
use std::sync::Arc;

pub(crate) const FILE: &[u8] = include_bytes!("../files/sakura.svslide");

fn tissue() -> Rgb {
    Rgb { width: 80, height: 60, data: pattern(80, 60, 3, 8).into_iter().map(|sample| sample as u8).collect() }
}

#[test]
fn three_grey_jpegs_make_a_tile() {
    let slide = Slide::open(Arc::new(FILE.to_vec())).unwrap();
    assert_eq!((slide.vendor(), slide.mpp(), slide.objective_power()), ("sakura", Some((0.5, 0.5)), Some(20.0)));
    assert_eq!(slide.levels().iter().map(|level| level.width).collect::<Vec<_>>(), [80, 40]);
    assert!(difference(&whole_level(&slide, 0).crop(0, 32, 80, 28), &tissue().crop(0, 32, 80, 28)) < 4.0);
    assert_eq!(at(&whole_level(&slide, 0), 40, 10), [255; 3], "where nothing was scanned");
    assert_eq!(slide.properties()["sakura.Description"], "Niere, Färbung");
    assert_eq!(["label", "thumbnail"].map(|name| slide.associated_image(name).unwrap().width), [40, 16]);

    let other =
        Slide::open_selection(Arc::new(FILE.to_vec()), &Selection { z: Some(1), ..Selection::default() }).unwrap();
    assert_eq!(other.focal_planes(), Axis { count: 2, index: 1 });
    assert!(difference(&other.tile(0, 1, 0).unwrap(), &tissue().crop(32, 0, 32, 32)) < 4.0);
}

#[test]
fn a_cut_slide_is_damaged_and_another_database_is_no_slide() {
    assert!(matches!(Slide::open(Arc::new(FILE[..FILE.len() / 2].to_vec())), Err(SlideError::Damaged(_))));
    let mut other = FILE.to_vec();
    for at in (0..FILE.len()).filter(|at| FILE[*at..].starts_with(b"DataManager")) {
        other[at] = b'X';
    }
    assert!(matches!(Slide::open(Arc::new(other)), Err(SlideError::NotASlide(_))));
}
