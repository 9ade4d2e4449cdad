//! Server-independent image requests. Each server translates them into its own URLs.

use microtome_slide::deep_zoom::DeepZoom;
use rand::rngs::StdRng;
use rand::seq::SliceRandom as _;
use rand::{Rng as _, SeedableRng as _};

use crate::slides::InputSlide;

/// Fixed seed, so that every run sends the same requests in the same order.
const SEED: u64 = 20;

#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum RegionEncoding {
    Png,
    /// 8-bit RGB.
    Raw,
}

impl RegionEncoding {
    pub(crate) fn suffix(self) -> &'static str {
        match self {
            RegionEncoding::Png => "png",
            RegionEncoding::Raw => "raw",
        }
    }
}

/// A level 0 tile, with the geometry needed to build its URLs.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) struct FileTile {
    pub(crate) column: u32,
    pub(crate) row: u32,
    /// Tiles across.
    pub(crate) columns: u32,
    /// Side of the tile in pixels.
    pub(crate) side: u32,
    /// The Deep Zoom level of the file's level 0.
    pub(crate) deep_zoom_level: usize,
    /// Number of levels in the file.
    pub(crate) levels: usize,
}

impl FileTile {
    /// Row-major index of the tile.
    pub(crate) fn index(self) -> u32 {
        self.row * self.columns + self.column
    }
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum ImageSpec {
    /// A tile of the file's own grid.
    Native(FileTile),
    /// The same pixels, decoded and encoded again.
    Recoded(FileTile),
    DeepZoom {
        tile_size: u32,
        overlap: u32,
        level: usize,
        column: u32,
        row: u32,
    },
    /// A square of level 0, scaled to side length `to`.
    Iiif {
        x: u64,
        y: u64,
        side: u32,
        to: u32,
    },
    /// A square region. The corner is in level 0 pixels, the side in pixels of `level`.
    Region {
        level: usize,
        x: u64,
        y: u64,
        side: u32,
        encoding: RegionEncoding,
    },
}

/// A family of image requests.
#[derive(Clone, Copy, Debug)]
pub(crate) enum ImageWorkload {
    /// All tiles of level 0 in the file's own grid.
    Native,
    /// The same, to be decoded and encoded again.
    Recoded,
    /// All Deep Zoom tiles `below` levels under full resolution. The tile size defaults to the file's.
    DeepZoom { tile_size: Option<u32>, overlap: u32, below: usize },
    /// Squares at random positions.
    Iiif { side: u32, to: u32 },
    /// Squares at random positions in a level.
    Region { level: usize, side: u32, encoding: RegionEncoding },
}

impl ImageWorkload {
    /// Returns up to `count_max` distinct requests in random order. Empty if the slide cannot serve this workload.
    pub(crate) fn list(self, input: &InputSlide, count_max: usize) -> Vec<ImageSpec> {
        let mut rng = StdRng::seed_from_u64(SEED);
        let mut list = match self {
            ImageWorkload::Native => file_tiles(input, ImageSpec::Native),
            ImageWorkload::Recoded => file_tiles(input, ImageSpec::Recoded),
            ImageWorkload::DeepZoom { tile_size, overlap, below } => deep_zoom(input, tile_size, overlap, below),
            ImageWorkload::Iiif { side, to } => {
                random_squares(input, 0, side, count_max, &mut rng, |x, y| ImageSpec::Iiif { x, y, side, to })
            }
            ImageWorkload::Region { level, side, encoding } => {
                random_squares(input, level, side, count_max, &mut rng, |x, y| ImageSpec::Region {
                    level,
                    x,
                    y,
                    side,
                    encoding,
                })
            }
        };
        list.shuffle(&mut rng);
        list.truncate(count_max);
        list
    }
}

fn grid<T>(columns: u32, rows: u32, make: impl Fn(u32, u32) -> T) -> Vec<T> {
    (0..rows).flat_map(|row| (0..columns).map(move |column| (column, row))).map(|(c, r)| make(c, r)).collect()
}

fn file_tiles(input: &InputSlide, image: fn(FileTile) -> ImageSpec) -> Vec<ImageSpec> {
    let levels = input.slide.levels();
    let Some(top) = levels.first() else { return Vec::new() };
    let deep_zoom_level = DeepZoom::new(&input.slide, None, 0).levels() - 1;
    let tile = |column, row| {
        let (columns, side, levels) = (top.columns, top.tile_width, levels.len());
        image(FileTile { column, row, columns, side, deep_zoom_level, levels })
    };
    grid(top.columns, top.rows, tile)
}

/// Only whole tiles: those at the edges cost less.
fn deep_zoom(input: &InputSlide, tile_size: Option<u32>, overlap: u32, below: usize) -> Vec<ImageSpec> {
    let pyramid = DeepZoom::new(&input.slide, tile_size, overlap);
    let tile_size = pyramid.tile_size();
    let Some(level) = pyramid.levels().checked_sub(1 + below) else { return Vec::new() };
    let Ok((columns, rows)) = pyramid.grid(level) else { return Vec::new() };
    let mut list = grid(columns, rows, |column, row| ImageSpec::DeepZoom { tile_size, overlap, level, column, row });
    let inside = |at: u32, count: u32| (1..count.saturating_sub(1)).contains(&at);
    list.retain(
        |image| matches!(image, ImageSpec::DeepZoom { column, row, .. } if inside(*column, columns) && inside(*row, rows)),
    );
    list
}

/// Random squares inside `level`, with corners in level 0 pixels. Corners align with the level's pixels, because
/// OpenSlide would otherwise resample, which is not typical use.
fn random_squares(
    input: &InputSlide,
    level: usize,
    side: u32,
    count: usize,
    rng: &mut StdRng,
    make: impl Fn(u64, u64) -> ImageSpec,
) -> Vec<ImageSpec> {
    let Some(level) = input.slide.levels().get(level) else { return Vec::new() };
    let (Some(width), Some(height)) = (level.width.checked_sub(side.into()), level.height.checked_sub(side.into()))
    else {
        return Vec::new();
    };
    let mut corners = std::collections::BTreeSet::new();
    for _ in 0..count {
        corners.insert((rng.random_range(0..=width), rng.random_range(0..=height)));
    }
    let top = |at: u64| (at as f64 * level.downsample).round() as u64;
    corners.into_iter().map(|(x, y)| make(top(x), top(y))).collect()
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;
    use crate::slides::SlideKind;
    use microtome_slide::synthetic::{self, Options};

    #[test]
    fn requests_are_distinct_and_inside_the_slide() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("slide.svs");
        synthetic::write(&path, &Options { width: 3000, height: 2500, seed: 3 }, &mut |_| {}).unwrap();
        let input = InputSlide::open(SlideKind::Aperio, &path).unwrap();
        let kinds = [
            ImageWorkload::Native,
            ImageWorkload::DeepZoom { tile_size: None, overlap: 0, below: 1 },
            ImageWorkload::DeepZoom { tile_size: Some(254), overlap: 1, below: 0 },
            ImageWorkload::Iiif { side: 1000, to: 500 },
            ImageWorkload::Region { level: 0, side: 1024, encoding: RegionEncoding::Raw },
        ];
        for kind in kinds {
            let list = kind.list(&input, 40);
            assert!((12..=40).contains(&list.len()), "{kind:?}: {}", list.len());
            for (index, image) in list.iter().enumerate() {
                assert!(!list[..index].contains(image), "{image:?} twice");
                if let ImageSpec::Iiif { x, y, .. } | ImageSpec::Region { x, y, .. } = image {
                    assert!(*x <= 3000 - 1000 && *y <= 2500 - 1000, "{image:?}");
                }
            }
            assert_eq!(kind.list(&input, 40), list, "the list is not deterministic");
        }
        assert!(
            ImageWorkload::Region { level: 9, side: 10, encoding: RegionEncoding::Png }.list(&input, 40).is_empty()
        );
    }
}
