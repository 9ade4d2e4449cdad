//! Pads tiles at the right and lower edge, which some writers cut to the image against the rules of their format.

use crate::{Compression, SlideError, codec::TileEncoding, error::Result, grid::Grid, jpeg::FrameHeader};

pub(super) fn visible_size(grid: &Grid, column: u32, row: u32) -> (u32, u32) {
    let (x, y) = grid.corner(column, row);
    (
        grid.tile_width.min(grid.width.saturating_sub(x)).max(1),
        grid.tile_height.min(grid.height.saturating_sub(y)).max(1),
    )
}

pub(super) fn fills_tile(frame: &FrameHeader, grid: &Grid) -> bool {
    (frame.width.into(), frame.height.into()) == (grid.tile_width, grid.tile_height)
}

/// Other codecs would decode a damaged tile at the smaller size, to wrong pixels.
pub(super) fn states_size(encoding: &TileEncoding) -> bool {
    matches!(encoding.compression, Compression::Jpeg2000 | Compression::JpegLs | Compression::JpegXl)
}

/// `decode` takes a width and a height, and must fail if the tile has others.
pub(super) fn decode_padded<T: Copy>(
    grid: &Grid,
    column: u32,
    row: u32,
    fill: T,
    decode: impl Fn(usize, usize) -> Result<Vec<T>>,
) -> Result<Vec<T>> {
    let [full, (width, height)] =
        [(grid.tile_width, grid.tile_height), visible_size(grid, column, row)].map(|(x, y)| (x as usize, y as usize));
    match decode(full.0, full.1) {
        Err(error @ SlideError::Damaged(_)) if (width, height) != full => {
            let samples = decode(width, height).map_err(|_| error)?;
            let count = samples.len() / (width * height);
            Ok(padded(samples, width, count, grid, fill))
        }
        decoded => decoded,
    }
}

/// Takes rows of `width` pixels of `count` samples.
pub(super) fn padded<T: Copy>(samples: Vec<T>, width: usize, count: usize, grid: &Grid, fill: T) -> Vec<T> {
    let row_len = grid.tile_width as usize * count;
    if samples.len() == row_len * grid.tile_height as usize {
        return samples;
    }
    let mut tile = vec![fill; row_len * grid.tile_height as usize];
    for (to, from) in tile.chunks_exact_mut(row_len).zip(samples.chunks_exact(width * count)) {
        to[..from.len()].copy_from_slice(from);
    }
    tile
}
