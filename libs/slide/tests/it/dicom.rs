//! DICOM slides, on generated files.

use crate::common::{
    archives::{Files, error, zip},
    jpeg2000,
    pixels::{all_samples, difference, downscaled, jpeg, little_endian, pattern, picture, whole_level},
};
use microtome_slide::{Axis, Rgb, Selection, Slide};
use std::{collections::BTreeMap, sync::Arc};

const SLIDE_CLASS: &str = "1.2.840.10008.5.1.4.1.1.77.1.6";
const PLAIN: &str = "1.2.840.10008.1.2.1";
const JPEG: &str = "1.2.840.10008.1.2.4.50";
const JPEG_LS: &str = "1.2.840.10008.1.2.4.80";
const TILE: u32 = 64;
const ITEM: u32 = 0xfffe_e000;
const PIXEL_DATA: u32 = 0x7fe0_0010;
const END_OF_SEQUENCE: &[u8] = b"\xfe\xff\xdd\xe0\0\0\0\0";

fn header(tag: u32, form: &str, len: u32) -> Vec<u8> {
    let len = match form {
        "" => len.to_le_bytes().to_vec(),
        "OB" | "SQ" | "UN" => [&[0; 2][..], &len.to_le_bytes()].concat(),
        _ => (len as u16).to_le_bytes().to_vec(),
    };
    [&((tag >> 16) as u16).to_le_bytes()[..], &(tag as u16).to_le_bytes(), form.as_bytes(), &len].concat()
}

fn element(tag: u32, form: &str, value: impl AsRef<[u8]>) -> Vec<u8> {
    let mut value = value.as_ref().to_vec();
    value.resize(value.len().next_multiple_of(2), if matches!(form, "" | "OB" | "UI") { 0 } else { b' ' });
    [header(tag, form, value.len() as u32), value].concat()
}

fn items(items: &[Vec<u8>]) -> Vec<u8> {
    items.iter().flat_map(|item| element(ITEM, "", item)).collect()
}

fn sequence(tag: u32, content: &[Vec<u8>]) -> Vec<u8> {
    element(tag, "SQ", items(content))
}

fn open_ended(tag: u32, form: &str, content: &[Vec<u8>]) -> Vec<u8> {
    [header(tag, form, u32::MAX), items(content), END_OF_SEQUENCE.to_vec()].concat()
}

/// The encoded elements of one file, by tag.
#[derive(Clone)]
struct DicomFile {
    syntax: &'static str,
    elements: BTreeMap<u32, Vec<u8>>,
}

impl DicomFile {
    fn new(
        kind: &str,
        (width, height): (u32, u32),
        tile: (u32, u32),
        syntax: &'static str,
        frames: &[Vec<u8>],
    ) -> Self {
        let spacing = sequence(0x0028_9110, &[element(0x0028_0030, "DS", "0.0005\\0.00025")]);
        let path = [element(0x0028_2000, "OB", "profile!"), element(0x0048_0112, "DS", "40")].concat();
        let mut file = Self { syntax, elements: BTreeMap::new() }
            .with(0x0008_0008, "CS", format!("ORIGINAL\\PRIMARY\\{kind}\\NONE"))
            .with(0x0008_0016, "UI", SLIDE_CLASS)
            .with(0x0008_0018, "UI", format!("1.2.3.{width}"))
            .with(0x0010_0010, "PN", "Secret^Name")
            .with(0x0020_000e, "UI", "1.2.3")
            .with(0x0020_9311, "CS", "TILED_FULL")
            .with(0x0028_0004, "CS", if syntax == JPEG { "YBR_FULL_422" } else { "RGB" })
            .with(0x0048_0006, "UL", width.to_le_bytes())
            .with(0x0048_0007, "UL", height.to_le_bytes())
            .with(0x0048_0303, "UL", 1u32.to_le_bytes())
            .with_frames(frames);
        for (element, value) in
            [(2, 3), (6, 0), (0x10, tile.1), (0x11, tile.0), (0x100, 8), (0x101, 8), (0x102, 7), (0x103, 0)]
        {
            file = file.with(0x0028_0000 + element, "US", (value as u16).to_le_bytes());
        }
        file.elements.insert(0x0048_0105, open_ended(0x0048_0105, "SQ", &[path]));
        file.elements.insert(0x5200_9229, sequence(0x5200_9229, &[spacing]));
        file
    }

    fn level(image: &Rgb, syntax: &'static str) -> Self {
        Self::new("VOLUME", (image.width, image.height), (TILE, TILE), syntax, &frames(image, syntax))
    }

    fn with(mut self, tag: u32, form: &str, value: impl AsRef<[u8]>) -> Self {
        self.elements.insert(tag, element(tag, form, value));
        self
    }

    fn with_frames(mut self, frames: &[Vec<u8>]) -> Self {
        let pixels = match self.syntax {
            PLAIN => element(PIXEL_DATA, "OB", frames.concat()),
            _ => open_ended(PIXEL_DATA, "OB", &[&[Vec::new()], frames].concat()),
        };
        self.elements.insert(PIXEL_DATA, pixels);
        self.with(0x0028_0008, "IS", frames.len().to_string())
    }

    /// Takes the column, row and focus of each frame.
    fn sparse(mut self, places: &[(u32, u32, &str)]) -> Self {
        let groups = places.iter().map(|(column, row, z)| {
            let [column, row] = [(0x0048_021e, column), (0x0048_021f, row)]
                .map(|(tag, at)| element(tag, "SL", (at * TILE + 1).to_le_bytes()));
            sequence(0x0048_021a, &[[element(0x0040_074a, "DS", z), column, row].concat()])
        });
        self.elements.insert(0x5200_9230, sequence(0x5200_9230, &groups.collect::<Vec<_>>()));
        self.with(0x0020_9311, "CS", "TILED_SPARSE")
    }

    /// Makes it a file of 16-bit grey with these optical paths.
    fn fluorescent(mut self, paths: &[(&str, &str)]) -> Self {
        let items =
            paths.iter().map(|(id, name)| [element(0x0048_0106, "SH", id), element(0x0048_0107, "ST", name)].concat());
        self.elements.insert(0x0048_0105, sequence(0x0048_0105, &items.collect::<Vec<_>>()));
        self.with(0x0028_0002, "US", [1, 0])
            .with(0x0028_0004, "CS", "MONOCHROME2")
            .with(0x0028_0100, "US", [16, 0])
            .with(0x0028_0101, "US", [16, 0])
            .with(0x0048_0302, "UL", (paths.len() as u32).to_le_bytes())
    }

    fn bytes(&self) -> Vec<u8> {
        let meta = [
            element(0x0002_0001, "OB", [0, 1]),
            element(0x0002_0002, "UI", SLIDE_CLASS),
            element(0x0002_0010, "UI", self.syntax),
        ]
        .concat();
        let head =
            [vec![0; 128], b"DICM".to_vec(), element(0x0002_0000, "UL", (meta.len() as u32).to_le_bytes()), meta];
        head.iter().chain(self.elements.values()).flatten().copied().collect()
    }
}

fn frames(image: &Rgb, syntax: &str) -> Vec<Vec<u8>> {
    let corners = (0..image.height)
        .step_by(TILE as usize)
        .flat_map(|y| (0..image.width).step_by(TILE as usize).map(move |x| (x, y)));
    let frames = corners.map(|corner| {
        let mut tile = Rgb::white(TILE, TILE);
        tile.paste((0, 0), image, corner, (TILE, TILE));
        if syntax == JPEG { jpeg(&tile, true) } else { tile.data }
    });
    frames.collect()
}

fn named(files: &[DicomFile]) -> Files {
    files.iter().enumerate().map(|(index, file)| (format!("series/{index}.dcm"), file.bytes())).collect()
}

fn tissue() -> Rgb {
    picture(200, 128)
}

/// A label, a full level of JPEG frames, and a sparse uncompressed one that lacks its second tile.
pub(crate) fn series() -> Files {
    let label = DicomFile::new("LABEL", (40, 24), (40, 24), PLAIN, &[picture(40, 24).data]);
    let half = downscaled(&tissue(), 2);
    let sparse = DicomFile::level(&half, PLAIN).with_frames(&frames(&half, PLAIN)[..1]).sparse(&[(0, 0, "0")]);
    named(&[label.with(0x2200_0005, "LT", "B-17"), sparse, DicomFile::level(&tissue(), JPEG)])
}

fn open(bytes: Vec<u8>, z: Option<usize>) -> Slide {
    Slide::open_selection(Arc::new(bytes), &Selection { z, ..Selection::default() }).unwrap()
}

#[test]
fn a_series_has_its_levels_label_and_profile() {
    let bytes = zip(&series());
    let slide = open(bytes.clone(), None);
    assert_eq!((slide.vendor(), slide.mpp(), slide.objective_power()), ("dicom", Some((0.25, 0.5)), Some(40.0)));
    assert!(difference(&whole_level(&slide, 0), &tissue()) < 4.0);
    let mut half = downscaled(&tissue(), 2);
    half.paste((TILE, 0), &Rgb::white(TILE, TILE), (0, 0), (TILE, TILE));
    assert_eq!(whole_level(&slide, 1), half);
    assert_eq!(slide.associated_image("label").unwrap(), picture(40, 24));
    assert_eq!(slide.icc_profile().unwrap().unwrap(), b"profile!");
    assert_eq!(slide.properties()["openslide.barcode"], "B-17");
    assert!(!format!("{:?}", slide.properties()).contains("Secret"));
    let mut tile = Vec::new();
    assert!(slide.native_tile(&bytes, 0, 1, 1, &mut tile).unwrap() && tile.starts_with(&frames(&tissue(), JPEG)[5]));
}

#[test]
fn icons_and_private_sequences_are_skipped() {
    let mut file = DicomFile::level(&tissue(), PLAIN);
    let icon = [element(0x0028_0010, "US", [9, 0]), open_ended(PIXEL_DATA, "OB", &[Vec::new(), b"icon".to_vec()])];
    file.elements.insert(0x0088_0200, open_ended(0x0088_0200, "SQ", &[icon.concat()]));
    file.elements.insert(0x0009_1001, open_ended(0x0009_1001, "UN", &[element(0x0028_0011, "", [9, 0])]));
    assert_eq!(whole_level(&open(file.bytes(), None), 0), tissue());
}

#[test]
fn focal_planes_are_found_in_full_and_sparse_files() {
    let planes = [0, 10, 20].map(|shift| picture(100, 64).crop(shift, 0, 64, 64));
    let file =
        |order: [usize; 3]| DicomFile::level(&planes[0], PLAIN).with_frames(&order.map(|z| planes[z].data.clone()));
    let full = file([0, 1, 2]).with(0x0048_0303, "UL", 3u32.to_le_bytes());
    let sparse = file([2, 0, 1]).sparse(&[(0, 0, "1.5"), (0, 0, "-1.5"), (0, 0, "0")]);
    for file in [full, sparse] {
        for (z, index) in [(None, 1), (Some(0), 0), (Some(2), 2)] {
            let slide = open(file.bytes(), z);
            assert_eq!(
                (slide.focal_planes(), whole_level(&slide, 0)),
                (Axis { count: 3, index }, planes[index].clone())
            );
        }
    }
}

#[test]
fn frames_may_be_split_into_fragments_and_over_files() {
    let (level, all) = (DicomFile::level(&tissue(), JPEG), frames(&tissue(), JPEG));
    let expected = whole_level(&open(level.bytes(), None), 0);
    let halves: Vec<Vec<u8>> = all.iter().flat_map(|frame| [frame[..100].to_vec(), frame[100..].to_vec()]).collect();
    let table = (0..all.len()).flat_map(|frame| (items(&halves[..2 * frame]).len() as u32).to_le_bytes()).collect();
    let mut fragmented = level.clone();
    fragmented.elements.insert(PIXEL_DATA, open_ended(PIXEL_DATA, "OB", &[vec![table], halves].concat()));
    assert_eq!(whole_level(&open(fragmented.bytes(), None), 0), expected);

    let parts = [(5, &all[5..]), (0, &all[..5])].map(|(before, frames): (u32, _)| {
        let part = level.clone().with_frames(frames).with(0x0008_0018, "UI", format!("1.2.{before}"));
        part.with(0x0020_9161, "UI", "1.2.4").with(0x0020_9228, "UL", before.to_le_bytes())
    });
    assert_eq!(whole_level(&open(zip(&named(&parts)), None), 0), expected);
    assert!(error(&named(&parts[1..])).contains("has 5 of 8 frames"));
}

#[test]
fn jpeg_2000_frames_are_converted_once() {
    let size = (jpeg2000::WIDTH, jpeg2000::HEIGHT);
    let file = DicomFile::new("VOLUME", size, size, "1.2.840.10008.1.2.4.90", &[jpeg2000::bytes(jpeg2000::RGB)]);
    assert_eq!(whole_level(&open(file.with(0x0028_0004, "CS", "YBR_RCT").bytes(), None), 0).data, jpeg2000::picture());
}

#[test]
fn what_cannot_be_shown_whole_is_named() {
    let level = DicomFile::level(&tissue(), JPEG);
    let other = level.clone().with(0x0008_0018, "UI", "1.9");
    let mut cut = series();
    cut[2].1.truncate(3000);
    for (files, reason) in [
        (cut, "series/2.dcm: it is cut short"),
        (series()[..1].to_vec(), "the files of its levels are missing"),
        (named(&[level.clone(), other.with(0x0020_000e, "UI", "1.8")]), "several DICOM series"),
        (named(&[DicomFile { syntax: "1.2.840.10008.1.2.4.70", ..level }]), "lossless JPEG"),
    ] {
        assert!(error(&files).contains(reason), "{}", error(&files));
    }
}

fn small(syntax: &'static str, frames: &[Vec<u8>]) -> DicomFile {
    DicomFile::new("VOLUME", (40, 24), (40, 24), syntax, frames)
}

pub(crate) fn jpeg_ls() -> Vec<u8> {
    small(JPEG_LS, &[include_bytes!("../files/rgb.jls").into()]).bytes()
}

#[test]
fn jpeg_ls_frames_are_decoded() {
    assert_eq!(all_samples(&open(jpeg_ls(), None)), pattern(40, 24, 3, 8));
    let grey = small(JPEG_LS, &[include_bytes!("../files/grey.jls").into()]).fluorescent(&[("1", "")]);
    assert_eq!(all_samples(&open(grey.bytes(), None)), pattern(40, 24, 1, 16));
    let near = all_samples(&open(small(JPEG_LS, &[include_bytes!("../files/rgb-near-2.jls").into()]).bytes(), None));
    assert_eq!(near.iter().zip(pattern(40, 24, 3, 8)).map(|(a, b)| a.abs_diff(b)).max(), Some(2));
    let cut = open(small(JPEG_LS, &[include_bytes!("../files/rgb.jls")[..200].into()]).bytes(), None);
    assert!(cut.tile(0, 0, 0).unwrap_err().to_string().contains("cut short"));
}

/// Each frame is filled with 1000 times its channel from 1, plus its focal plane.
fn filled(channel: u16, z: u16) -> Vec<u8> {
    little_endian(&[1000 * channel + z; 40 * 24])
}

pub(crate) fn two_channels() -> Vec<u8> {
    let file = small(PLAIN, &[filled(1, 0), filled(1, 1), filled(2, 0), filled(2, 1)]);
    file.fluorescent(&[("2", "DAPI"), ("10", "FITC")]).with(0x0048_0303, "UL", 2u32.to_le_bytes()).bytes()
}

#[test]
fn channels_and_focal_planes_may_share_a_file_or_have_their_own() {
    let own_files = [(2, 1), (1, 1), (2, 0), (1, 0)].map(|(channel, z)| {
        let mut file =
            small(PLAIN, &[filled(channel, z)]).fluorescent(&[[("2", "DAPI"), ("10", "FITC")][channel as usize - 1]]);
        file.elements.insert(0x0048_0008, sequence(0x0048_0008, &[element(0x0040_074a, "DS", z.to_string())]));
        file.with(0x0008_0018, "UI", format!("1.{}.{channel}", 5 - z))
    });
    for bytes in [two_channels(), zip(&named(&own_files))] {
        let slide = open(bytes, Some(1));
        assert_eq!(slide.channels().iter().map(|channel| &*channel.name).collect::<Vec<_>>(), ["DAPI", "FITC"]);
        assert_eq!((slide.focal_planes().count, &all_samples(&slide)[..2]), (2, &[1001, 2001][..]));
    }
}
