//! Reads an image whose offsets count from the start of a file that lies inside an archive.

use super::{Raster, SampleFormat, TileSource};
use crate::{
    Compression, ReadAt, Rgb,
    error::Result,
    file_part::FilePart,
    grid::{Grid, TilePart},
};
use std::{ops::Range, sync::Arc};

#[derive(Debug)]
struct InArchive {
    tiles: Arc<dyn TileSource>,
    file: Range<u64>,
}

impl Raster {
    /// Makes an image that was opened from `file` readable from the whole archive.
    pub(crate) fn in_archive(self, file: &FilePart<'_>) -> Self {
        Self { tiles: Arc::new(InArchive { tiles: self.tiles, file: file.bytes.clone() }), ..self }
    }
}

impl InArchive {
    fn file<'a>(&self, archive: &'a dyn ReadAt) -> FilePart<'a> {
        FilePart::new(archive, self.file.clone(), "a file in the archive")
    }
}

impl TileSource for InArchive {
    fn compression(&self) -> Compression {
        self.tiles.compression()
    }

    fn is_native(&self) -> bool {
        self.tiles.is_native()
    }

    fn native(&self, grid: &Grid, source: &dyn ReadAt, column: u32, row: u32, out: &mut Vec<u8>) -> Result<bool> {
        self.tiles.native(grid, &self.file(source), column, row, out)
    }

    fn pixels(&self, grid: &Grid, source: &dyn ReadAt, column: u32, row: u32) -> Result<Option<Rgb>> {
        self.tiles.pixels(grid, &self.file(source), column, row)
    }

    fn sample_format(&self) -> Option<SampleFormat> {
        self.tiles.sample_format()
    }

    fn samples(&self, grid: &Grid, source: &dyn ReadAt, column: u32, row: u32) -> Result<Option<Vec<u16>>> {
        self.tiles.samples(grid, &self.file(source), column, row)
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
        self.tiles.draw(grid, &self.file(source), tile, part, image, at)
    }
}
