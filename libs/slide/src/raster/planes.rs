//! Planar images (PlanarConfiguration 2): each tile is merged from one stored tile per used sample.

use super::StoredTiles;
use crate::{Compression, ReadAt, SlideError, codec::TileEncoding, error::Result, grid::Grid, jpeg};

impl StoredTiles {
    /// Decodes a tile from all used planes. Returns `None` if any plane lacks the tile.
    pub(super) fn decode_planes(
        &self,
        layout: &TileEncoding,
        tables: Option<&jpeg::JpegTables>,
        grid: &Grid,
        source: &dyn ReadAt,
        (column, row): (u32, u32),
    ) -> Result<Option<Vec<u8>>> {
        let (width, rows) = (grid.tile_width as usize, self.height_of(grid, row) as usize);
        let mut planes = Vec::new();
        for plane in 0..self.format.planes() {
            let Some(extent) = self.extent_in(grid, source, (column, row), plane)? else { return Ok(None) };
            let read = |tile: &mut [u8]| Ok(source.read_exact_at(tile, extent.offset)?);
            planes.push(match layout.compression {
                Compression::Jpeg => {
                    let mut jpeg = Vec::new();
                    let frame = jpeg::assemble(tables, jpeg::TaggedColor::Grey, extent.len, read, &mut jpeg)?;
                    if (usize::from(frame.width), frame.components) != (width, 1)
                        || !self.heights(grid, row).contains(&frame.height.into())
                    {
                        return Err(SlideError::Damaged(
                            "a plane's JPEG has the wrong size or number of components".into(),
                        ));
                    }
                    let grey = jpeg::decode(&jpeg, &frame)?;
                    grey.into_iter().step_by(3).take(width * rows).collect()
                }
                _ => {
                    let mut compressed = vec![0; extent.len];
                    read(&mut compressed)?;
                    layout.plane(compressed, width, rows)?
                }
            });
        }
        Ok(Some(layout.samples.planes_to_rgb(&planes)))
    }
}
