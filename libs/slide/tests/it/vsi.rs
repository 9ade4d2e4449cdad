//! Olympus VSI, on generated files.

use crate::common::{
    FILES, Value,
    archives::{Files, error, open, without, words, zip},
    jpeg2000,
    pixels::{all_samples, at, bmp, difference, downscaled, jpeg, little_endian, picture, whole_level},
};
use microtome_slide::{Rgb, Selection, encode};

const TILE: u32 = 32;
const TILE_SIZE_AT: usize = 92;
const RAW: u32 = 0;
const JPEG: u32 = 2;
const JPEG_2000: u32 = 3;
const PNG: u32 = 8;
const BMP: u32 = 9;
const INTEGERS: u32 = 5;

/// A type, a tag, an optional index and the data.
#[derive(Clone)]
struct Record(u32, u32, Option<u32>, Vec<u8>);

fn set(records: &[Record]) -> Vec<u8> {
    let mut bytes = [b"\x18\0IS".to_vec(), words(&[1, 24, 0, records.len() as u32, 0])].concat();
    for (nth, Record(kind, tag, index, data)) in records.iter().enumerate() {
        let end = (bytes.len() + if index.is_some() { 20 } else { 16 } + data.len()) as u32;
        // With an index, the length counts from 20 bytes into the set.
        let (kind, len) = if index.is_some() { (kind | 1 << 27, end - 20) } else { (*kind, data.len() as u32) };
        bytes.extend(words(&[kind, *tag, if nth + 1 < records.len() { end } else { 0 }, len]));
        bytes.extend([words(index.as_slice()), data.clone()].concat());
    }
    bytes
}

fn volume(tag: u32, index: u32, records: &[Record]) -> Record {
    Record(0x9000_0000, tag, Some(index), set(records))
}

fn properties(tag: u32, records: &[Record]) -> Record {
    Record(0x9000_0001, tag, None, set(records))
}

fn integers(tag: u32, values: &[u32]) -> Record {
    Record(if values.len() == 4 { 259 } else { INTEGERS }, tag, None, words(values))
}

fn doubles(tag: u32, values: &[f64]) -> Record {
    Record(
        if values.len() == 2 { 260 } else { 10 },
        tag,
        None,
        values.iter().flat_map(|value| value.to_le_bytes()).collect(),
    )
}

fn text(tag: u32, text: &str) -> Record {
    Record(8192, tag, None, little_endian(&text.encode_utf16().chain([0]).collect::<Vec<_>>()))
}

/// A stack's records and its tile file.
struct Stack {
    name: &'static str,
    size: (u32, u32),
    origin: (i32, i32),
    /// Sample type, samples per pixel and compression.
    format: [u32; 3],
    dimensions: Vec<Record>,
    /// Coordinates and bytes.
    tiles: Vec<(Vec<u32>, Vec<u8>)>,
}

impl Stack {
    /// Two levels. The image begins `shift` pixels into tile 0, 0. The tile in column 1 and row 1 is missing.
    fn colour(name: &'static str, image: &Rgb, compression: u32, shift: u32) -> Self {
        let mut tiles = Vec::new();
        for level in 0..2 {
            let (image, shift) = (downscaled(image, 1 << level), shift >> level);
            let mut padded =
                Rgb::white((image.width + shift).next_multiple_of(TILE), (image.height + shift).next_multiple_of(TILE));
            padded.paste((shift, shift), &image, (0, 0), (image.width, image.height));
            let places =
                (0..padded.height / TILE).flat_map(|row| (0..padded.width / TILE).map(move |column| (column, row)));
            for (column, row) in places.filter(|place| (*place, level) != ((1, 1), 0)) {
                let tile = padded.crop(column * TILE, row * TILE, TILE, TILE);
                let bgr = || tile.data.chunks(3).flat_map(|pixel| [pixel[2], pixel[1], pixel[0]]).collect();
                tiles.push((vec![column, row, 0, level], if compression == JPEG { jpeg(&tile, true) } else { bgr() }));
            }
        }
        let origin = (-(shift as i32), -(shift as i32));
        Self {
            name,
            size: (image.width, image.height),
            origin,
            format: [2, 3, compression],
            dimensions: Vec::new(),
            tiles,
        }
    }

    fn record(&self, id: u32) -> Record {
        let origin = Record(8199, 2410, None, words(&[self.origin.0 as u32, self.origin.1 as u32, 0]));
        let layout =
            properties(2018, &[integers(2053, &[0, 0, self.size.0, self.size.1]), origin, integers(20005, &[1])]);
        let objective = properties(2043, &[properties(120_114, &[doubles(120_060, &[40.0])])]);
        let settings = [text(2030, self.name), doubles(2019, &[250.0, 500.0]), text(2020, "10^-9m^1"), objective];
        volume(2001, id, &[&[volume(2002, 0, &[layout]), properties(2005, &settings)], &self.dimensions[..]].concat())
    }

    fn tile_file(&self) -> Vec<u8> {
        let [sample_type, count, compression] = self.format;
        let mut header =
            [b"ETS\0".to_vec(), words(&[0x30006, sample_type, count, 4, compression, 90, TILE, TILE, 1])].concat();
        header.resize(228, 0);
        header[108..111].fill(0xee);
        header[148..156].copy_from_slice(&words(&[1, 1]));
        let (mut data, mut table) = (Vec::<u8>::new(), Vec::new());
        for (coordinates, bytes) in &self.tiles {
            let place = [(64 + 228 + data.len()) as u32, 0, bytes.len() as u32, 0];
            table.extend(words(&[&[coordinates.len() as u32], &coordinates[..], &place].concat()));
            data.extend(bytes);
        }
        let (coordinates, table_at) = (self.tiles[0].0.len() as u32, (64 + 228 + data.len()) as u32);
        let first = words(&[64, 3, coordinates, 64, 0, 228, 0, table_at, 0, self.tiles.len() as u32, 0, 0, 0, 0, 0]);
        [b"SIS\0".to_vec(), first, header, data, table].concat()
    }
}

fn vsi(stacks: &[Stack]) -> Files {
    let records: Vec<_> = (1..).zip(stacks).map(|(id, stack)| stack.record(id)).collect();
    let (tree, preview) = (set(&[volume(2000, 0, &records)]), picture(16, 8).data);
    let (pixels_at, directory_at) = (8 + tree.len() as u32, (8 + tree.len() + preview.len()) as u64);
    let fields =
        [(256, 16), (257, 8), (258, 8), (259, 1), (262, 2), (273, pixels_at), (277, 3), (278, 8), (279, 16 * 8 * 3)];
    let directory = FILES[0].directory(&fields.map(|(tag, value)| (tag, Value::Long(vec![value]))), directory_at, 0);
    let main = ("a.vsi".to_owned(), [FILES[0].header(directory_at), tree, preview, directory].concat());
    let tile_files = (1..).zip(stacks).map(|(id, stack)| (format!("_a_/stack{id}/frame_t.ets"), stack.tile_file()));
    [main].into_iter().chain(tile_files).collect()
}

fn tissue() -> Rgb {
    picture(100, 72)
}

pub(crate) fn brightfield() -> Files {
    let label = Stack::colour("Label", &picture(30, 20), RAW, 0);
    vsi(&[label, Stack::colour("40x_01", &tissue(), JPEG, 0), Stack::colour("40x_02", &picture(60, 50), RAW, 6)])
}

/// Three focal planes of two channels, each filled with 1000 times its channel from 1, plus its plane.
pub(crate) fn fluorescent() -> Files {
    let element = |index, records: &[Record]| Record(0x9000_0001, 2008, Some(index), set(records));
    let colors = Record(0x9000_0002, 2004, None, set(&[Record(270, 0x1000_0002, None, vec![0, 0, 0, 255, 128, 0])]));
    let channels = [
        element(0, &[integers(2023, &[4]), text(2021, "DAPI"), colors]),
        element(1, &[integers(2023, &[4]), text(2419, "Cy5")]),
    ];
    let dimensions = vec![volume(2007, 0, &[element(0, &[integers(2023, &[1])])]), volume(2007, 1, &channels)];
    let tile = |z: u32, channel: u32| little_endian(&[(1000 * (channel + 1) + z) as u16; (TILE * TILE) as usize]);
    let tiles = (0..6).map(|nth| (vec![0, 0, nth % 3, nth / 3, 0], tile(nth % 3, nth / 3))).collect();
    vsi(&[Stack { name: "FL", size: (30, 20), origin: (0, 0), format: [4, 1, RAW], dimensions, tiles }])
}

#[test]
fn scans_are_images_and_the_label_is_associated() {
    let slide = open(&brightfield(), &Selection::default());
    assert_eq!((slide.vendor(), slide.mpp(), slide.objective_power()), ("olympus", Some((0.25, 0.5)), Some(40.0)));
    assert_eq!(slide.images().iter().map(|image| &*image.name).collect::<Vec<_>>(), ["40x_01", "40x_02"]);
    assert!(difference(&whole_level(&slide, 0).crop(0, 0, 96, 32), &tissue().crop(0, 0, 96, 32)) < 4.0);
    assert_eq!(at(&whole_level(&slide, 0), 40, 40), [0xee; 3], "where nothing was scanned");
    assert_eq!(slide.associated_image("label").unwrap(), picture(30, 20));
    assert_eq!(slide.associated_image("thumbnail").unwrap(), picture(16, 8));
    let mut tile = Vec::new();
    assert!(slide.native_tile(&zip(&brightfield()), 0, 2, 1, &mut tile).unwrap());
    assert_eq!(tile, jpeg(&tissue().crop(2 * TILE, TILE, TILE, TILE), true));
}

#[test]
fn tiles_may_be_jpeg_2000_png_or_bmp() {
    let size = (jpeg2000::WIDTH, jpeg2000::HEIGHT);
    let image = Rgb { width: size.0, height: size.1, data: jpeg2000::picture() };
    let tiles = [(JPEG_2000, jpeg2000::bytes(jpeg2000::RGB)), (PNG, encode::png(&image).unwrap()), (BMP, bmp(&image))];
    for (compression, tile) in tiles {
        let (format, tiles) = ([2, 3, compression], vec![(vec![0; 4], tile)]);
        let mut files = vsi(&[Stack { name: "40x", size, origin: (0, 0), format, dimensions: Vec::new(), tiles }]);
        files[1].1[TILE_SIZE_AT..][..8].copy_from_slice(&words(&[size.0, size.1]));
        assert_eq!(whole_level(&open(&files, &Selection::default()), 0), image, "compression {compression}");
    }
}

#[test]
fn the_grid_of_tiles_may_begin_outside_the_image() {
    let slide = open(&brightfield(), &Selection { image: Some(1), ..Selection::default() });
    assert_eq!(slide.region(0, 0, 0, 60, 26).unwrap(), picture(60, 26));
    assert_eq!(whole_level(&slide, 1), downscaled(&picture(60, 50), 2));
}

#[test]
fn dimensions_become_channels_and_focal_planes() {
    let slide = open(&fluorescent(), &Selection { z: Some(2), ..Selection::default() });
    let channels: Vec<_> = slide.channels().iter().map(|channel| (&*channel.name, channel.color)).collect();
    assert_eq!(channels, [("DAPI", [0, 128, 255]), ("Cy5", [0, 255, 0])]);
    assert_eq!((slide.focal_planes().count, &all_samples(&slide)[..2]), (3, &[1002, 2002][..]));
}

#[test]
fn missing_and_cut_files_are_named() {
    assert_eq!(
        error(&without(&brightfield(), "3/frame_t.ets")),
        "damaged: the slide's folder lacks _a_/stack3/frame_t.ets"
    );
    assert!(error(&without(&brightfield(), ".vsi")).contains("the .vsi file"));
    let mut cut = brightfield();
    cut[3].1.truncate(1000);
    assert_eq!(error(&cut), "damaged: frame_t.ets is cut short");
}

#[test]
fn a_label_without_a_scan_is_not_tissue() {
    let file = zip(&vsi(&[Stack::colour("Label", &picture(30, 20), RAW, 0)]));
    assert!(microtome_slide::Slide::open(std::sync::Arc::new(file)).unwrap().doubt_about_tissue().is_some());
}

#[test]
fn a_second_tile_file_causes_a_warning() {
    let mut files = brightfield();
    files.push(("_a_/stack2/frame_t_1.ets".into(), files[3].1.clone()));
    assert!(open(&files, &Selection::default()).warnings()[0].contains("several tile files"));
}
