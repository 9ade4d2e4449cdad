//! An open slide: metadata and single tiles. Areas that span tiles are rendered in `region`.
//!
//! Regions, Deep Zoom and IIIF all use `Slide::draw`, which writes part of a tile at scale 1, ½, ¼ or ⅛ directly into
//! the output image. This lets a decoder skip the work for pixels that are not needed.

use crate::{
    Associated, Axis, Channel, Image, Level, ReadAt, Rgb, Selection, SlideError,
    channels::{Channels, camera_colors},
    dicom::Instance,
    error::Result,
    grid::{TilePart, Window},
    limits::{FILL_RATIO_MAX, FILLS_MAX, PROPERTIES_LEN_MAX},
    missing_tiles::Holes,
    raster::Raster,
    region,
    vendor::{self, ProfileLocation},
};
use std::{collections::BTreeMap, fmt, ops::RangeInclusive, sync::Arc};

/// Plausible micrometres per pixel. Programs that do not know the size write 1 to 300 pixels per inch or centimetre.
const MPP_RANGE: RangeInclusive<f64> = 1e-5..=50.0;
/// No scanner has smaller pixels in colour. Converters write them when they take centimetres for millimetres.
const COLOR_MPP_MIN: f64 = 0.06;
/// A camera behind such an objective does have them.
const IMMERSION_POWER_MIN: f64 = 60.0;

/// An open slide. Uses kilobytes of memory besides its [index](Self::index_len), because data is read on demand.
pub struct Slide {
    source: Arc<dyn ReadAt>,
    vendor: &'static str,
    levels: Vec<Level>,
    rasters: Vec<Raster>,
    /// Tracks missing tiles, for formats in which the tiles that cover them may be corrupt.
    holes: Option<Holes>,
    associated: Vec<Associated>,
    associated_rasters: Vec<Raster>,
    mpp: Option<(f64, f64)>,
    given_mpp: Option<f64>,
    objective_power: Option<f64>,
    properties: BTreeMap<String, String>,
    profile: ProfileLocation,
    images: Vec<Image>,
    image: usize,
    focal_planes: Axis,
    time_points: Axis,
    channels: Channels,
    index_len: usize,
    warnings: Vec<String>,
    doubt: Option<&'static str>,
    dicom_instances: Vec<Instance>,
}

impl fmt::Debug for Slide {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Slide").field("vendor", &self.vendor).field("levels", &self.levels).finish_non_exhaustive()
    }
}

impl Slide {
    /// Opens a slide with the default [`Selection`]. Reads only the tags, which take kilobytes regardless of file size,
    /// a few tiles of each channel that has more than 8 bits, and the tile index of a format that is no TIFF.
    ///
    /// # Errors
    /// `NotASlide`, `Unsupported` or `Damaged` if the file cannot be used. `Io` if reading fails.
    pub fn open(source: Arc<dyn ReadAt>) -> Result<Self> {
        Self::open_selection(source, &Selection::default())
    }

    /// Opens one image, focal plane and time point of a file, with the chosen channels.
    ///
    /// # Errors
    /// `Outside` if the file lacks what is selected. Otherwise like [`open`](Self::open).
    pub fn open_selection(source: Arc<dyn ReadAt>, selection: &Selection) -> Result<Self> {
        let mut contents = vendor::open(source.as_ref(), selection)?;
        // Readers of formats without such choices ignore the selection.
        let image = Axis::images(contents.images.len().max(1), selection)?.index;
        let focal_planes =
            Axis::focal_planes(contents.focal_planes.count, selection, Some(contents.focal_planes.index))?;
        let time_points = Axis::time_points(contents.time_points, selection)?;
        let channels = Channels::new(source.as_ref(), contents.channels, selection)?;
        contents.levels.extend(channels.blended_levels()?);
        let top = contents.levels.first().ok_or_else(|| SlideError::NotASlide("the file has no level".into()))?;
        let mut levels: Vec<Level> = contents.levels.iter().map(|raster| Level::new(raster, top)).collect();
        for (level, downsample) in levels.iter_mut().zip(&contents.downsamples) {
            level.downsample = *downsample;
        }
        if contents.images.is_empty() {
            contents.images.push(Image { name: String::new(), width: levels[0].width, height: levels[0].height });
        }
        let (names, associated_rasters): (Vec<_>, Vec<_>) = contents.associated.into_iter().unzip();
        let associated: Vec<Associated> = names
            .into_iter()
            .zip(&associated_rasters)
            .map(|(name, raster)| Associated {
                name,
                width: raster.grid.width.into(),
                height: raster.grid.height.into(),
            })
            .collect();
        let mut slide = Self {
            source,
            vendor: contents.vendor,
            levels,
            holes: contents.distrust_over_holes.then(|| Holes::new(&contents.levels)),
            rasters: contents.levels,
            associated,
            associated_rasters,
            mpp: contents.mpp,
            given_mpp: None,
            objective_power: contents.objective_power,
            properties: truncate_properties(contents.properties),
            profile: contents.profile,
            images: contents.images,
            image,
            focal_planes,
            time_points,
            channels,
            index_len: contents.index_len,
            warnings: contents.warnings,
            doubt: contents.doubt,
            dicom_instances: contents.dicom_instances,
        };
        slide.add_derived_properties();
        Ok(slide)
    }

    /// Adds the derived `openslide.*` properties.
    fn add_derived_properties(&mut self) {
        let mut put = |key: String, value: String| self.properties.insert(key, value);
        put("openslide.vendor".into(), self.vendor.into());
        put("openslide.level-count".into(), self.levels.len().to_string());
        if let Some((x, y)) = self.mpp {
            put("openslide.mpp-x".into(), x.to_string());
            put("openslide.mpp-y".into(), y.to_string());
        }
        if let Some(power) = self.objective_power {
            put("openslide.objective-power".into(), power.to_string());
        }
        for (index, level) in self.levels.iter().enumerate() {
            put(format!("openslide.level[{index}].width"), level.width.to_string());
            put(format!("openslide.level[{index}].height"), level.height.to_string());
            put(format!("openslide.level[{index}].downsample"), level.downsample.to_string());
            put(format!("openslide.level[{index}].tile-width"), level.tile_width.to_string());
            put(format!("openslide.level[{index}].tile-height"), level.tile_height.to_string());
        }
        for image in &self.associated {
            put(format!("openslide.associated.{}.width", image.name), image.width.to_string());
            put(format!("openslide.associated.{}.height", image.name), image.height.to_string());
        }
    }

    /// Returns the file format: `aperio`, `generic-tiff`, `jpeg`, …
    pub fn vendor(&self) -> &str {
        self.vendor
    }

    /// Returns the pyramid levels, largest first. There is at least one.
    pub fn levels(&self) -> &[Level] {
        &self.levels
    }

    /// Returns the horizontal and vertical micrometres per pixel at level 0, unless they are implausible.
    pub fn mpp(&self) -> Option<(f64, f64)> {
        match self.given_mpp {
            Some(mpp) => Some((mpp, mpp)),
            None => self.stated_mpp(),
        }
    }

    /// Like [`mpp`](Self::mpp), but only what the file states.
    pub fn stated_mpp(&self) -> Option<(f64, f64)> {
        let (x, y) = self.mpp?;
        let is_too_fine = x.min(y) < COLOR_MPP_MIN
            && self.objective_power < Some(IMMERSION_POWER_MIN)
            && self.is_color_image()
            && matches!(self.sample_count(0), Ok(3));
        if is_too_fine || !MPP_RANGE.contains(&x) || !MPP_RANGE.contains(&y) {
            return None;
        }
        Some((x, y))
    }

    /// Returns what [`set_mpp`](Self::set_mpp) has set.
    pub fn given_mpp(&self) -> Option<f64> {
        self.given_mpp
    }

    /// Sets the micrometres per pixel, whatever the file states.
    pub fn set_mpp(&mut self, mpp: f64) {
        self.given_mpp = Some(mpp);
        self.properties.extend(["openslide.mpp-x", "openslide.mpp-y"].map(|key| (key.to_owned(), mpp.to_string())));
    }

    /// Sets the micrometres per pixel, unless the file states them.
    pub fn assume_mpp(&mut self, mpp: f64) {
        if self.mpp().is_none() && MPP_RANGE.contains(&mpp) {
            self.given_mpp = Some(mpp);
        }
    }

    /// Returns whether the image has no channels, or the three of a colour camera.
    pub fn is_color_image(&self) -> bool {
        self.channels().is_empty()
            || camera_colors(self.channels().iter().map(|channel| channel.name.as_str())).is_some()
    }

    /// Returns sentences about values in the file that are ignored.
    pub fn warnings(&self) -> Vec<String> {
        let ignored = self.mpp.filter(|_| self.mpp().is_none());
        let sentence = |(x, y): (f64, f64)| {
            let digits = if x.min(y) < 1.0 { 3 } else { 1 };
            format!(
                "The file states pixels of {x:.digits$} × {y:.digits$} µm. No microscope has these, so the size is treated as unknown."
            )
        };
        self.warnings.iter().cloned().chain(ignored.map(sentence)).collect()
    }

    /// Returns why this image may be something other than tissue, such as a label or a scanned report, as a clause that
    /// quotes nothing from the file. `None` if the file's format or structure says that it is tissue.
    pub fn doubt_about_tissue(&self) -> Option<&'static str> {
        self.doubt
    }

    /// Returns all files of a DICOM slide. Other formats have none.
    pub fn dicom_instances(&self) -> &[Instance] {
        &self.dicom_instances
    }

    /// Returns all images of the file. There is at least one.
    pub fn images(&self) -> &[Image] {
        &self.images
    }

    /// Returns the index of this image in [`images`](Self::images).
    pub fn image(&self) -> usize {
        self.image
    }

    /// Returns the image's focal planes, from the lowest offset.
    pub fn focal_planes(&self) -> Axis {
        self.focal_planes
    }

    /// Returns the image's time points.
    pub fn time_points(&self) -> Axis {
        self.time_points
    }

    /// Returns the image's channels. A brightfield image has none.
    pub fn channels(&self) -> &[Channel] {
        &self.channels.settings
    }

    /// Returns the bytes of memory that the tile index takes. Formats based on TIFF keep none.
    pub fn index_len(&self) -> usize {
        self.index_len
    }

    pub(crate) fn channel_rasters(&self) -> &Channels {
        &self.channels
    }

    pub(crate) fn source(&self) -> &dyn ReadAt {
        self.source.as_ref()
    }

    /// The objective's magnification.
    pub fn objective_power(&self) -> Option<f64> {
        self.objective_power
    }

    /// Returns the file's metadata, using OpenSlide's property names where they exist.
    pub fn properties(&self) -> &BTreeMap<String, String> {
        &self.properties
    }

    /// Returns the associated images.
    pub fn associated(&self) -> &[Associated] {
        &self.associated
    }

    /// Appends a stored tile to `out` as a complete JPEG, without decoding it. Edge tiles keep their padding. Returns
    /// `false` and leaves `out` unchanged if the tile must be rendered with [`tile`](Self::tile).
    ///
    /// Reads from `source`, which must contain the same bytes as the slide's source. Takes no lock and allocates only
    /// in `out`.
    ///
    /// # Errors
    /// `Outside` if the level or tile does not exist. `Io` if reading fails.
    pub fn native_tile(
        &self,
        source: &dyn ReadAt,
        level: usize,
        column: u32,
        row: u32,
        out: &mut Vec<u8>,
    ) -> Result<bool> {
        let raster = self.raster(level)?;
        if self.covers_hole(source, level, (column, row))? {
            return Ok(false);
        }
        raster.native(source, column, row, out)
    }

    /// Decodes a stored tile at the level's full tile size. Edge tiles keep their padding.
    ///
    /// A missing tile (Aperio's encoder omits some) is rendered from the next finer level, or is white at level 0. In
    /// Aperio slides, tiles that cover a missing tile are rendered in the same way.
    ///
    /// # Errors
    /// `Outside` if the level or tile does not exist. `Damaged` or `Unsupported` if it cannot be decoded.
    pub fn tile(&self, level: usize, column: u32, row: u32) -> Result<Rgb> {
        let raster = self.raster(level)?;
        let source = self.source.as_ref();
        let stored =
            if self.covers_hole(source, level, (column, row))? { None } else { raster.pixels(source, column, row)? };
        match stored {
            Some(tile) => Ok(tile),
            None => self.fill(level, raster, (column, row), &mut { FILLS_MAX }),
        }
    }

    /// Draws part of a tile into the output image, with its top left corner at `at`.
    pub(crate) fn draw(
        &self,
        level: usize,
        tile: (u32, u32),
        part: TilePart,
        picture: &mut Rgb,
        at: (u32, u32),
    ) -> Result<()> {
        let raster = self.raster(level)?;
        let source = self.source.as_ref();
        if self.covers_hole(source, level, tile)? || !raster.draw(source, tile, part, picture, at)? {
            part.draw(&self.fill(level, raster, tile, &mut { FILLS_MAX })?, picture, at);
        }
        Ok(())
    }

    /// Returns x, y, width and height of the first `limit` runs of tiles that Aperio's encoder has omitted from level 0.
    /// They are drawn white. Other formats omit empty tiles on purpose, and give none.
    ///
    /// # Errors
    /// `Io` if reading fails.
    pub fn holes(&self, limit: usize) -> Result<Vec<[u64; 4]>> {
        if self.holes.is_none() {
            return Ok(Vec::new());
        }
        let level = self.raster(0)?;
        let columns = u64::from(level.grid.columns);
        let width = u64::from(level.grid.tile_width);
        let height = u64::from(level.grid.tile_height);
        let missing = crate::missing_tiles::list(self.source.as_ref(), level, limit)?;
        let area = |run: std::ops::Range<u64>| {
            [run.start % columns * width, run.start / columns * height, (run.end - run.start) * width, height]
        };
        Ok(missing.into_iter().map(area).collect())
    }

    /// Returns true if the tile covers a missing tile and so may be corrupt.
    fn covers_hole(&self, source: &dyn ReadAt, level: usize, tile: (u32, u32)) -> Result<bool> {
        let Some(holes) = self.holes.as_ref().filter(|_| level > 0) else { return Ok(false) };
        self.raster(level)?.grid.check(tile.0, tile.1)?;
        holes.covers_hole(source, &self.rasters, level, tile)
    }

    /// Decodes the named associated image.
    ///
    /// # Errors
    /// `Outside` if it does not exist. `TooLarge` if it exceeds 64 Mi pixels. `Damaged` or `Unsupported` if it cannot
    /// be decoded.
    pub fn associated_image(&self, name: &str) -> Result<Rgb> {
        let index = self.associated.iter().position(|image| image.name == name);
        match index.and_then(|index| self.associated_rasters.get(index)) {
            Some(raster) => raster.whole(self.source.as_ref()),
            None => Err(SlideError::Outside(format!("there is no associated image '{name}'"))),
        }
    }

    /// Returns the ICC profile of level 0 or of the standalone image. Native tiles do not embed it.
    ///
    /// # Errors
    /// `Damaged` if the profile is incomplete, outside the file or larger than 16 MiB.
    pub fn icc_profile(&self) -> Result<Option<Vec<u8>>> {
        self.profile.read(self.source.as_ref())
    }

    pub(crate) fn raster(&self, level: usize) -> Result<&Raster> {
        self.rasters.get(level).ok_or_else(|| SlideError::Outside(format!("level {level} of {}", self.rasters.len())))
    }

    /// Renders a missing tile from the next finer level. To limit the cost, at most `budget` further holes are filled
    /// recursively. After that, holes stay white and tiles that cover holes are used as stored.
    fn fill(&self, level: usize, raster: &Raster, (column, row): (u32, u32), budget: &mut u32) -> Result<Rgb> {
        let grid = &raster.grid;
        let mut tile = Rgb::white(grid.tile_width, grid.tile_height);
        let Some(above) = level.checked_sub(1) else { return Ok(tile) };
        let finer = self.raster(above)?;
        let scale_x = f64::from(finer.grid.width) / f64::from(grid.width);
        let scale_y = f64::from(finer.grid.height) / f64::from(grid.height);
        if scale_x.max(scale_y) > FILL_RATIO_MAX {
            return Err(SlideError::Damaged(format!("tile {column}, {row} of level {level} is missing")));
        }
        // The part of the tile inside the level; the padding stays white.
        let (x, y) = grid.corner(column, row);
        let (width, height) = (grid.tile_width.min(grid.width - x), grid.tile_height.min(grid.height - y));
        let from = Window {
            x: f64::from(x) * scale_x,
            y: f64::from(y) * scale_y,
            width: f64::from(width) * scale_x,
            height: f64::from(height) * scale_y,
        };
        let drawn = region::render(&finer.grid, from, width, height, |tile, part, picture, at| {
            let source = self.source.as_ref();
            let fills = *budget > 0 && above > 0;
            let stored =
                !(fills && self.covers_hole(source, above, tile)?) && finer.draw(source, tile, part, picture, at)?;
            if !stored && fills {
                *budget -= 1;
                part.draw(&self.fill(above, finer, tile, budget)?, picture, at);
            }
            // Areas that are not drawn stay white.
            Ok(())
        })?;
        tile.paste((0, 0), &drawn, (0, 0), (width, height));
        Ok(tile)
    }
}

/// Drops properties beyond the size limit. Crafted files have megabytes of them, and an open slide must stay small.
fn truncate_properties(mut properties: BTreeMap<String, String>) -> BTreeMap<String, String> {
    let mut len = 0;
    properties.retain(|key, value| {
        len += key.len() + value.len();
        len <= PROPERTIES_LEN_MAX
    });
    properties
}
