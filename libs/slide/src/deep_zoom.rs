//! Deep Zoom view of a slide: levels that halve in size, with a uniform tile size. [`DeepZoom::native`] identifies
//! tiles that match a stored tile and so need no decoding.

use crate::{Rgb, Slide, SlideError, error::Result, grid::Window, region};

/// Tile size used if the stored tiles are not square, or are too small or too large.
const TILE_SIZE_DEFAULT: u32 = 256;
const TILE_SIZE_MAX: u32 = 2048;
/// Dimensions of at least this size match if they differ by one pixel. Deep Zoom rounds level sizes up, while files
/// round them down.
const ROUNDING_TOLERANCE_FROM: u32 = 256;

/// The Deep Zoom pyramid of a slide. Holds only dimensions and is cheap to create.
#[derive(Debug, Clone)]
pub struct DeepZoom {
    tile_size: u32,
    overlap: u32,
    /// Smallest first: 1 × 1.
    levels: Vec<LevelSize>,
    /// The slide level from which each Deep Zoom level is rendered.
    sources: Vec<SourceLevel>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct LevelSize {
    width: u32,
    height: u32,
}

#[derive(Debug, Clone, Copy)]
struct SourceLevel {
    level: usize,
    size: LevelSize,
    /// True if no scaling is needed. One pixel may be missing at the right and bottom edges.
    same_scale: bool,
    /// True if stored tiles can be served unchanged.
    native: bool,
}

/// A tile's rectangle in its level.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct TileRect {
    x: u32,
    y: u32,
    width: u32,
    height: u32,
}

impl DeepZoom {
    /// Creates the pyramid for `slide`. The tile size defaults to that of the stored tiles and is capped at 2048
    /// pixels. The overlap is capped at half the tile size.
    pub fn new(slide: &Slide, tile_size: Option<u32>, overlap: u32) -> Self {
        let side = |side: u64| u32::try_from(side).unwrap_or(u32::MAX);
        let size = |level: &crate::Level| LevelSize { width: side(level.width), height: side(level.height) };
        let slide_levels = slide.levels();
        let own = slide_levels.first().map(|top| (top.tile_width, top.tile_height));
        let own = own.filter(|(width, height)| width == height && (64..=TILE_SIZE_MAX).contains(width));
        let tile_size = tile_size.or(own.map(|(width, _)| width)).unwrap_or(TILE_SIZE_DEFAULT).clamp(1, TILE_SIZE_MAX);
        let overlap = overlap.min(tile_size / 2);

        let levels = level_sizes(slide_levels.first().map_or(LevelSize { width: 1, height: 1 }, size));
        let best = |wanted: &LevelSize| {
            let (level, top) = slide_levels
                .iter()
                .enumerate()
                .rfind(|(_, level)| size(level).covers(*wanted) || size(level).matches(*wanted))?;
            let same_scale = size(top).matches(*wanted);
            let same_tiles = (top.tile_width, top.tile_height, overlap) == (tile_size, tile_size, 0);
            Some(SourceLevel { level, size: size(top), same_scale, native: top.native && same_scale && same_tiles })
        };
        let mut sources = Vec::with_capacity(levels.len());
        sources.extend(levels.iter().filter_map(best));
        Self { tile_size, overlap, levels, sources }
    }

    /// Returns the `.dzi` descriptor for a tile format: `jpg`, `jpeg` or `png`.
    pub fn descriptor(&self, format: &str) -> String {
        let LevelSize { width, height } = self.levels[self.levels.len() - 1];
        let (tile_size, overlap) = (self.tile_size, self.overlap);
        format!(
            "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n\
             <Image xmlns=\"http://schemas.microsoft.com/deepzoom/2008\" \
             TileSize=\"{tile_size}\" Overlap=\"{overlap}\" Format=\"{format}\">\
             <Size Width=\"{width}\" Height=\"{height}\"/></Image>\n"
        )
    }

    /// Returns the number of levels. Level 0 is one pixel, and the last level has the slide's full resolution.
    pub fn levels(&self) -> usize {
        self.levels.len()
    }

    /// Returns the tile size in pixels, excluding overlap.
    pub fn tile_size(&self) -> u32 {
        self.tile_size
    }

    /// Returns the width and height of a level in pixels.
    ///
    /// # Errors
    /// `Outside` if the level does not exist.
    pub fn dimensions(&self, level: usize) -> Result<(u32, u32)> {
        let size = self.levels.get(level);
        size.map(|size| (size.width, size.height))
            .ok_or_else(|| SlideError::Outside(format!("Deep Zoom level {level} of {}", self.levels.len())))
    }

    /// Returns the number of tile columns and rows in a level.
    ///
    /// # Errors
    /// `Outside` if the level does not exist.
    pub fn grid(&self, level: usize) -> Result<(u32, u32)> {
        let (width, height) = self.dimensions(level)?;
        Ok((width.div_ceil(self.tile_size), height.div_ceil(self.tile_size)))
    }

    /// Renders a tile. `slide` must be the slide passed to [`new`](Self::new).
    ///
    /// # Errors
    /// `Outside` if the level or tile does not exist. `TooLarge` if the slide has no level small enough to render from.
    /// `Damaged` or `Unsupported` if the data cannot be decoded.
    pub fn tile(&self, slide: &Slide, level: usize, column: u32, row: u32) -> Result<Rgb> {
        let (level, window, (width, height)) = self.source_window(level, column, row)?;
        let grid = &slide.raster(level)?.grid;
        region::render(grid, window, width, height, |tile, part, image, at| slide.draw(level, tile, part, image, at))
    }

    /// Returns a tile as a JPEG that is cut from the stored tiles without converting them to RGB, or `None` if it needs
    /// [`tile`](Self::tile).
    ///
    /// # Errors
    /// See [`tile`](Self::tile).
    pub fn transcode(
        &self,
        slide: &Slide,
        level: usize,
        column: u32,
        row: u32,
        jpeg_quality: u8,
    ) -> Result<Option<Vec<u8>>> {
        let (level, window, size) = self.source_window(level, column, row)?;
        slide.transcode(level, window, size, jpeg_quality)
    }

    /// Returns the slide level and the window that a tile shows, and the tile's size.
    fn source_window(&self, level: usize, column: u32, row: u32) -> Result<(usize, Window, (u32, u32))> {
        let rect = self.rect(level, column, row)?;
        let (size, source) = self
            .levels
            .get(level)
            .zip(self.sources.get(level))
            .ok_or_else(|| SlideError::Outside(format!("Deep Zoom level {level}")))?;
        Ok((source.level, source.window(rect, *size), (rect.width, rect.height)))
    }

    /// Returns the slide level, column and row of the identical stored tile, or `None` if the tile must be rendered.
    /// Partial tiles at the right and bottom edges are always rendered, because Deep Zoom tiles have no padding.
    pub fn native(&self, level: usize, column: u32, row: u32) -> Option<(usize, u32, u32)> {
        let source = self.sources.get(level).filter(|source| source.native)?;
        let rect = self.rect(level, column, row).ok()?;
        let fits = |start: u32, side: u32| side.saturating_sub(start) >= self.tile_size;
        let inside = fits(rect.x, source.size.width) && fits(rect.y, source.size.height);
        let whole = rect.width == self.tile_size && rect.height == self.tile_size;
        (inside && whole).then_some((source.level, column, row))
    }

    fn rect(&self, level: usize, column: u32, row: u32) -> Result<TileRect> {
        let (columns, rows) = self.grid(level)?;
        if column >= columns || row >= rows {
            return Err(SlideError::Outside(format!(
                "tile {column}, {row} of Deep Zoom level {level}, which has {columns} × {rows}"
            )));
        }
        let side = |index: u32, side: u32| {
            let start = (index * self.tile_size).saturating_sub(self.overlap);
            let end = (index * self.tile_size).saturating_add(self.tile_size + self.overlap).min(side);
            (start, end - start)
        };
        let size = self.levels[level];
        let ((x, width), (y, height)) = (side(column, size.width), side(row, size.height));
        Ok(TileRect { x, y, width, height })
    }
}

impl LevelSize {
    fn covers(self, other: Self) -> bool {
        self.width >= other.width && self.height >= other.height
    }

    /// Returns true if the sizes are equal apart from rounding.
    fn matches(self, other: Self) -> bool {
        let near = |a: u32, b: u32| a == b || (a.abs_diff(b) == 1 && a >= ROUNDING_TOLERANCE_FROM);
        near(self.width, other.width) && near(self.height, other.height)
    }
}

impl SourceLevel {
    /// Returns the area of the slide level that a tile covers.
    fn window(&self, rect: TileRect, of: LevelSize) -> Window {
        let side = |start: u32, len: u32, own: u32, of: u32| {
            let scale = if self.same_scale { 1.0 } else { f64::from(own) / f64::from(of) };
            // Use the last pixel in place of one lost to rounding.
            let start = (f64::from(start) * scale).min(f64::from(own) - 1.0);
            (start, (f64::from(len) * scale).min(f64::from(own) - start))
        };
        let (x, width) = side(rect.x, rect.width, self.size.width, of.width);
        let (y, height) = side(rect.y, rect.height, self.size.height, of.height);
        Window { x, y, width, height }
    }
}

/// Returns the level sizes from 1 × 1 up to `top`. Each is half the next, rounded up.
fn level_sizes(top: LevelSize) -> Vec<LevelSize> {
    let mut levels = Vec::with_capacity(1 + u32::BITS as usize);
    let mut size = top;
    levels.push(top);
    while size.width > 1 || size.height > 1 {
        size = LevelSize { width: size.width.div_ceil(2), height: size.height.div_ceil(2) };
        levels.push(size);
    }
    levels.reverse();
    levels
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn levels_halve_from_the_top_to_one_pixel() {
        let levels = level_sizes(LevelSize { width: 5000, height: 3750 });
        assert_eq!(levels.len(), 14, "ceil(log2(5000)) + 1");
        assert_eq!(levels[0], LevelSize { width: 1, height: 1 });
        assert_eq!(levels[12], LevelSize { width: 2500, height: 1875 });
        assert_eq!(levels[11], LevelSize { width: 1250, height: 938 });
        assert_eq!(level_sizes(LevelSize { width: 1, height: 1 }).len(), 1);
    }

    /// Expected values come from NIST's pyramidio, for a 5000 × 3750 image with an overlap of 1.
    #[test]
    fn tile_sizes_match_pyramidio() {
        let levels = level_sizes(LevelSize { width: 5000, height: 3750 });
        let zoom = DeepZoom { tile_size: 254, overlap: 1, levels, sources: Vec::new() };
        let expected =
            [(13, 0, 0, 255, 255), (13, 1, 1, 256, 256), (13, 19, 14, 175, 195), (8, 0, 0, 157, 118), (0, 0, 0, 1, 1)];
        for (level, column, row, width, height) in expected {
            let rect = zoom.rect(level, column, row).unwrap();
            assert_eq!((rect.width, rect.height), (width, height), "{level}: {column}, {row}");
        }
        assert_eq!(zoom.grid(13).unwrap(), (20, 15));
        for (level, column, row) in [(14, 0, 0), (13, 20, 0), (13, 0, 15), (0, 1, 0)] {
            assert!(matches!(zoom.rect(level, column, row), Err(SlideError::Outside(_))), "{level}: {column}, {row}");
        }
    }

    /// Output of DeepZoomGenerator in openslide-python 1.4. Each line has width, height, tile size and overlap, then
    /// the total number of levels and tiles. For selected levels follow the level, columns, rows, and the dimensions of
    /// the first, middle and last tile.
    const OPENSLIDE: &str = "\
        2220 2967 254 1: 13 160, 8 1 1 139 186 139 186 139 186, 11 5 6 255 255 256 256 95 215, 12 9 12 255 255 256 256 189 174
        2220 2967 240 0: 13 190, 8 1 1 139 186 139 186 139 186, 11 5 7 240 240 240 240 150 44, 12 10 13 240 240 240 240 60 87
        2220 2967 256 0: 13 160, 11 5 6 256 256 256 256 86 204, 12 9 12 256 256 256 256 172 151
        46000 32914 254 1: 17 31644, 12 12 9 255 255 256 256 82 27, 15 91 65 255 255 256 256 141 202, 16 182 130 255 255 256 256 27 149
        46000 32914 240 0: 17 35392, 12 12 9 240 240 240 240 235 138, 15 96 69 240 240 240 240 200 137, 16 192 138 240 240 240 240 160 34
        1 1 254 1: 1 1, 0 1 1 1 1 1 1 1 1
        255 254 254 1: 9 10, 4 1 1 16 16 16 16 16 16, 7 1 1 128 127 128 127 128 127, 8 2 1 255 254 2 254 2 254
        255 254 240 0: 9 12, 8 2 2 240 240 15 14 15 14
        255 254 256 0: 9 9, 8 1 1 255 254 255 254 255 254
        1000 700 254 1: 11 25, 6 1 1 63 44 63 44 63 44, 9 2 2 255 255 247 97 247 97, 10 4 3 255 255 256 256 239 193
        1000 700 240 0: 11 31, 9 3 2 240 240 240 110 20 110, 10 5 3 240 240 240 240 40 220
        100000 3 254 1: 18 800, 13 25 1 255 1 256 1 155 1, 16 197 1 255 2 256 2 217 2, 17 394 1 255 3 256 3 179 3
        100000 3 240 0: 18 847, 13 27 1 240 1 240 1 10 1, 17 417 1 240 3 240 3 160 3";

    #[test]
    fn levels_and_tile_sizes_match_openslide() {
        let numbers = |text: &str| -> Vec<u32> { text.split_whitespace().map(|word| word.parse().unwrap()).collect() };
        for line in OPENSLIDE.lines() {
            let (of, expected) = line.split_once(':').unwrap();
            let mut expected = expected.split(',').map(numbers);
            let [width, height, tile_size, overlap] = numbers(of)[..] else { panic!("{line}") };
            let levels = level_sizes(LevelSize { width, height });
            let zoom = DeepZoom { tile_size, overlap, levels, sources: Vec::new() };
            let tiles = (0..zoom.levels()).map(|level| zoom.grid(level).unwrap());
            let all = tiles.map(|(columns, rows)| columns * rows).sum();
            assert_eq!(expected.next(), Some(vec![zoom.levels() as u32, all]), "{of}");
            for level in expected {
                let (columns, rows) = zoom.grid(level[0] as usize).unwrap();
                let mut found = vec![level[0], columns, rows];
                for (column, row) in [(0, 0), (columns / 2, rows / 2), (columns - 1, rows - 1)] {
                    let rect = zoom.rect(level[0] as usize, column, row).unwrap();
                    found.extend([rect.width, rect.height]);
                }
                assert_eq!(found, level, "{of}");
            }
        }
    }
}
