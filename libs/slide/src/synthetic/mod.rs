//! Generates a synthetic H&E slide with a known number of nuclei, as an Aperio-style pyramid.
//!
//! Intended for demos without downloads and for tests that need ground truth. Generation uses integer hashing and
//! exactly specified arithmetic, so a seed gives the same slide with any number of threads. The uncompressed pixels are
//! the same on every machine, but the JPEG encoder rounds slightly differently without AVX2. Squares of 4×4 tiles are
//! rendered independently, which limits memory use for any slide size.

mod canvas;
mod cell_and_gland_placement;
mod jpeg;
mod label;
mod noise;
mod paint;
mod planar_rgb;
mod scatter;
mod shape;
mod stain;
mod stroma;
mod svs;
#[cfg(test)]
mod tests;
mod tissue;

use canvas::TILE;
use cell_and_gland_placement::{Cells, LATTICE_MARGIN};
use jpeg::TileEncoder;
use paint::Painter;
use planar_rgb::{Planes, ThumbnailBuilder};
use std::{
    io,
    path::Path,
    sync::mpsc::{Receiver, SyncSender, sync_channel},
};
use svs::{FileExtent, SvsWriter};
use tissue::{Lattice, TissueModel};

/// Longest side of a synthetic slide, in pixels.
pub const SIDE_MAX: u32 = 200_000;

const JPEG_QUALITY: u16 = 72;
const THREADS_MAX: usize = 16;
/// Side of the square drawn at once: one tile of level 1.
const SQUARE: u32 = 4 * TILE;
const THUMBNAIL: (u32, u32) = (1024, 768);

/// Size and seed of a synthetic slide.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Options {
    /// Width of level 0 in pixels, 1 to [`SIDE_MAX`].
    pub width: u32,
    /// Height of level 0 in pixels, 1 to [`SIDE_MAX`].
    pub height: u32,
    /// Seed that determines the content.
    pub seed: u64,
}

impl Default for Options {
    fn default() -> Self {
        Options { width: 12_000, height: 9_000, seed: 1 }
    }
}

/// Ground truth for a generated slide.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Truth {
    /// Number of nuclei. All are entirely on the slide and more than 3 level 0 pixels apart.
    pub nuclei: u64,
    /// Fraction of the slide that is visibly stained, measured at level 1. Excludes lumens, clefts and empty fat cells.
    pub tissue_fraction: f64,
    /// File size in bytes.
    pub bytes: u64,
}

/// Writes a slide to `path`, replacing any existing file. Calls `progress` with values from 0 to 1.
///
/// # Errors
/// `InvalidInput` if a dimension is outside 1..=[`SIDE_MAX`], or any I/O error.
pub fn write(path: &Path, options: &Options, progress: &mut dyn FnMut(f64)) -> io::Result<Truth> {
    for (name, side) in [("width", options.width), ("height", options.height)] {
        if !(1..=SIDE_MAX).contains(&side) {
            let message = format!("a synthetic slide's {name} must be 1 to {SIDE_MAX} pixels, not {side}");
            return Err(io::Error::new(io::ErrorKind::InvalidInput, message));
        }
    }
    let model = TissueModel::new(options);
    let renderer = SquareRenderer::new(model)?;
    let mut pyramid = PyramidBuilder::new(SvsWriter::create(path)?, options);
    let (columns, rows) = (options.width.div_ceil(SQUARE), options.height.div_ceil(SQUARE));
    let count = u64::from(columns) * u64::from(rows);
    let threads = std::thread::available_parallelism().map_or(1, usize::from).min(THREADS_MAX);
    progress(0.0);
    std::thread::scope(|scope| {
        // Each thread renders every n-th square. Reading the bounded channels round-robin keeps the order and limits
        // how far a thread runs ahead.
        let drawn: Vec<Receiver<io::Result<Square>>> = (0..threads as u64)
            .map(|first| {
                let (sender, receiver) = sync_channel(4);
                let renderer = &renderer;
                scope.spawn(move || renderer.draw_every(first, threads, count, columns, options, &sender));
                receiver
            })
            .collect();
        for index in 0..count {
            let receiver = &drawn[(index % threads as u64) as usize];
            let disconnected = |_| io::Error::other("a rendering thread exited early");
            pyramid.add_square(&receiver.recv().map_err(disconnected)??, &renderer.encoder)?;
            progress((index + 1) as f64 / count as f64);
        }
        Ok::<(), io::Error>(())
    })?;
    pyramid.finish(&renderer.encoder)
}

/// A rendered square of 4×4 level 0 tiles.
struct Square {
    column: u32,
    row: u32,
    /// Column, row and data of its tiles.
    tiles: Vec<(u32, u32, Vec<u8>)>,
    /// The square as one level 1 tile, raw and encoded.
    quarter: Planes,
    quarter_data: Vec<u8>,
    nuclei: u64,
}

/// Renders squares. Shared by all threads.
struct SquareRenderer {
    model: TissueModel,
    painter: Painter,
    encoder: TileEncoder,
    /// A few prerendered background tiles, raw and encoded. Most of a slide is bare glass.
    glass: Vec<(Planes, Vec<u8>)>,
}

impl SquareRenderer {
    fn new(model: TissueModel) -> io::Result<Self> {
        const VARIANTS: u32 = 8;
        let (painter, encoder) = (Painter::new(&model), TileEncoder::new(JPEG_QUALITY)?);
        let mut glass = Vec::new();
        for variant in 0..VARIANTS {
            let planes = painter.glass(variant);
            let data = encoder.encode(&planes)?;
            glass.push((planes, data));
        }
        Ok(SquareRenderer { model, painter, encoder, glass })
    }

    fn draw_every(
        &self,
        first: u64,
        step: usize,
        count: u64,
        columns: u32,
        options: &Options,
        sender: &SyncSender<io::Result<Square>>,
    ) {
        for index in (first..count).step_by(step) {
            let (column, row) = ((index % u64::from(columns)) as u32, (index / u64::from(columns)) as u32);
            if sender.send(self.square(column, row, options)).is_err() {
                return;
            }
        }
    }

    fn square(&self, column: u32, row: u32, options: &Options) -> io::Result<Square> {
        let (x, y) = (i64::from(column * SQUARE), i64::from(row * SQUARE));
        let margin = i64::from(LATTICE_MARGIN);
        let from = (x - margin, y - margin);
        let lattice = Lattice::over(&self.model, from.0, from.1, SQUARE + 2 * LATTICE_MARGIN);
        let cells = Cells::in_window(&self.model, &lattice, x, y, SQUARE);
        let mut tiles = Vec::with_capacity(16);
        let mut quarter = Planes::new(TILE, TILE);
        for (down, across) in (0..4).flat_map(|down| (0..4).map(move |across| (down, across))) {
            let (left, top) = (x + i64::from(across * TILE), y + i64::from(down * TILE));
            let painted = self.painter.tile(&lattice, from, &cells, left, top);
            let (glass, glass_data) = &self.glass[noise::hash(self.model.seed, left, top) as usize % self.glass.len()];
            let tile = painted.as_ref().unwrap_or(glass);
            tile.quarter_onto(&mut quarter, across * TILE / 4, down * TILE / 4);
            if left < i64::from(options.width) && top < i64::from(options.height) {
                let data = painted.as_ref().map_or_else(|| Ok(glass_data.clone()), |tile| self.encoder.encode(tile))?;
                tiles.push((column * 4 + across, row * 4 + down, data));
            }
        }
        let quarter_data = self.encoder.encode(&quarter)?;
        Ok(Square { column, row, tiles, quarter, quarter_data, nuclei: cells.owned })
    }
}

/// A level's size and its tile locations in row-major order.
struct LevelTiles {
    width: u64,
    height: u64,
    columns: u32,
    rows: u32,
    extents: Vec<FileExtent>,
}

impl LevelTiles {
    fn new(options: &Options, downsample: u32) -> Self {
        let (width, height) = (options.width / downsample, options.height / downsample);
        let (columns, rows) = (width.div_ceil(TILE), height.div_ceil(TILE));
        let extents = vec![FileExtent::default(); columns as usize * rows as usize];
        LevelTiles { width: width.into(), height: height.into(), columns, rows, extents }
    }

    fn add(&mut self, column: u32, row: u32, data: &[u8], writer: &mut SvsWriter) -> io::Result<()> {
        if column < self.columns && row < self.rows {
            self.extents[row as usize * self.columns as usize + column as usize] = writer.append(data)?;
        }
        Ok(())
    }
}

struct PyramidBuilder {
    options: Options,
    writer: SvsWriter,
    levels: [LevelTiles; 3],
    /// The row of level 2's tiles that is being filled.
    strip: Planes,
    thumbnail: ThumbnailBuilder,
    nuclei: u64,
    stained: u64,
}

impl PyramidBuilder {
    fn new(writer: SvsWriter, options: &Options) -> Self {
        let levels = [1, 4, 16].map(|downsample| LevelTiles::new(options, downsample));
        let strip = Planes::new(options.width.div_ceil(4 * SQUARE) * TILE, TILE);
        let thumbnail = ThumbnailBuilder::new((levels[1].width.max(1), levels[1].height.max(1)), THUMBNAIL);
        PyramidBuilder { options: *options, writer, levels, strip, thumbnail, nuclei: 0, stained: 0 }
    }

    fn add_square(&mut self, square: &Square, encoder: &TileEncoder) -> io::Result<()> {
        let (column, row) = (square.column, square.row);
        for (column, row, data) in &square.tiles {
            self.levels[0].add(*column, *row, data, &mut self.writer)?;
        }
        self.levels[1].add(column, row, &square.quarter_data, &mut self.writer)?;
        let (x, y) = (u64::from(column * TILE), u64::from(row * TILE));
        self.thumbnail.add(&square.quarter, x, y);
        self.stained += self.count_stained(&square.quarter, x, y);
        self.nuclei += square.nuclei;

        square.quarter.quarter_onto(&mut self.strip, column * TILE / 4, row % 4 * TILE / 4);
        let last_column = column == self.options.width.div_ceil(SQUARE) - 1;
        let last_row = row == self.options.height.div_ceil(SQUARE) - 1;
        if last_column && (row % 4 == 3 || last_row) {
            for column in 0..self.levels[2].columns {
                let data = encoder.encode(&self.strip.crop(column * TILE, 0, TILE))?;
                self.levels[2].add(column, row / 4, &data, &mut self.writer)?;
            }
        }
        Ok(())
    }

    /// Counts level 1 pixels that are more saturated than glass with camera noise.
    fn count_stained(&self, part: &Planes, x: u64, y: u64) -> u64 {
        const CHROMA: u8 = 12;
        let columns = u64::from(TILE).min(self.levels[1].width.saturating_sub(x)) as usize;
        let rows = u64::from(TILE).min(self.levels[1].height.saturating_sub(y)) as usize;
        let stained = |index: usize| {
            let pixel = part.channels.each_ref().map(|plane| plane[index]);
            let least = pixel[0].min(pixel[1]).min(pixel[2]);
            pixel[0].max(pixel[1]).max(pixel[2]) - least > CHROMA
        };
        let row = |row: usize| (0..columns).filter(|column| stained(row * TILE as usize + column)).count();
        (0..rows).map(row).sum::<usize>() as u64
    }

    fn finish(mut self, encoder: &TileEncoder) -> io::Result<Truth> {
        const LIBRARY: &str = "Aperio Image Library v12.0.0";
        let Options { width, height, seed } = self.options;
        let whole = format!("{LIBRARY} \r\n{width}x{height} [0,0 {width}x{height}] ({TILE}x{TILE})");
        let thumbnail = self.thumbnail.finish();
        let label = label::label(seed);
        let photograph = label::macro_image(&label, &thumbnail, seed);
        for (index, level) in self.levels.iter().enumerate() {
            let size = (level.width, level.height);
            if size.0 == 0 || size.1 == 0 {
                continue;
            }
            let description = if index == 0 {
                format!(
                    "{whole} JPEG/RGB Q={JPEG_QUALITY}|AppMag = 20|MPP = 0.4990|ScanScope ID = SYNTHETIC|Filename = \
                     synthetic-{seed}|Title = Synthetic H&E by Microtome|Synthetic Seed = {seed}|Synthetic Nuclei = {}",
                    self.nuclei
                )
            } else {
                format!("{whole} -> {}x{} JPEG/RGB Q={JPEG_QUALITY}", size.0, size.1)
            };
            self.writer.add_level(size, TILE, &level.extents, encoder, description);
            if index == 0 {
                let size = (thumbnail.width, thumbnail.height);
                let description = format!("{LIBRARY} \r\n{width}x{height} -> {}x{} - |AppMag = 20", size.0, size.1);
                self.writer.add_strips(&thumbnail, 0, encoder, description)?;
            }
        }
        let description = |name: &str, of: &Planes| format!("{LIBRARY} \r\n{name} {}x{}", of.width, of.height);
        self.writer.add_lossless(&label, 1, description("label", &label))?;
        self.writer.add_strips(&photograph, 9, encoder, description("macro", &photograph))?;
        let counted = (self.levels[1].width * self.levels[1].height).max(1);
        let tissue_fraction = self.stained as f64 / counted as f64;
        Ok(Truth { nuclei: self.nuclei, tissue_fraction, bytes: self.writer.finish()? })
    }
}
