//! Test slides generated from a function. They are uncompressed tiled TIFFs, so every pixel is exact.

use microtome_slide::Slide;
use std::{ops::Range, sync::Arc};

/// Side of the tiles.
pub(crate) const TILE: u32 = 64;

/// A level's size, and where in the file each of its tiles is.
pub(crate) struct StoredLevel {
    pub(crate) size: (u32, u32),
    pub(crate) tiles: Vec<Range<usize>>,
}

pub(crate) const HEADER: &[u8] = b"II*\0\0\0\0\0";

/// Builds a TIFF with the given level sizes. The pixel at level-0 position (x, y) is `paint(x, y)`.
pub(crate) fn tiff(levels: &[(u32, u32)], paint: impl Fn(u32, u32) -> [u8; 3]) -> Vec<u8> {
    let mut file = HEADER.to_vec();
    let mut stored = Vec::new();
    for &(width, height) in levels {
        let (columns, rows) = (width.div_ceil(TILE), height.div_ceil(TILE));
        let scale = f64::from(levels[0].0) / f64::from(width);
        let at = |pixel: u32| (f64::from(pixel) * scale) as u32;
        let mut tiles = Vec::new();
        for tile in 0..columns * rows {
            let start = file.len();
            let (left, top) = (tile % columns * TILE, tile / columns * TILE);
            for y in top..top + TILE {
                file.extend((left..left + TILE).flat_map(|x| paint(at(x), at(y))));
            }
            tiles.push(start..file.len());
        }
        stored.push(StoredLevel { size: (width, height), tiles });
    }
    with_directories(file, &stored, TILE, false)
}

/// Completes a file that has the [`HEADER`] and the tiles.
pub(crate) fn with_directories(mut file: Vec<u8>, levels: &[StoredLevel], tile_side: u32, is_jpeg: bool) -> Vec<u8> {
    let mut link = 4;
    for (index, StoredLevel { size: (width, height), tiles }) in levels.iter().enumerate() {
        let bits_at = file.len() as u32;
        file.extend([8, 0, 8, 0, 8, 0]);
        let offsets_at = file.len() as u32;
        file.extend(tiles.iter().flat_map(|tile| (tile.start as u32).to_le_bytes()));
        let counts_at = file.len() as u32;
        file.extend(tiles.iter().flat_map(|tile| (tile.len() as u32).to_le_bytes()));
        // A single value is stored inline.
        let inline = |at: u32| {
            if tiles.len() == 1 { u32::from_le_bytes(file[at as usize..][..4].try_into().unwrap()) } else { at }
        };
        let count = tiles.len() as u32;
        let entries = [
            (254_u16, 4_u16, 1_u32, u32::from(index > 0)),
            (256, 4, 1, *width),
            (257, 4, 1, *height),
            (258, 3, 3, bits_at),
            (259, 3, 1, if is_jpeg { 7 } else { 1 }),
            (262, 3, 1, if is_jpeg { 6 } else { 2 }),
            (277, 3, 1, 3),
            (284, 3, 1, 1),
            (322, 4, 1, tile_side),
            (323, 4, 1, tile_side),
            (324, 4, count, inline(offsets_at)),
            (325, 4, count, inline(counts_at)),
        ];
        file.resize(file.len().next_multiple_of(2), 0);
        let directory = file.len() as u32;
        file[link..link + 4].copy_from_slice(&directory.to_le_bytes());
        file.extend((entries.len() as u16).to_le_bytes());
        for (tag, kind, count, value) in entries {
            file.extend(tag.to_le_bytes());
            file.extend(kind.to_le_bytes());
            file.extend(count.to_le_bytes());
            file.extend(value.to_le_bytes());
        }
        link = file.len();
        file.extend([0; 4]);
    }
    file
}

/// Builds a slide with [`tiff`] and opens it.
pub(crate) fn slide(levels: &[(u32, u32)], paint: impl Fn(u32, u32) -> [u8; 3]) -> Slide {
    Slide::open(Arc::new(tiff(levels, paint))).unwrap()
}
