//! Malformed files: loops, absurd sizes, truncation and random damage. The reader must quickly return pixels or an
//! error, without allocating the declared sizes.

use crate::common::{
    DEFLATE, FILES, JPEG, LZW, NONE, PACKBITS, TiffImage, TileLayout, Value, WEBP, ZSTD, compress, field_at, image,
    jpeg2000,
    memory_and_cpu_usage::{Cost, cost},
    pixels::{downscaled, picture, webp},
    real_slide_files,
};
use microtome_slide::{
    Rgb, Slide, SlideError,
    deep_zoom::DeepZoom,
    iiif::{Plan, Request, Version},
};
use std::{sync::Arc, time::Duration};

const FILE: crate::common::TiffKind = FILES[0];

/// Exercises every read operation and returns the first error.
fn read_everything(bytes: &[u8]) -> Result<(), SlideError> {
    let source: Arc<Vec<u8>> = Arc::new(bytes.to_vec());
    let slide = Slide::open(source.clone())?;
    let mut result = Ok(());
    let mut keep = |tried: Result<(), SlideError>| {
        if result.is_ok() {
            result = tried;
        }
    };
    for (index, level) in slide.levels().iter().enumerate() {
        let last = (level.columns - 1, level.rows - 1);
        for (column, row) in [(0, 0), last] {
            let mut out = Vec::new();
            keep(slide.native_tile(&*source, index, column, row, &mut out).map(drop));
            keep(slide.tile(index, column, row).map(|tile| {
                assert_eq!(tile.data.len(), level.tile_width as usize * level.tile_height as usize * 3);
            }));
        }
        keep(slide.region(-3, -3, index, 100, 100).map(drop));
        keep(slide.region(level.width as i64 / 2, level.height as i64 / 2, index, 200, 50).map(drop));
    }
    for associated in slide.associated() {
        keep(slide.associated_image(&associated.name).map(drop));
    }
    keep(slide.icc_profile().map(drop));
    keep(DeepZoom::new(&slide, None, 0).tile(&slide, 0, 0, 0).map(drop));
    let overlapping = DeepZoom::new(&slide, Some(254), 1);
    keep(overlapping.transcode(&slide, overlapping.levels() - 1, 0, 0, 85).map(drop));
    result
}

/// Memory limit in bytes for a small file: a tile of 16 Mi pixels with eight 16-bit samples, plus its RGB pixels.
const MEMORY_MAX: u64 = 400 << 20;
/// Time limit for all operations on a small file.
const TIME_MAX: Duration = Duration::from_secs(2);

pub(crate) fn within_limits<T>(what: &str, work: impl FnOnce() -> T) -> T {
    let (done, Cost { peak, time, .. }) = cost(work);
    assert!(peak < MEMORY_MAX && time < TIME_MAX, "{what}: {} MiB, {} ms", peak >> 20, time.as_millis());
    done
}

fn level(compression: u16) -> TiffImage {
    image(FILE, &picture(150, 100), TileLayout::tiles(compression, 64)).described("Aperio Library |MPP = 0.5")
}

/// Builds a file with levels and associated images that is small enough to mutate at every byte.
fn full_featured_file(compression: u16) -> Vec<u8> {
    let top = picture(40, 30);
    let level = |picture: &Rgb| match compression {
        33005 => {
            let image = image(FILE, picture, TileLayout { tile_height: 12, ..TileLayout::tiles(compression, 16) });
            TiffImage { tiles: vec![jpeg2000::bytes(jpeg2000::RGB); image.tiles.len()], ..image }
        }
        _ => image(FILE, picture, TileLayout::tiles(compression, 16)),
    };
    let small = level(&downscaled(&top, 2));
    let associated =
        |name: &str| image(FILE, &picture(12, 9), TileLayout::strips(LZW, 4)).described(&format!("Aperio\n{name}"));
    FILE.write(&[
        level(&top).described("Aperio Library |MPP = 0.5"),
        associated("1x1 -> 1x1"),
        small,
        associated("label"),
        associated("macro"),
    ])
}

#[test]
fn truncation_at_any_byte_is_an_error() {
    for file in FILES {
        for compression in [NONE, LZW, DEFLATE, JPEG, PACKBITS, ZSTD, WEBP] {
            let images = [image(file, &picture(40, 30), TileLayout::tiles(compression, 16))];
            let bytes = file.write(&images);
            read_everything(&bytes).unwrap();
            for len in 0..bytes.len() {
                assert!(
                    read_everything(&bytes[..len]).is_err(),
                    "{len} of {} bytes of {file:?} {compression}",
                    bytes.len()
                );
            }
        }
    }
}

#[test]
fn random_damage_causes_no_panic_hang_or_large_allocation() {
    let mut seed = 1u64;
    let mut random = |below: usize| {
        seed = seed.wrapping_mul(6364136223846793005).wrapping_add(1442695040888963407);
        (seed >> 33) as usize % below
    };
    let jpeg_2000 = 33005;
    for compression in [NONE, LZW, DEFLATE, JPEG, PACKBITS, ZSTD, WEBP, jpeg_2000] {
        let whole = full_featured_file(compression);
        read_everything(&whole).unwrap();
        for round in (0..1500).step_by(test_requirements::quick_or_long(5, 1)) {
            let mut bytes = whole.clone();
            // Change one byte systematically and up to two more at random.
            for change in 0..=round % 3 {
                let at = if change == 0 { round * 7 % bytes.len() } else { random(bytes.len()) };
                bytes[at] = [0, 1, 0x7f, 0x80, 0xff, random(256) as u8][random(6)];
            }
            let _result = within_limits(&format!("{compression} round {round}"), || read_everything(&bytes));
        }
    }
}

fn assert_rejected(bytes: &[u8], part: &str) {
    match within_limits(part, || read_everything(bytes)) {
        Err(error) => assert!(error.to_string().contains(part), "{part}: {error}"),
        Ok(()) => panic!("{part}: accepted"),
    }
}

/// Overwrites a LONG of a classic little-endian file.
fn put(bytes: &mut [u8], at: usize, value: u32) {
    bytes[at..at + 4].copy_from_slice(&value.to_le_bytes());
}

#[test]
fn directory_loops_are_rejected() {
    let mut bytes = FILE.write(&[level(NONE), level(NONE)]);
    let first = u32::from_le_bytes(bytes[4..8].try_into().unwrap());
    let next = |bytes: &[u8], at: u32| at as usize + 2 + 12 * usize::from(bytes[at as usize]);
    let at = next(&bytes, first);
    let second = u32::from_le_bytes(bytes[at..at + 4].try_into().unwrap());
    let last = next(&bytes, second);
    for to in [first, second] {
        put(&mut bytes, last, to);
        assert_rejected(&bytes, "loop");
    }
    put(&mut bytes, last, 0xffff_fff0);
    assert_rejected(&bytes, "outside the file");
}

#[test]
fn too_many_directories_or_fields_are_rejected() {
    let one = TiffImage::default().with(256, Value::Long(vec![1]));
    assert_rejected(&FILE.write(&vec![one; 50_001]), "more than 50000 images");
    let fields = (1..=1001).fold(TiffImage::default(), |image, tag| image.with(tag, Value::Long(vec![1])));
    assert_rejected(&FILE.write(&[fields]), "declares 1001 fields");
}

#[test]
fn sizes_and_counts_beyond_the_file_are_rejected() {
    let with = |tag: u16, value: u32| FILE.write(&[level(NONE).with(tag, Value::Long(vec![value]))]);
    assert_rejected(&with(256, 0), "a size in pixels, is 0");
    assert_rejected(&with(322, 0), "a size in pixels, is 0");
    assert_rejected(&with(256, u32::MAX), "table entries");
    assert_rejected(&with(322, 65520), "cannot hold");
    let huge = level(NONE).with(322, Value::Long(vec![65520])).with(323, Value::Long(vec![65520]));
    assert_rejected(&FILE.write(&[huge]), "tiles of 65520 × 65520");
    let strips = image(FILE, &picture(50, 50), TileLayout::strips(NONE, 50));
    let strips = strips.with(256, Value::Long(vec![1 << 16])).with(257, Value::Long(vec![1 << 16]));
    assert_rejected(&FILE.write(&[strips.with(278, Value::Long(vec![u32::MAX]))]), "strips of 65536 × 65536");

    // A field that declares more values than the file has bytes.
    for (tag, part) in
        [(324, "tag 324 declares"), (325, "tag 325 declares"), (270, "tag 270 declares"), (258, "tag 258")]
    {
        let mut bytes = FILE.write(&[level(NONE)]);
        let at = field_at(&bytes, 0, tag);
        put(&mut bytes, at - 4, 0x7fff_ffff);
        assert_rejected(&bytes, part);
    }
    let mut bytes = FILE.write(&[level(JPEG)]);
    let at = field_at(&bytes, 0, 347);
    put(&mut bytes, at - 4, 0x7fff_ffff);
    assert_rejected(&bytes, "tag 347 has");
}

#[test]
fn implausible_tile_offsets_and_sizes_are_rejected() {
    // An offset past the end, and a length that no codec could produce.
    for (tag, value, part) in [(324, 0x7fff_0000, "outside the file"), (325, 0x7fff_0000, "declares 2147418112 bytes")]
    {
        let image = level(NONE);
        let count = image.tiles.len();
        let other = if tag == 324 { (325, 12288) } else { (324, 8) };
        let image = image.with(tag, Value::Long(vec![value; count])).with(other.0, Value::Long(vec![other.1; count]));
        assert_rejected(&FILE.write(&[image]), part);
    }
    // A few bytes that declare a large tile.
    for compression in [NONE, LZW, DEFLATE, JPEG, PACKBITS, ZSTD, WEBP] {
        let mut image = level(compression).with(256, Value::Long(vec![4096])).with(257, Value::Long(vec![4096]));
        image = image.with(322, Value::Long(vec![4096])).with(323, Value::Long(vec![4096]));
        image.tiles.truncate(1);
        if compression == WEBP {
            image.tiles[0] = webp(&Rgb::white(64, 64));
            // Width and height minus one, 14 bits each, after the lossless signature.
            let header = u32::from_le_bytes(image.tiles[0][21..25].try_into().unwrap());
            let header = header >> 28 << 28 | 4095 << 14 | 4095;
            image.tiles[0][21..25].copy_from_slice(&header.to_le_bytes());
        } else if compression != JPEG {
            image.tiles[0] = compress(&[0; 3000], compression);
        } else {
            let tile = &mut image.tiles[0];
            let sof = tile.windows(2).position(|marker| marker == [0xff, 0xc0]).unwrap();
            tile[sof + 5..sof + 9].copy_from_slice(&[16, 0, 16, 0]);
        }
        // A blank WebP of any size has a few bytes.
        assert_rejected(&FILE.write(&[image]), if compression == WEBP { "webp data" } else { "cannot hold" });
    }
}

/// The limit on tile length must allow for worst-case compression. LZW expands noise by a third or more.
#[test]
fn tiles_expanded_by_compression_are_read() {
    let mut state = 1_u32;
    let mut sample = || {
        state = state.wrapping_mul(1_664_525).wrapping_add(1_013_904_223);
        (state >> 24) as u8
    };
    let noise = Rgb { width: 512, height: 512, data: (0..512 * 512 * 3).map(|_| sample()).collect() };
    let image = image(FILE, &noise, TileLayout::tiles(LZW, 512));
    assert!(image.tiles[0].len() > noise.data.len() * 5 / 4, "{}", image.tiles[0].len());
    let slide = Slide::open(Arc::new(FILE.write(&[image]))).unwrap();
    assert_eq!(slide.tile(0, 0, 0).unwrap(), noise);
}

/// A window with few pixels can be extremely long or barely touch huge tiles. A file of a few kilobytes must not cost
/// gigabytes or an hour.
#[test]
fn disproportionately_expensive_shapes_are_rejected() {
    let shaped = |width: u32, height: u32, tile: (u32, u32)| {
        let mut image = image(FILE, &picture(64, 64), TileLayout::tiles(DEFLATE, 64));
        image.tiles = vec![vec![1, 2, 3]; (width.div_ceil(tile.0) * height.div_ceil(tile.1)) as usize];
        for (tag, value) in [(256, width), (257, height), (322, tile.0), (323, tile.1)] {
            image = image.with(tag, Value::Long(vec![value]));
        }
        Slide::open(Arc::new(FILE.write(&[image]))).unwrap()
    };
    let too_large = |result: Result<Rgb, SlideError>, part: &str| match result {
        Err(SlideError::TooLarge(reason)) => assert!(reason.contains(part), "{reason}"),
        other => panic!("{part}: {:?}", other.map(|picture| (picture.width, picture.height))),
    };
    let long = shaped(1 << 28, 16, (1 << 20, 16));
    let pyramid = DeepZoom::new(&long, None, 0);
    for level in 0..9 {
        let outcome = within_limits("long", || pyramid.tile(&long, level, 0, 0));
        assert!(matches!(outcome, Err(SlideError::TooLarge(_))), "level {level}");
    }
    let thin = shaped(1 << 28, 1, (1 << 24, 1));
    too_large(within_limits("thin", || DeepZoom::new(&thin, None, 0).tile(&thin, 8, 0, 0)), "too long and thin");
    let tall = shaped(1 << 16, 1, (16, 1 << 20));
    too_large(within_limits("tall", || tall.region(0, 0, 0, 1 << 16, 1)), "would decode");
    // Tiny tiles have a fixed cost too.
    let tiny = shaped(1100, 1000, (1, 1));
    too_large(within_limits("tiny", || tiny.region(0, 0, 0, 1100, 1000)), "would decode");
}

/// Regression test: an image rendered in 64 bands decoded each tall tile 16 times. That was 4 Gi pixels here and up to
/// 64 Gi in general, with a limit of 1 Gi per request.
#[test]
fn all_bands_share_one_decoding_budget() {
    let mut image = image(FILE, &picture(64, 64), TileLayout::tiles(DEFLATE, 64));
    image.tiles = vec![compress(&[0; 4096 * 4096 * 3], DEFLATE)];
    let (len, side) = (image.tiles[0].len() as u32, 1 << 14);
    for (tag, value) in [(256, side), (257, side), (322, 4096), (323, 4096)] {
        image = image.with(tag, Value::Long(vec![value]));
    }
    let image = image.with(324, Value::Long(vec![8; 16])).with(325, Value::Long(vec![len; 16]));
    let slide = Slide::open(Arc::new(FILE.write(&[image]))).unwrap();
    let request = Request::parse(Version::V3, "full", "16384,1024", "0", "default.png").unwrap();
    let plan = Plan::new(&slide, &request).unwrap();
    match within_limits("bands", || plan.draw(&slide)) {
        Err(SlideError::TooLarge(reason)) => assert!(reason.contains("would decode"), "{reason}"),
        other => panic!("{:?}", other.map(|picture| (picture.width, picture.height))),
    }
}

/// Regression test: every small tile could declare 64 KiB at the same offset, so one request read gigabytes.
#[test]
fn small_tiles_with_excessive_lengths_are_rejected() {
    let mut image = image(FILE, &picture(16, 16), TileLayout::tiles(DEFLATE, 16));
    image.tiles[0].resize(40 << 10, 0);
    assert_rejected(&FILE.write(&[image]), "declares 40960 bytes");
}

/// Some writers pad the last strip to full height.
#[test]
fn a_last_strip_that_is_as_long_as_the_others_is_read() {
    let whole = picture(400, 102);
    let mut image = image(FILE, &whole, TileLayout::strips(NONE, 100));
    let full = image.tiles[0].len();
    image.tiles[1].resize(full, 0);
    let slide = Slide::open(Arc::new(FILE.write(&[image]))).unwrap();
    assert_eq!(slide.region(0, 0, 0, 400, 102).unwrap(), whole);
}

/// If every tile is missing, filling one must not recurse through all levels in full.
#[test]
fn a_pyramid_of_holes_is_drawn_in_bounded_time() {
    let file = crate::common::TiffKind { big_endian: false, big: true };
    let level = |shift: u32| {
        let side = 1 << (16 - 2 * shift);
        let mut image = image(file, &picture(64, 64), TileLayout::tiles(DEFLATE, 64)).described("Aperio");
        image.tiles = vec![vec![]; ((side / 64) * (side / 64)) as usize];
        image.with(256, Value::Long(vec![side])).with(257, Value::Long(vec![side]))
    };
    let slide = Slide::open(Arc::new(file.write(&[level(0), level(1), level(2), level(3), level(4)]))).unwrap();
    assert_eq!(within_limits("tile", || slide.tile(4, 0, 0)).unwrap(), Rgb::white(64, 64));
    assert_eq!(within_limits("region", || slide.region(0, 0, 3, 1024, 1024)).unwrap(), Rgb::white(1024, 1024));
}

/// Filling a hole from a level with a hundred times the pixels would cost as much as a small slide.
#[test]
fn a_hole_too_far_below_the_next_level_is_an_error() {
    let top = picture(1200, 900);
    let mut small = image(FILE, &downscaled(&top, 10), TileLayout::tiles(NONE, 64)).described("Aperio");
    small.tiles[0].clear();
    let top = image(FILE, &top, TileLayout::tiles(NONE, 64)).described("Aperio");
    let slide = Slide::open(Arc::new(FILE.write(&[top, small]))).unwrap();
    assert!(matches!(slide.tile(1, 0, 0), Err(SlideError::Damaged(_))));
    assert!(slide.tile(1, 1, 0).is_ok());
}

/// Regression test: the Zstandard decoder buffers a full window before it produces output. A 4 KB frame with a 128 MiB
/// window cost that much memory and time for each 16-pixel tile, and a region has thousands.
#[test]
fn an_overlong_zstd_frame_is_rejected_cheaply() {
    let mut frame = vec![0x28, 0xb5, 0x2f, 0xfd, 0, 17 << 3];
    for index in 0..1100u32 {
        let head = u32::from(index == 1099) | (1 << 1) | ((128 << 10) << 3);
        frame.extend(&head.to_le_bytes()[..3]);
        frame.push(7);
    }
    let image = image(FILE, &picture(16, 16), TileLayout::tiles(ZSTD, 16));
    let slide = Slide::open(Arc::new(FILE.write(&[TiffImage { tiles: vec![frame], ..image }]))).unwrap();
    let (outcome, Cost { peak, time, .. }) = cost(|| slide.tile(0, 0, 0));
    assert!(outcome.unwrap_err().to_string().contains("longer than the expected"));
    assert!(peak < 16 << 20 && time < Duration::from_millis(100), "{} MiB, {time:?}", peak >> 20);
}

/// Regression test: columns times rows fits in 64 bits, but multiplying by three planes wrapped around, so a short
/// table was accepted.
#[test]
fn a_planar_tile_count_that_overflows_is_rejected() {
    let mut image = level(NONE).with(284, Value::Short(vec![2]));
    for (tag, value) in [(256, u32::MAX), (257, u32::MAX), (322, 1), (323, 1)] {
        image = image.with(tag, Value::Long(vec![value]));
    }
    assert_rejected(&FILE.write(&[image]), "table entries");
}

/// Found by fuzzing: YCbCr reference black can be any rational, and subtracting a huge one overflowed while opening the
/// file.
#[test]
fn an_out_of_range_reference_black_does_not_overflow() {
    let black_and_white: Vec<u8> = [u32::MAX, 1].repeat(6).iter().flat_map(|number| number.to_le_bytes()).collect();
    let image = image(FILE, &picture(16, 16), TileLayout::tiles(DEFLATE, 16));
    let image = image.with(262, Value::Short(vec![6])).with(530, Value::Short(vec![1, 1]));
    let mut bytes = FILE.write(&[image.with(532, Value::Bytes(black_and_white))]);
    // Change the field type from bytes to six rationals.
    let at = field_at(&bytes, 0, 532);
    bytes[at - 6] = 5;
    put(&mut bytes, at - 4, 6);
    within_limits("black", || read_everything(&bytes)).unwrap();
}

/// Regression test: a row of 60 pixels crossed 60 tiles of 16 Mi pixels that share one offset, so a 50 KB file decoded
/// a billion pixels.
#[test]
fn a_small_region_across_many_huge_tiles_is_rejected() {
    let mut image = image(FILE, &picture(16, 16), TileLayout::tiles(DEFLATE, 16));
    image.tiles = vec![compress(&vec![9; 48 << 20], DEFLATE)];
    let (count, len) = (100, image.tiles[0].len() as u32);
    for (tag, value) in [(256, count), (257, 16 << 20), (322, 1), (323, 16 << 20)] {
        image = image.with(tag, Value::Long(vec![value]));
    }
    let image = image.with(324, Value::Long(vec![8; count as usize])).with(325, Value::Long(vec![len; count as usize]));
    let slide = Slide::open(Arc::new(FILE.write(&[image]))).unwrap();
    assert_eq!(within_limits("two tiles", || slide.region(0, 0, 0, 2, 1)).unwrap().data, [9; 6]);
    let error = within_limits("sixty tiles", || slide.region(0, 0, 0, 60, 1)).unwrap_err();
    assert!(matches!(error, SlideError::TooLarge(_)), "{error}");
}

/// Regression test: each band of an IIIF image had a separate budget. Tiles that span many bands were decoded for each,
/// four billion pixels in one request.
#[test]
fn a_flattened_image_of_large_tiles_is_rejected() {
    let mut image = image(FILE, &picture(16, 16), TileLayout::tiles(DEFLATE, 16));
    image.tiles = vec![compress(&vec![9; 48 << 20], DEFLATE)];
    let len = image.tiles[0].len() as u32;
    for (tag, value) in [(256, 4 * 4096), (257, 4 * 4096), (322, 4096), (323, 4096)] {
        image = image.with(tag, Value::Long(vec![value]));
    }
    let image = image.with(324, Value::Long(vec![8; 16])).with(325, Value::Long(vec![len; 16]));
    let slide = Slide::open(Arc::new(FILE.write(&[image]))).unwrap();
    let request = Request::parse(Version::V3, "full", "16384,1024", "0", "default.png").unwrap();
    let plan = Plan::new(&slide, &request).unwrap();
    let error = within_limits("flat", || plan.draw(&slide)).unwrap_err();
    assert!(matches!(error, SlideError::TooLarge(_)), "{error}");
}

/// Malformed files from fuzzers and from real use.
#[test]
#[ignore = "needs real slides"]
fn files_known_for_crashing_readers_do_not_crash_this_one() {
    let Some(folder) = real_slide_files::folder() else { return };
    let mut count = 0;
    let names = |dir: &str| std::fs::read_dir(folder.join(dir)).unwrap().map(|entry| entry.unwrap().path());
    for path in names("fuzz").chain(names(".")).filter(|path| path.is_file()) {
        let bytes = std::fs::read(&path).unwrap();
        let (_result, Cost { peak, time, .. }) = cost(|| read_everything(&bytes));
        // These files are not small: one has 50 million pixels.
        assert!(peak < MEMORY_MAX && time < 10 * TIME_MAX, "{}: {} MiB, {time:?}", path.display(), peak >> 20);
        count += 1;
    }
    assert!(count > 70, "{count}");
    for entry in names("truth").filter(|path| path.extension().is_some_and(|extension| extension == "json")) {
        let name = entry.file_stem().unwrap().to_string_lossy().into_owned();
        if real_slide_files::truth(&folder, &name)["expect"] == "error" {
            let error = read_everything(&std::fs::read(folder.join(&name)).unwrap()).unwrap_err();
            eprintln!("{name}: {error}");
        }
    }
}
