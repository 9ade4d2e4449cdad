//! Files with unusual but valid values give the same result as ordinary ones, or an error that names the cause.

use crate::common::{
    DEFLATE, FILES, JPEG, NONE, TiffImage, TiffKind, TileLayout, Value, compress, image, jpeg2000,
    pixels::{at, difference, jpeg, picture},
};
use microtome_slide::{Rgb, Slide};
use std::sync::Arc;

const FILE: TiffKind = FILES[0];

fn open(bytes: Vec<u8>) -> Slide {
    Slide::open(Arc::new(bytes)).unwrap()
}

fn whole(slide: &Slide) -> Rgb {
    slide.region(0, 0, 0, slide.levels()[0].width as u32, slide.levels()[0].height as u32).unwrap()
}

fn small() -> TiffImage {
    image(FILE, &picture(20, 10), TileLayout::tiles(NONE, 32))
}

fn with_resolution(per_centimetre: &Value) -> Slide {
    let tagged = small().with(282, per_centimetre.clone()).with(283, per_centimetre.clone());
    open(FILE.write(&[tagged.with(296, Value::Short(vec![3]))]))
}

#[test]
fn a_decimal_comma_gives_the_same_resolution_and_magnification() {
    let slide = open(FILE.write(&[small().described("Aperio Image Library|AppMag = 40,000000|MPP = 0,250000")]));
    assert_eq!((slide.mpp(), slide.objective_power()), (Some((0.25, 0.25)), Some(40.0)));
}

#[test]
fn tags_may_have_signed_types() {
    for resolution in [Value::SignedRatio(80_000, 2), Value::SignedRatio(-40_000, -1), Value::SignedLong(40_000)] {
        assert_eq!(with_resolution(&resolution).mpp(), Some((0.25, 0.25)), "{resolution:?}");
    }
    assert_eq!(with_resolution(&Value::Text("40000".into())).mpp(), None);
    assert_eq!(whole(&open(FILE.write(&[small().with(256, Value::SignedLong(20))]))), picture(20, 10));
}

#[test]
fn an_implausible_resolution_is_unknown_and_reported() {
    let slide = with_resolution(&Value::Ratio(10, 1));
    assert_eq!(slide.mpp(), None);
    assert!(slide.warnings().concat().contains("1000.0 × 1000.0 µm"));
    assert!(with_resolution(&Value::Ratio(10_000, 1)).warnings().is_empty());
}

#[test]
fn jpeg_planes_are_rgb_whatever_the_tag_says() {
    let planes = image(FILE, &picture(64, 64), TileLayout { planar: true, ..TileLayout::tiles(JPEG, 64) });
    let slide = open(FILE.write(&[planes.with(262, Value::Short(vec![6]))]));
    assert!(difference(&whole(&slide), &picture(64, 64)) < 2.0);
}

#[test]
fn a_philips_tiff_without_its_xml_is_a_generic_one() {
    let slide = open(FILE.write(&[small().with(305, Value::Text("Philips DP v1.0".into()))]));
    assert_eq!((slide.vendor(), whole(&slide)), ("generic-tiff", picture(20, 10)));
}

#[test]
fn a_file_may_have_thousands_of_images() {
    assert_eq!(open(FILE.write(&vec![small(); 3000])).images().len(), 3000);
}

#[test]
fn strips_may_be_larger_than_the_largest_tile() {
    let (width, height) = (4200, 4101);
    let rows: Vec<u8> = (0..height).flat_map(|y| vec![(y % 251) as u8; width]).collect();
    for (compression, rows_per_strip) in [(NONE, height), (NONE, 4000), (DEFLATE, 4000)] {
        let tags = [(256, width), (257, height), (258, 8), (259, compression.into()), (278, rows_per_strip)];
        let fields = tags.map(|(tag, value)| (tag, Value::Short(vec![value as u16]))).into();
        let tiles = rows.chunks(width * rows_per_strip).map(|strip| compress(strip, compression)).collect();
        let slide = open(FILE.write(&[TiffImage { fields, tiles, striped: true }]));
        let column = slide.region(4199, 3700, 0, 1, 401).unwrap();
        assert!((0..401).all(|y| at(&column, 0, y) == [((3700 + y) % 251) as u8; 3]), "{compression} {rows_per_strip}");
    }
}

#[test]
fn a_jpeg_is_turned_as_its_exif_data_says() {
    let stored = jpeg(&picture(40, 24), true);
    let upright = whole(&open(stored.clone()));
    // Where the stored corners (0, 0) and (39, 0) appear.
    for (orientation, first, second) in
        [(1, (0, 0), (39, 0)), (3, (39, 23), (0, 23)), (6, (23, 0), (23, 39)), (5, (0, 0), (0, 39))]
    {
        let exif = [
            b"\xff\xe1\0\x22Exif\0\0II*\0\x08\0\0\0\x01\0\x12\x01\x03\0\x01\0\0\0".as_slice(),
            &[orientation],
            &[0; 7],
        ];
        let turned = whole(&open([&stored[..2], &exif.concat(), &stored[2..]].concat()));
        assert_eq!((turned.width, turned.height), if orientation < 5 { (40, 24) } else { (24, 40) });
        let corners = [first, second].map(|(x, y)| at(&turned, x, y));
        assert_eq!(corners, [at(&upright, 0, 0), at(&upright, 39, 0)], "{orientation}");
    }
}

#[test]
fn a_jpeg_2000_image_may_lack_its_end_marker_but_not_its_data() {
    let bytes = jpeg2000::bytes(jpeg2000::RGB);
    assert_eq!(whole(&open(bytes[..bytes.len() - 2].to_vec())).data, jpeg2000::picture());
    assert!(open(bytes[..bytes.len() - 40].to_vec()).tile(0, 0, 0).is_err());
}

#[test]
fn unsupported_slide_formats_are_named() {
    let mut olympus = FILE.write(&[small()]);
    olympus[8..12].copy_from_slice(b"\x18\0IS");
    for (head, name) in [
        (b"\xda\xce\xbe\x0a".as_slice(), "Nikon ND2"),
        (b"\x70\0\0\0\x09\0\0\0\x2a\x02\0\0\0<\0L\0", "Leica LIF"),
        (&olympus, "Olympus VSI without its folder"),
        (b"\xef\xbb\xbf[Virtual Microscope Specimen]\r\n", "Hamamatsu VMS"),
        (b"<DataObject ObjectType=\"DPUfsImport\">", "Philips iSyntax"),
        (b"SQLite format 3\0", "SQLite database"),
    ] {
        let error = Slide::open(Arc::new(head.to_vec())).unwrap_err().to_string();
        assert!(error.contains(name), "{error}");
    }
}
