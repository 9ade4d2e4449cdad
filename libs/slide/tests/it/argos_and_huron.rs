//! ARGOS AVS and Huron TIFF, on generated files.

use crate::common::{
    DEFLATE, FILES, TiffImage, TiffKind, TileLayout, Value, image,
    pixels::{downscaled, picture},
};
use microtome_slide::{Axis, Rgb, Selection, Slide};
use std::sync::Arc;

const FILE: TiffKind = FILES[0];

fn level(picture: &Rgb) -> TiffImage {
    let resolution = Value::Ratio(40_000, 1);
    let level = image(FILE, picture, TileLayout::tiles(DEFLATE, 64));
    level.with(282, resolution.clone()).with(283, resolution).with(296, Value::Short(vec![3]))
}

fn strips(width: u32, height: u32) -> TiffImage {
    image(FILE, &picture(width, height), TileLayout::strips(DEFLATE, 16))
}

fn plane(z: u32) -> Rgb {
    picture(300, 128).crop(20 * z, 0, 192, 128)
}

pub(crate) fn argos() -> Vec<u8> {
    let xml = "<Argos.Scan.Metadata><MinZ>-1</MinZ><MaxZ>1</MaxZ><ObjectiveMagnification>40</ObjectiveMagnification>\
               <Barcode>B-17</Barcode><Area><X>3</X></Area></Argos.Scan.Metadata>";
    let mut images: Vec<_> = (0..3).flat_map(|z| [level(&plane(z)), level(&downscaled(&plane(z), 2))]).collect();
    images[0] = images[0].clone().with(65000, Value::Text(xml.into()));
    images.extend([strips(30, 20), strips(60, 20)]);
    FILE.write(&images)
}

pub(crate) fn huron() -> Vec<u8> {
    let top = level(&plane(0))
        .with(271, Value::Text("Huron LE176".into()))
        .described("Resolution = 0.25 um\nSource = Bright Field");
    let [label, overview] =
        [(20, 1), (50, 9)].map(|(width, kind)| strips(width, 20).with(254, Value::Long(vec![kind])));
    FILE.write(&[top, strips(30, 20), level(&downscaled(&plane(0), 2)), label, overview])
}

fn associated(slide: &Slide) -> Vec<(&str, u64)> {
    slide.associated().iter().map(|image| (image.name.as_str(), image.width)).collect()
}

#[test]
fn an_argos_slide_opens_at_its_middle_focal_plane() {
    let slide = Slide::open(Arc::new(argos())).unwrap();
    assert_eq!((slide.vendor(), slide.mpp(), slide.objective_power()), ("argos", Some((0.25, 0.25)), Some(40.0)));
    assert_eq!(slide.focal_planes(), Axis { count: 3, index: 1 });
    assert_eq!(slide.region(0, 0, 0, 192, 128).unwrap(), plane(1));
    assert_eq!(associated(&slide), [("thumbnail", 30), ("macro", 60)]);
    assert_eq!([&slide.properties()["openslide.barcode"], &slide.properties()["argos.Area.X"]], ["B-17", "3"]);
    let last = Slide::open_selection(Arc::new(argos()), &Selection { z: Some(2), ..Selection::default() }).unwrap();
    assert_eq!(last.region(0, 0, 1, 96, 64).unwrap(), downscaled(&plane(2), 2));
}

#[test]
fn a_huron_slide_has_its_associated_images() {
    let slide = Slide::open(Arc::new(huron())).unwrap();
    assert_eq!((slide.vendor(), slide.mpp(), slide.levels().len()), ("huron", Some((0.25, 0.25)), 2));
    assert_eq!(associated(&slide), [("thumbnail", 30), ("label", 20), ("macro", 50)]);
    assert_eq!(slide.properties()["huron.Source"], "Bright Field");
}
