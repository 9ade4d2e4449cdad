//! Cuts viewer-sized tiles from pieces that can only be decoded whole: a standalone image or a section of a large JPEG.
//! A [`PieceSource`] decodes each piece on first use, and the process-wide [cache](crate::decoded_piece_cache) keeps it.

use super::{Raster, TileSource};
use crate::{
    Compression, ReadAt, Rgb,
    decoded_piece_cache::CacheHandle,
    error::Result,
    grid::{Grid, TilePart},
    resample::BoxMean,
};
use std::{fmt, ops::Range, sync::Arc};

/// Tile size in pixels.
const SIDE: u32 = 512;

/// Supplies the pieces of an image.
pub(crate) trait PieceSource: fmt::Debug + Send + Sync {
    fn compression(&self) -> Compression;

    /// Returns the image size, with one grid tile per piece.
    fn grid(&self) -> Grid;

    /// Returns the tile size in the file. A piece may contain several such tiles.
    fn tile(&self) -> (u32, u32) {
        let grid = self.grid();
        (grid.tile_width, grid.tile_height)
    }

    /// Decodes a piece, with or without padding beyond the image edge.
    fn decode(&self, source: &dyn ReadAt, column: u32, row: u32) -> Result<Rgb>;
}

impl<P: PieceSource> PieceSource for Arc<P> {
    fn compression(&self) -> Compression {
        self.as_ref().compression()
    }

    fn grid(&self) -> Grid {
        self.as_ref().grid()
    }

    fn tile(&self) -> (u32, u32) {
        self.as_ref().tile()
    }

    fn decode(&self, source: &dyn ReadAt, column: u32, row: u32) -> Result<Rgb> {
        self.as_ref().decode(source, column, row)
    }
}

#[derive(Debug)]
pub(crate) struct Retiled<P> {
    pieces: P,
    cache: CacheHandle,
}

impl Raster {
    /// Presents `pieces` as tiles of [`SIDE`] pixels.
    pub(crate) fn retiled(pieces: impl PieceSource + 'static) -> Self {
        let (grid, tile) = (pieces.grid(), pieces.tile());
        let tiles = Grid::new(grid.width, grid.height, SIDE.min(grid.width), SIDE.min(grid.height));
        Self { tile, ..Self::new(tiles, Retiled { pieces, cache: CacheHandle::new() }) }
    }
}

impl<P: PieceSource> Retiled<P> {
    /// Calls `visit` with each piece that intersects `across` × `down`, its corner and the intersection.
    fn pieces_in(
        &self,
        source: &dyn ReadAt,
        across: &Range<u32>,
        down: &Range<u32>,
        mut visit: impl FnMut(&Rgb, (u32, u32), Range<u32>, Range<u32>),
    ) -> Result<()> {
        let grid = self.pieces.grid();
        let touched = |pixels: &Range<u32>, side: u32| pixels.start / side..pixels.end.div_ceil(side);
        let common = |pixels: &Range<u32>, start: u32, len: u32| pixels.start.max(start)..pixels.end.min(start + len);
        for row in touched(down, grid.tile_height) {
            for column in touched(across, grid.tile_width) {
                let pixels = u64::from(grid.tile_width) * u64::from(grid.tile_height);
                let decode = || self.pieces.decode(source, column, row);
                let piece = self.cache.get(grid.index(column, row), pixels, decode)?;
                let (x, y) = grid.corner(column, row);
                visit(&piece, (x, y), common(across, x, piece.width), common(down, y, piece.height));
            }
        }
        Ok(())
    }
}

impl<P: PieceSource> TileSource for Retiled<P> {
    fn compression(&self) -> Compression {
        self.pieces.compression()
    }

    fn pixels(&self, grid: &Grid, source: &dyn ReadAt, column: u32, row: u32) -> Result<Option<Rgb>> {
        let mut tile = Rgb::white(grid.tile_width, grid.tile_height);
        Ok(self.draw(grid, source, (column, row), TilePart::whole(grid), &mut tile, (0, 0))?.then_some(tile))
    }

    fn draw(
        &self,
        grid: &Grid,
        source: &dyn ReadAt,
        tile: (u32, u32),
        part: TilePart,
        image: &mut Rgb,
        at: (u32, u32),
    ) -> Result<bool> {
        let (across, down) = grid.covered(tile, part);
        if part.shrink == 0 {
            self.pieces_in(source, &across, &down, |piece, (x, y), columns, rows| {
                let at = (at.0 + columns.start - across.start, at.1 + rows.start - down.start);
                let size = (columns.len() as u32, rows.len() as u32);
                image.paste(at, piece, (columns.start - x, rows.start - y), size);
            })?;
            return Ok(true);
        }
        let mut mean = BoxMean::new(across.clone(), down.clone(), 1 << part.shrink);
        self.pieces_in(source, &across, &down, |piece, (x, y), columns, rows| mean.add(piece, x, y, &columns, &rows))?;
        image.paste(at, &mean.finish(), (0, 0), (part.width, part.height));
        Ok(true)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Pieces of an in-memory image.
    #[derive(Debug)]
    struct MemoryPieces {
        image: Rgb,
        grid: Grid,
    }

    impl PieceSource for MemoryPieces {
        fn compression(&self) -> Compression {
            Compression::None
        }

        fn grid(&self) -> Grid {
            self.grid
        }

        fn decode(&self, _source: &dyn ReadAt, column: u32, row: u32) -> Result<Rgb> {
            let (x, y) = self.grid.corner(column, row);
            Ok(self.image.crop(x, y, self.grid.tile_width, self.grid.tile_height))
        }
    }

    fn image(width: u32, height: u32) -> Rgb {
        Rgb { width, height, data: (0..width * height * 3).map(|i| (i % 251) as u8).collect() }
    }

    #[test]
    fn tiles_do_not_depend_on_the_piece_size() {
        let whole = image(1300, 700);
        for (piece_width, piece_height) in [(1300, 700), (1300, 48), (400, 8), (77, 999)] {
            let grid = Grid::new(1300, 700, piece_width, piece_height);
            let raster = Raster::retiled(MemoryPieces { image: whole.clone(), grid });
            assert_eq!((raster.grid.columns, raster.grid.rows), (3, 2));
            for (column, row) in [(0, 0), (1, 1), (2, 1)] {
                let mut want = Rgb::white(512, 512);
                let (x, y) = (column * 512, row * 512);
                want.paste((0, 0), &whole, (x, y), (512, 512));
                assert_eq!(raster.pixels(&Vec::new(), column, row).unwrap(), Some(want.clone()));
                let part = TilePart { x: 5, y: 3, width: 17, height: 12, shrink: 2 };
                let (mut have, mut mean) = (Rgb::white(20, 20), Rgb::white(20, 20));
                assert!(raster.draw(&Vec::new(), (column, row), part, &mut have, (1, 2)).unwrap());
                part.draw(&want, &mut mean, (1, 2));
                assert_eq!(have, mean);
            }
        }
    }
}
