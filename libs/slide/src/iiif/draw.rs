//! Renders a plan from the smallest level with enough resolution, in bands to limit memory. Rotation and quality are
//! applied afterwards.

use super::{Format, Plan, Quality, plan::slide_size, region::Rectangle};
use crate::{
    Level, Rgb, Slide, SlideError, encode,
    error::Result,
    grid::Window,
    limits::{IIIF_BAND_PIXELS_MAX, RENDER_PIXELS_MAX},
    region,
};
use std::ops::Range;

/// Maximum rounding error of a level's size, in pixels.
const ROUNDING: f64 = 1.0;

impl Plan {
    /// Renders and rotates the image in the slide's colours.
    ///
    /// # Errors
    /// `TooLarge` if the slide has no level small enough to render from. `Damaged` or `Unsupported` if the data cannot
    /// be decoded.
    pub fn draw(&self, slide: &Slide) -> Result<Rgb> {
        let source = RenderLevel::of(slide, self);
        let Window { x, y, width, height } = source.window(self.region);
        if width * height > RENDER_PIXELS_MAX as f64 {
            return Err(SlideError::TooLarge(format!(
                "cannot render {} × {} pixels from {width:.0} × {height:.0}: the slide has no smaller level",
                self.width, self.height
            )));
        }
        let grid = &slide.raster(source.level)?.grid;
        let bands = self.bands(y, width, height, grid.tile_height);
        let step = height / f64::from(self.height);
        let window = |band: &Range<u32>| {
            let (y, height) = (y + f64::from(band.start) * step, band.len() as f64 * step);
            Window { x, y, width, height }
        };
        // A tile that spans several bands is decoded once per band.
        region::check_cost(grid, bands.iter().map(window))?;
        let mut image: Option<Rgb> = None;
        for band in &bands {
            let (first, end) = (band.start, band.end);
            let drawn = region::render(grid, window(band), self.width, end - first, |tile, part, image, at| {
                slide.draw(source.level, tile, part, image, at)
            })?;
            if bands.len() == 1 {
                image = Some(drawn);
            } else {
                let whole = image.get_or_insert_with(|| Rgb::white(self.width, self.height));
                whole.paste((0, first), &drawn, (0, 0), (drawn.width, drawn.height));
            }
        }
        let image = image.unwrap_or_else(|| Rgb::white(self.width, self.height));
        Ok(self.turn.apply(image))
    }

    /// Returns the image as a JPEG that is cut from the stored tiles without converting them to RGB, or `None` if it needs
    /// [`draw`](Self::draw) and [`encode`](Self::encode).
    ///
    /// # Errors
    /// See [`draw`](Self::draw).
    pub fn transcode(&self, slide: &Slide, jpeg_quality: u8) -> Result<Option<Vec<u8>>> {
        if !self.is_plain_jpeg() {
            return Ok(None);
        }
        let source = RenderLevel::of(slide, self);
        slide.transcode(source.level, source.window(self.region), self.size(), jpeg_quality)
    }

    /// Applies the requested [`Quality`] and encodes the image. `jpeg_quality` is on libjpeg's scale of 1 to 100.
    ///
    /// # Errors
    /// See [`encode`].
    pub fn encode(&self, mut image: Rgb, jpeg_quality: u8) -> Result<Vec<u8>> {
        let encoded = self.encoded(&mut image, jpeg_quality);
        image.done();
        encoded
    }

    fn encoded(&self, image: &mut Rgb, jpeg_quality: u8) -> Result<Vec<u8>> {
        if self.quality == Quality::Color {
            return match self.format {
                Format::Jpeg => encode::jpeg(image, jpeg_quality),
                Format::Png => encode::png(image),
            };
        }
        let bitonal = self.quality == Quality::Bitonal;
        let gray = |pixel: &[u8; 3]| match luminance(pixel) {
            light if !bitonal => light,
            128.. => 255,
            _ => 0,
        };
        let (pixels, _) = image.data.as_chunks_mut::<3>();
        match self.format {
            Format::Jpeg => {
                pixels.iter_mut().for_each(|pixel| *pixel = [gray(pixel); 3]);
                encode::jpeg(image, jpeg_quality)
            }
            Format::Png => {
                let pixels: Vec<u8> = pixels.iter().map(gray).collect();
                encode::png_gray(image.width, image.height, &pixels)
            }
        }
    }

    /// Splits the output rows into bands, for a source window that starts at `y`. Each band stays within the memory
    /// limit after integer downscaling. A band ends at a tile boundary if that coincides with an output row and leaves
    /// the band at least half its maximum height.
    fn bands(&self, y: f64, width: f64, height: f64, tile_height: u32) -> Vec<Range<u32>> {
        let square = (width / f64::from(self.width)).min(height / f64::from(self.height)).floor().max(1.0);
        let kept = width * height / (square * square);
        let count = ((kept / IIIF_BAND_PIXELS_MAX as f64).ceil() as u32).clamp(1, self.height);
        let (rows, step, tile) = (self.height.div_ceil(count), height / f64::from(self.height), f64::from(tile_height));
        let mut bands = Vec::new();
        let mut first = 0;
        while first < self.height {
            let max_end = (first + rows).min(self.height);
            let border = ((y + f64::from(max_end) * step + 1e-3) / tile).floor() * tile;
            let at = (border - y) / step;
            let exact = (at - at.round()).abs() * step < 1e-3 && at.round() >= f64::from(first + rows.div_ceil(2));
            let end = if max_end < self.height && exact { at.round() as u32 } else { max_end };
            bands.push(first..end);
            first = end;
        }
        bands
    }
}

/// Rec. 601 luma, as in JPEG.
fn luminance([red, green, blue]: &[u8; 3]) -> u8 {
    ((299 * u32::from(*red) + 587 * u32::from(*green) + 114 * u32::from(*blue) + 500) / 1000) as u8
}

/// The level from which an image is rendered.
struct RenderLevel {
    level: usize,
    width: f64,
    height: f64,
    /// Horizontal and vertical downsample factors.
    across: f64,
    down: f64,
}

impl RenderLevel {
    fn of(slide: &Slide, plan: &Plan) -> Self {
        let scale = plan.scale();
        let all = slide.levels().iter().enumerate();
        let mut fitting = all.map(|(level, shape)| Self::new(slide, level, shape));
        let top = fitting.next();
        // Tolerate rounding errors when the scale equals the level's.
        let fits = |source: &Self| source.across.max(source.down) <= scale * (1.0 + 1e-6);
        let best = fitting.rfind(fits).or(top);
        best.unwrap_or(Self { level: 0, width: 1.0, height: 1.0, across: 1.0, down: 1.0 })
    }

    fn new(slide: &Slide, level: usize, shape: &Level) -> Self {
        let (top_width, top_height) = slide_size(slide);
        let (width, height) = (shape.width as f64, shape.height as f64);
        let (across, down) = (f64::from(top_width) / width, f64::from(top_height) / height);
        // Level sizes are rounded to whole pixels. Recover the exact integer factor, which the tiles follow.
        let whole = ((across + down) / 2.0).round();
        let near = |side: f64, top: u32| (side - f64::from(top) / whole).abs() < ROUNDING;
        let (across, down) =
            if near(width, top_width) && near(height, top_height) { (whole, whole) } else { (across, down) };
        Self { level, width, height, across, down }
    }

    /// Maps a level 0 rectangle to this level.
    fn window(&self, region: Rectangle) -> Window {
        let side = |start: u32, len: u32, by: f64, side: f64| {
            // Use the last pixel in place of one lost to rounding.
            let start = (f64::from(start) / by).min(side - 1.0).max(0.0);
            (start, (f64::from(len) / by).min(side - start))
        };
        let (x, width) = side(region.x, region.width, self.across, self.width);
        let (y, height) = side(region.y, region.height, self.down, self.height);
        Window { x, y, width, height }
    }
}

impl Plan {
    /// Returns the downscale factor. Viewers round the sizes of edge tiles to whole pixels, so these snap to the same
    /// power of two as their neighbours.
    fn scale(&self) -> f64 {
        let (across, down) = (self.region.width, self.region.height);
        let ratio = f64::from(across) / f64::from(self.width);
        let scale = ratio.min(f64::from(down) / f64::from(self.height));
        let power = 2f64.powi(ratio.max(f64::from(down) / f64::from(self.height)).log2().round() as i32);
        let rounded = |region: u32, side: u32| (f64::from(region) / power).ceil() == f64::from(side);
        if rounded(across, self.width) && rounded(down, self.height) { power } else { scale }
    }
}
