//! Hamamatsu VMS and VMU, on generated files.

use crate::common::{
    archives::{Files, error, open, without, words},
    pixels::{all_samples, difference, downscaled, jpeg, little_endian, picture, whole_level},
};
use jpeg_encoder::{ColorType, Encoder, SamplingFactor};
use microtome_slide::{Axis, Rgb, Selection, companion_paths};

const COMMON: &str =
    "SourceLens=20.000000\r\nPhysicalWidth=96000\r\nPhysicalHeight=64000\r\nMacroImage=a_macro.jpg\r\n";

fn tissue() -> Rgb {
    picture(384, 128)
}

/// Returns a JPEG with a restart marker every 16 pixels, and the records of its rows.
fn with_restarts(image: &Rgb) -> (Vec<u8>, Vec<u8>) {
    let mut bytes = Vec::new();
    let mut encoder = Encoder::new(&mut bytes, 92);
    encoder.set_sampling_factor(SamplingFactor::F_1_1);
    encoder.set_restart_interval(2);
    encoder.encode(&image.data, image.width as u16, image.height as u16, ColorType::Rgb).unwrap();
    let scan = bytes.windows(2).position(|pair| pair == b"\xff\xda").unwrap() + 14;
    let after_markers =
        (scan + 2..bytes.len()).filter(|at| bytes[at - 2] == 0xff && (0xd0..0xd8).contains(&bytes[at - 1]));
    let rows = [scan].into_iter().chain(after_markers).step_by(image.width as usize / 16);
    let records = rows.flat_map(|at| words(&[at as u32, 0, 0, 0, 0, 0, 0, 0, 0, 0])).collect();
    (bytes, records)
}

pub(crate) fn vms() -> Files {
    let mut text = format!(
        "[Virtual Microscope Specimen]\r\nNoLayers=1\r\nNoJpegColumns=2\r\nNoJpegRows=2\r\nMapFile=a_map.jpg\r\nOptimisationFile=a.opt\r\n{COMMON}"
    );
    let (mut files, mut offsets) = (Files::new(), Vec::new());
    for (suffix, x, y) in [("", 0, 0), ("(1,0)", 256, 0), ("(0,1)", 0, 80), ("(1,1)", 256, 80)] {
        let (bytes, records) = with_restarts(&tissue().crop(x, y, 256, 80));
        text += &format!("ImageFile{suffix}=a{suffix}.jpg\r\n");
        files.push((format!("a{suffix}.jpg"), bytes));
        offsets.extend(records);
    }
    // Scanners leave out the last row.
    offsets.truncate(offsets.len() - 40);
    let (map, macro_image) = (with_restarts(&downscaled(&tissue(), 8)).0, jpeg(&picture(40, 24), true));
    let others = [("a.opt", offsets), ("a_map.jpg", map), ("a_macro.jpg", macro_image), ("a.vms", text.into())];
    files.extend(others.map(|(name, bytes)| (name.to_owned(), bytes)));
    files
}

fn twelve_bits(image: &Rgb) -> Vec<u16> {
    image.data.iter().map(|sample| u16::from(*sample) << 4 | 9).collect()
}

pub(crate) fn vmu(image: &Rgb) -> Files {
    let ngr = |image: &Rgb, stripe: u32| {
        let stripes = (0..image.width)
            .step_by(stripe as usize)
            .flat_map(|x| twelve_bits(&image.crop(x, 0, stripe, image.height)));
        [
            b"GN\0\0".to_vec(),
            words(&[image.width, image.height, stripe, 0, 0, 32, 0]),
            little_endian(&stripes.collect::<Vec<_>>()),
        ]
        .concat()
    };
    let text = format!(
        "[Uncompressed Virtual Microscope Specimen]\nImageFile=a.ngr\nMapFile=a_map.ngr\nBitsPerPixel=36\nPixelOrder=RGB\n{COMMON}"
    );
    let files = [
        ("a.vmu", text.into()),
        ("a.ngr", ngr(image, 16)),
        ("a_map.ngr", ngr(&downscaled(image, 4), 4)),
        ("a_macro.jpg", jpeg(&picture(40, 24), true)),
    ];
    files.map(|(name, bytes)| (name.to_owned(), bytes)).into()
}

#[test]
fn the_jpegs_of_a_vms_are_joined() {
    let slide = open(&vms(), &Selection::default());
    assert_eq!((slide.vendor(), slide.mpp(), slide.objective_power()), ("hamamatsu", Some((0.25, 0.5)), Some(20.0)));
    assert_eq!(slide.levels().iter().map(|level| level.width).collect::<Vec<_>>(), [384, 192, 96, 48, 24, 12, 6]);
    for level in 0..4 {
        assert!(difference(&whole_level(&slide, level), &downscaled(&tissue(), 1 << level)) < 4.0, "level {level}");
    }
    assert_eq!(slide.associated()[0].name, "macro");
}

#[test]
fn missing_or_wrong_row_offsets_give_the_same_pixels() {
    let mut wrong = vms();
    wrong[4].1.rotate_left(40);
    for files in [without(&vms(), ".opt"), wrong] {
        assert_eq!(
            whole_level(&open(&files, &Selection::default()), 0),
            whole_level(&open(&vms(), &Selection::default()), 0)
        );
    }
}

#[test]
fn a_vmu_has_twelve_bits_and_may_have_focal_planes() {
    let (image, mut files) = (picture(48, 200), vmu(&picture(48, 200)));
    files[0].1.extend(b"ImageFile(-1)=A_MAP.NGR\n");
    let slide = open(&files, &Selection::default());
    assert_eq!((whole_level(&slide, 0), whole_level(&slide, 1)), (image.clone(), downscaled(&image, 4)));
    assert_eq!((all_samples(&slide), slide.focal_planes()), (twelve_bits(&image), Axis { count: 2, index: 1 }));
    assert_eq!(whole_level(&open(&files, &Selection { z: Some(0), ..Selection::default() }), 0), downscaled(&image, 4));
}

#[test]
fn missing_and_cut_files_are_named() {
    assert_eq!(error(&without(&vms(), ",1).jpg")), "damaged: the slide's folder lacks a(0,1).jpg, a(1,1).jpg");
    for (mut files, name) in [(vms(), "a(1,0).jpg"), (vmu(&picture(48, 40)), "a.ngr")] {
        files[1].1.truncate(2000);
        assert_eq!(error(&files), format!("damaged: {name} is cut short"));
    }
    let mut named = companion_paths("a.VMU", &vmu(&picture(48, 40))[0].1).unwrap();
    named.sort();
    assert_eq!(named, ["a.ngr", "a_macro.jpg", "a_map.ngr"]);
}
