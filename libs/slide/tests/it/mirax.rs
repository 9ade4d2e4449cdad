//! MIRAX slides in archives, on generated files.

use crate::common::{
    DEFLATE,
    archives::{Files, error, zip},
    compress,
    pixels::{at, bmp, difference, downscaled, jpeg, picture},
};
use microtome_slide::{Rgb, Slide, encode};
use std::{
    io::{Cursor, Write as _},
    sync::Arc,
};
use zip::{CompressionMethod, ZipWriter, write::SimpleFileOptions};

/// Stored images across and down, their size, and how many make the side of a photo.
const IMAGES: (u32, u32) = (12, 8);
const IMAGE: (u32, u32) = (68, 48);
const DIVISIONS: u32 = 2;
const LEVELS: u32 = 5;
/// The photo that was not taken.
const SKIPPED: (u32, u32) = (4, 1);

#[derive(Debug, Clone, Copy, PartialEq)]
pub(crate) enum Positions {
    Plain,
    Compressed,
    /// Photos overlap by the stated amount.
    Nominal,
    /// An exported slide, without overlaps.
    Grid,
}

impl Positions {
    fn overlap(self) -> u32 {
        if self == Self::Grid { 0 } else { 12 }
    }

    fn of(self, (column, row): (u32, u32)) -> (u32, u32) {
        let jitter = if matches!(self, Self::Plain | Self::Compressed) { (column * 3 + row * 5) % 7 } else { 0 };
        (
            column * (IMAGE.0 * DIVISIONS - self.overlap()) + jitter,
            row * (IMAGE.1 * DIVISIONS - self.overlap()) + jitter / 2,
        )
    }
}

fn tissue() -> Rgb {
    picture(IMAGES.0 * IMAGE.0, IMAGES.1 * IMAGE.1)
}

fn settings(positions: Positions, format: &str) -> String {
    let layer = match positions {
        Positions::Plain => "VIMSLIDE_POSITION_BUFFER",
        Positions::Compressed => "StitchingIntensityLayer",
        _ => "Other layer",
    };
    let mut text = format!(
        "\u{feff}[GENERAL]\nSLIDE_VERSION = 01.03\nSLIDE_ID = id-1\nIMAGENUMBER_X = {}\nIMAGENUMBER_Y = {}\n\
         OBJECTIVE_MAGNIFICATION = 20\nCameraImageDivisionsPerSide = {DIVISIONS}\n\
         [DATAFILE]\nFILE_COUNT = 2\nFILE_0 = Data0000.dat\nFILE_1 = Data0001.dat\n[LABEL]\nBARCODE_IMAGE_TYPE = JPEG\n\
         [HIERARCHICAL]\nINDEXFILE = Index.dat\nHIER_COUNT = 1\nHIER_0_NAME = Slide zoom level\nHIER_0_COUNT = {LEVELS}\n\
         NONHIER_COUNT = 2\nNONHIER_0_NAME = Scan data layer\nNONHIER_0_COUNT = 1\nNONHIER_0_VAL_0 = ScanDataLayer_SlideBarcode\n\
         NONHIER_0_VAL_0_SECTION = LABEL\nNONHIER_1_NAME = {layer}\nNONHIER_1_COUNT = 1\nNONHIER_1_VAL_0 = default\n",
        IMAGES.0, IMAGES.1
    );
    text.extend((0..LEVELS).map(|level| format!("HIER_0_VAL_{level}_SECTION = LEVEL_{level}\n")));
    text.extend((0..LEVELS).map(|level| {
        let (overlap, mpp) = (f64::from(positions.overlap()) / f64::from(1 << level), 0.25 * f64::from(1 << level));
        format!(
            "[LEVEL_{level}]\nIMAGE_CONCAT_FACTOR = {}\nOVERLAP_X = {overlap}\nOVERLAP_Y = {overlap}\n\
             MICROMETER_PER_PIXEL_X = {mpp}\nMICROMETER_PER_PIXEL_Y = {mpp}\nIMAGE_FILL_COLOR_BGR = 16777215\n\
             DIGITIZER_WIDTH = {}\nDIGITIZER_HEIGHT = {}\nIMAGE_FORMAT = {format}\n",
            level.min(1),
            IMAGE.0,
            IMAGE.1
        )
    }));
    text.replace('\n', "\r\n")
}

/// Photographs the tissue, and stores the photos side by side in each level.
pub(crate) fn files(positions: Positions, format: &str) -> Files {
    let photos = (0..IMAGES.1 / DIVISIONS).flat_map(|row| (0..IMAGES.0 / DIVISIONS).map(move |column| (column, row)));
    let (photo_width, photo_height) = (IMAGE.0 * DIVISIONS, IMAGE.1 * DIVISIONS);
    let (tissue, mut side_by_side, mut table) = (tissue(), Rgb::white(16 * IMAGE.0, 16 * IMAGE.1), Vec::new());
    for photo in photos {
        let (x, y) = if photo == SKIPPED { (0, 0) } else { positions.of(photo) };
        table.extend([&[u8::from(photo != SKIPPED)][..], &x.to_le_bytes(), &y.to_le_bytes()].concat());
        if photo != SKIPPED {
            side_by_side.paste(
                (photo.0 * photo_width, photo.1 * photo_height),
                &tissue,
                (x, y),
                (photo_width, photo_height),
            );
        }
    }
    let mut data = [Vec::new(), Vec::new()];
    let mut store = |file: usize, bytes: &[u8]| {
        data[file].extend(bytes);
        [(data[file].len() - bytes.len()) as u32, bytes.len() as u32, file as u32]
    };
    // Each list is one empty page, and one page for each entry.
    let mut lists = Vec::<Vec<Vec<u32>>>::new();
    for scale in (0..LEVELS).map(|level| 1 << level) {
        let level = downscaled(&side_by_side, scale);
        let places = (0..IMAGES.1)
            .step_by(scale as usize)
            .flat_map(|y| (0..IMAGES.0).step_by(scale as usize).map(move |x| (x, y)));
        let images =
            places.filter(|(x, y)| scale > DIVISIONS || (x / DIVISIONS, y / DIVISIONS) != SKIPPED).map(|(x, y)| {
                let image = level.crop(x / scale * IMAGE.0, y / scale * IMAGE.1, IMAGE.0, IMAGE.1);
                let bytes = match format {
                    "JPEG" => jpeg(&image, true),
                    "PNG" => encode::png(&image).unwrap(),
                    _ => bmp(&image),
                };
                [&[y * IMAGES.0 + x][..], &store(y as usize % 2, &bytes)].concat()
            });
        lists.push(images.collect());
    }
    let table = if positions == Positions::Compressed { compress(&table, DEFLATE) } else { table };
    lists.extend([jpeg(&picture(40, 24), true), table].map(|record| vec![[&[0, 0][..], &store(1, &record)].concat()]));

    let head = b"01.02id-1";
    let offset = |words: usize| (head.len() + 4 * words) as u32;
    let mut words = vec![offset(2), offset(2 + LEVELS as usize)];
    words.resize(2 + lists.len(), 0);
    for (index, entries) in lists.iter().enumerate() {
        words[2 + index] = offset(words.len());
        words.extend([0, offset(words.len() + 2)]);
        for (nth, entry) in entries.iter().enumerate() {
            let next = if nth + 1 < entries.len() { offset(words.len() + 2 + entry.len()) } else { 0 };
            words.extend([1, next].iter().chain(entry));
        }
    }
    let index = head.iter().copied().chain(words.into_iter().flat_map(u32::to_le_bytes)).collect();
    let [first, second] = data;
    let preview = jpeg(&picture(32, 16), true);
    let files = [
        ("a.mrxs", preview),
        ("a/Data0000.dat", first),
        ("a/Data0001.dat", second),
        ("a/Index.dat", index),
        ("a/Slidedat.ini", settings(positions, format).into()),
    ];
    files.map(|(path, bytes)| (path.to_owned(), bytes)).into()
}

fn open(bytes: Vec<u8>) -> Slide {
    Slide::open(Arc::new(bytes)).unwrap()
}

#[test]
fn photos_are_stitched_at_their_positions() {
    let kinds = [
        (Positions::Plain, "PNG"),
        (Positions::Compressed, "BMP24"),
        (Positions::Nominal, "PNG"),
        (Positions::Grid, "PNG"),
    ];
    for (positions, format) in kinds {
        let slide = open(zip(&files(positions, format)));
        assert_eq!((slide.vendor(), slide.mpp(), slide.objective_power()), ("mirax", Some((0.25, 0.25)), Some(20.0)));
        assert_eq!(slide.levels()[0].width, u64::from(IMAGES.0 * IMAGE.0 - 5 * positions.overlap()));
        assert_eq!(slide.levels().iter().map(|level| level.downsample).collect::<Vec<_>>(), [1.0, 2.0, 4.0, 8.0, 16.0]);
        assert_eq!(slide.region(16, 208, 0, 640, 128).unwrap(), tissue().crop(16, 208, 640, 128), "{positions:?}");
        for (level, scale) in [(1, 2), (2, 4), (3, 8)] {
            let expected = downscaled(&tissue().crop(16, 16, 464, 320), scale);
            let off = difference(&slide.region(16, 16, level, expected.width, expected.height).unwrap(), &expected);
            // Photos lie between the pixels of these levels, and interpolation blurs the pattern.
            assert!(off < 5.0, "{positions:?}, level {level}: {off}");
        }
        let (x, y) = positions.of(SKIPPED);
        assert_eq!(at(&slide.region((x + 60).into(), (y + 40).into(), 0, 1, 1).unwrap(), 0, 0), [255; 3]);
        assert!(difference(&slide.associated_image("label").unwrap(), &picture(40, 24)) < 4.0);
    }
}

#[test]
fn the_bounds_are_the_rectangle_around_the_photos() {
    let mut files = files(Positions::Nominal, "PNG");
    let bounds = |files: &Files| {
        ["x", "y", "width", "height"]
            .map(|name| open(zip(files)).properties().get(&format!("openslide.bounds-{name}")).cloned())
    };
    assert_eq!(bounds(&files), [const { None }; 4]);
    // Further rows of photos, which were not taken.
    let rows = |count| format!("IMAGENUMBER_Y = {count}");
    let whole = open(zip(&files)).levels()[0].clone();
    let (_, text) = files.iter_mut().find(|(name, _)| name.ends_with("Slidedat.ini")).unwrap();
    *text = String::from_utf8_lossy(text).replace(&rows(IMAGES.1), &rows(2 * IMAGES.1)).into_bytes();
    assert_eq!(bounds(&files), [0, 0, whole.width, whole.height].map(|value| Some(value.to_string())));
}

#[test]
fn jpeg_images_without_overlaps_are_served_unchanged() {
    let bytes = zip(&files(Positions::Grid, "JPEG"));
    let (slide, mut tile) = (open(bytes.clone()), Vec::new());
    assert!(slide.native_tile(&bytes, 0, 1, 2, &mut tile).unwrap());
    assert_eq!(tile, jpeg(&tissue().crop(IMAGE.0, 2 * IMAGE.1, IMAGE.0, IMAGE.1), true));
    assert!(!slide.native_tile(&bytes, 0, SKIPPED.0 * DIVISIONS, SKIPPED.1 * DIVISIONS, &mut tile).unwrap());
}

fn other_zip(files: &Files, method: CompressionMethod) -> Vec<u8> {
    let mut writer = ZipWriter::new(Cursor::new(Vec::new()));
    for (path, bytes) in files {
        let windows_path = format!("scans/{path}").to_uppercase().replace('/', "\\");
        writer.start_file(windows_path, SimpleFileOptions::default().compression_method(method)).unwrap();
        writer.write_all(bytes).unwrap();
    }
    writer.finish().unwrap().into_inner()
}

#[test]
fn archives_of_other_programs_and_decimal_commas_give_the_same_slide() {
    let mut files = files(Positions::Plain, "PNG");
    let expected = open(zip(&files)).tile(1, 0, 0).unwrap();
    files[4].1 = settings(Positions::Plain, "PNG").replace("0.25", "0,25").into();
    let mut tar = tar::Builder::new(Vec::new());
    for (path, bytes) in &files {
        let mut header = tar::Header::new_gnu();
        header.set_size(bytes.len() as u64);
        tar.append_data(&mut header, path, &bytes[..]).unwrap();
    }
    for archive in [tar.into_inner().unwrap(), other_zip(&files, CompressionMethod::Stored)] {
        let slide = open(archive);
        assert_eq!((slide.tile(1, 0, 0).unwrap(), slide.mpp()), (expected.clone(), Some((0.25, 0.25))));
    }
    let compressed = Slide::open(Arc::new(other_zip(&files, CompressionMethod::Deflated))).unwrap_err();
    assert!(compressed.to_string().contains("zip -0"), "{compressed}");
}

#[test]
fn missing_and_cut_files_are_named() {
    let whole = files(Positions::Plain, "JPEG");
    let without = |gone: &[usize]| {
        (0..whole.len()).filter(|index| !gone.contains(index)).map(|index| whole[index].clone()).collect()
    };
    assert_eq!(error(&without(&[2, 3])), "damaged: the slide's folder lacks Index.dat, Data0001.dat");
    assert!(error(&without(&[1, 2, 3, 4])).contains("the folder of a.mrxs"));
    for (index, name) in [(1, "Data0000.dat"), (3, "Index.dat")] {
        let mut cut = whole.clone();
        cut[index].1.truncate(whole[index].1.len() / 2);
        assert_eq!(error(&cut), format!("damaged: {name} is cut short"));
    }
    assert!(error(&vec![("notes.txt".to_owned(), b"text".to_vec())]).starts_with("not a slide"));
}

#[test]
fn pages_of_the_index_cannot_form_a_loop() {
    let mut files = files(Positions::Plain, "JPEG");
    let first_page = 9 + 4 * (2 + LEVELS as usize + 2);
    files[3].1[first_page + 4..][..4].copy_from_slice(&(first_page as u32).to_le_bytes());
    assert!(error(&files).contains("loop"));
}

/// `stored` has each filter's place in the images.
pub(crate) fn fluorescent(stored: &[u32]) -> Files {
    let mut text = settings(Positions::Plain, "PNG").replace("HIER_COUNT = 1", "HIER_COUNT = 2");
    text += &format!(
        "[GENERAL]\nSLIDE_TYPE = SLIDE_TYPE_FLUORESCENCE\n[HIERARCHICAL]\nHIER_1_NAME = Slide filter level\nHIER_1_COUNT = {}\n",
        stored.len()
    );
    text.extend(stored.iter().enumerate().map(|(nth, stored)| {
        format!("[HIERARCHICAL]\nHIER_1_VAL_{nth}_SECTION = F{nth}\n[F{nth}]\nFILTER_NAME = Dye {nth}\nCOLOR_B = 255\nSTORING_CHANNEL_NUMBER = {stored}\n")
    }));
    let mut files = files(Positions::Plain, "PNG");
    files[4].1 = text.into();
    files
}

#[test]
fn the_filters_of_a_fluorescence_scan_are_channels() {
    let slide = open(zip(&fluorescent(&[2, 0])));
    assert_eq!((&*slide.channels()[1].name, slide.channels()[1].color), ("Dye 1", [0, 0, 255]));
    let [red, _, blue] = at(&tissue(), 20, 30);
    assert_eq!(slide.samples(20, 30, 0, 1, 1).unwrap().data, [red.into(), blue.into()] as [u16; 2]);
    assert!(open(zip(&fluorescent(&[0, 1, 2, 0]))).warnings()[0].ends_with("The scan has 1 more."));
}

#[test]
fn further_focal_planes_cause_a_warning() {
    for count in [1, 2] {
        let layer = format!("HIER_COUNT = 2\nHIER_1_NAME = Microscope focus level\nHIER_1_COUNT = {count}");
        let mut files = files(Positions::Plain, "PNG");
        files[4].1 = settings(Positions::Plain, "PNG").replace("HIER_COUNT = 1", &layer).into();
        assert_eq!(open(zip(&files)).warnings().len(), count - 1);
    }
}
