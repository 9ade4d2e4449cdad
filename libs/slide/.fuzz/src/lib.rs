//! Shared code of the fuzz targets: resource limits, a routine that exercises a slide, and a single-tile TIFF wrapper
//! for codec input. Only the public API is used, so every finding is reachable by a user.

mod bounds;
mod tile;

pub use bounds::{bounded, start};
pub use tile::{HEAD_LEN, Head, tiff};

use microtome_slide::{ReadAt, Selection, Slide, SlideArchive, ZipOfFiles, companion_paths, deep_zoom::DeepZoom};
use std::sync::Arc;

/// Number of levels and associated images to read. A file may have a thousand, which would take too long.
const LOOKED_AT: usize = 4;

/// Comes before each file in the input of [`read_files`]. A line with the file's path follows.
pub const FILE_MARKER: &[u8] = b"\n--FILE--";
const FILES_MAX: usize = 50;

/// Packs files into an archive and reads it. Mutations of a finished archive would mostly break its directory.
pub fn read_files(input: &[u8]) {
    let starts: Vec<usize> = (0..input.len()).filter(|at| input[*at] == b'\n' && input[*at..].starts_with(FILE_MARKER)).collect();
    let ends = starts.iter().skip(1).copied().chain([input.len()]);
    let files = starts.iter().zip(ends).take(FILES_MAX).filter_map(|(start, end)| {
        let file = &input[start + FILE_MARKER.len()..end];
        let (path, bytes) = file.split_at(file.iter().take(200).position(|byte| *byte == b'\n')?);
        let (path, bytes) = (String::from_utf8_lossy(path).into_owned(), bytes[1..].to_vec());
        let _ = bounded("companions", || companion_paths(&path, &bytes));
        Some((path, Arc::new(bytes) as _))
    });
    let zip = ZipOfFiles::new(files.collect()).without_checksums();
    let mut bytes = vec![0; zip.len() as usize];
    zip.read_exact_at(&mut bytes, 0).unwrap();
    read(bytes);
}

/// Opens `bytes` and reads the first and last tile of each level (native and decoded), regions at several scales,
/// associated images and the ICC profile. Every call must stay within the resource limits.
pub fn read(bytes: Vec<u8>) {
    let source: Arc<Vec<u8>> = Arc::new(bytes);
    let _ = bounded("archive", || SlideArchive::open(source.as_ref()).map(|archive| archive.main_file()));
    let Ok(slide) = bounded("open", || Slide::open(source.clone())) else { return };
    let last = Selection {
        image: Some(slide.images().len() - 1),
        z: Some(slide.focal_planes().count - 1),
        t: Some(slide.time_points().count - 1),
        channels: None,
    };
    if let Ok(other) = bounded("selection", || Slide::open_selection(source.clone(), &last)) {
        tile(&other, source.as_ref(), 0, 0, 0);
    }
    for (index, level) in slide.levels().iter().enumerate().take(LOOKED_AT) {
        let last = (level.columns - 1, level.rows - 1);
        tile(&slide, source.as_ref(), index, 0, 0);
        if last != (0, 0) {
            tile(&slide, source.as_ref(), index, last.0, last.1);
        }
        // One small region across a corner between tiles, and one across the edge of the level.
        let (inner, outer) = ((level.tile_width, level.tile_height), (level.width, level.height));
        let scaled = |pixels: u64| (pixels as f64 * level.downsample) as i64;
        for (x, y) in [(u64::from(inner.0), u64::from(inner.1)), outer] {
            let _ = bounded("region", || slide.region(scaled(x) - 9, scaled(y) - 9, index, 33, 17));
            let _ = bounded("samples", || slide.samples(scaled(x) - 9, scaled(y) - 9, index, 33, 17));
        }
    }
    let pyramid = DeepZoom::new(&slide, None, 0);
    for below in 0..LOOKED_AT.min(pyramid.levels()) {
        let level = pyramid.levels() - 1 - below;
        let _ = bounded("Deep Zoom tile", || pyramid.tile(&slide, level, 0, 0));
        let _ = bounded("transcoded tile", || pyramid.transcode(&slide, level, 0, 0, 85));
    }
    for image in slide.associated().iter().take(LOOKED_AT) {
        let _ = bounded("associated image", || slide.associated_image(&image.name));
    }
    let _ = bounded("ICC profile", || slide.icc_profile());
}

fn tile(slide: &Slide, source: &dyn ReadAt, level: usize, column: u32, row: u32) {
    let mut out = vec![7];
    match bounded("native tile", || slide.native_tile(source, level, column, row, &mut out)) {
        Ok(true) => assert_eq!(&out[..3], [7, 0xff, 0xd8], "a native tile is a JPEG appended to the buffer"),
        Ok(false) => assert_eq!(out, [7], "the buffer is unchanged if there is no native tile"),
        Err(_) => {}
    }
    let side = &slide.levels()[level];
    if let Ok(tile) = bounded("tile", || slide.tile(level, column, row)) {
        assert_eq!((tile.width, tile.height), (side.tile_width, side.tile_height));
        assert_eq!(tile.data.len() as u64, u64::from(tile.width) * u64::from(tile.height) * 3);
    }
}
