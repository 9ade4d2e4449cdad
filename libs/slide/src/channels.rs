//! The channels of a fluorescence image: their default colours and contrast, and the levels that blend them.

use crate::{
    ReadAt, SlideError,
    error::Result,
    limits::RANGE_PIXELS_MAX,
    raster::{ChannelRaster, Raster},
    selection::{Axis, Selection},
};
use std::sync::Arc;

/// Default colours, used cyclically. The first three are red, green and blue.
const COLORS: [[u8; 3]; 6] = [[255, 0, 0], [0, 255, 0], [0, 0, 255], [255, 0, 255], [0, 255, 255], [255, 255, 0]];
const WHITE: [u8; 3] = [255; 3];
/// More channels than this cannot be told apart by their colours.
const SHOWN_BY_DEFAULT: usize = 6;
/// Tiles across and down that are searched for a channel's brightest values.
const SAMPLED_TILES: u32 = 4;
/// One pixel in this many may be brighter than the default range, so that a few hot pixels do not darken the image.
const PIXELS_PER_OUTLIER: usize = 10_000;

/// A channel, and how it is shown.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Channel {
    /// The name in the file, which may be empty.
    pub name: String,
    /// Significant bits of its values, up to 16.
    pub bits: u32,
    /// Whether it is part of the tiles and regions.
    pub shown: bool,
    /// The colour of its brightest values.
    pub color: [u8; 3],
    /// The value that is black.
    pub min: u16,
    /// The value that has the full colour. It is greater than `min`.
    pub max: u16,
}

/// A channel as a vendor's reader finds it.
#[derive(Debug, Default)]
pub(crate) struct StoredChannel {
    pub(crate) name: String,
    pub(crate) color: Option<[u8; 3]>,
    pub(crate) significant_bits: Option<u32>,
    /// Its position within a pixel, if it is one colour of an RGB image.
    pub(crate) rgb_sample: Option<usize>,
    /// Largest first.
    pub(crate) levels: Vec<Raster>,
}

/// The channels of an open slide.
#[derive(Debug, Default)]
pub(crate) struct Channels {
    pub(crate) settings: Arc<[Channel]>,
    /// The channels that were asked for, in that order, or else all.
    pub(crate) selected: Vec<usize>,
    /// By level, then by channel.
    pub(crate) rasters: Vec<Arc<[ChannelRaster]>>,
}

impl Channels {
    pub(crate) fn new(source: &dyn ReadAt, stored: Vec<StoredChannel>, selection: &Selection) -> Result<Self> {
        let count = stored.len();
        let choices = selection.channels.as_ref().map(|list| list.0.as_slice());
        for choice in choices.unwrap_or_default() {
            Axis::new("channel", count, choice.index)?;
        }
        let by_name = camera_colors(stored.iter().map(|channel| channel.name.as_str()));
        let colors = by_name.as_deref().unwrap_or(&COLORS);
        let mut settings = Vec::new();
        for (index, channel) in stored.iter().enumerate() {
            let choice = choices.and_then(|choices| choices.iter().find(|choice| choice.index == index));
            // White would not distinguish one channel from the others.
            let stored_color = channel.color.filter(|color| *color != [0; 3] && (count == 1 || *color != WHITE));
            let default_color = if count == 1 { WHITE } else { colors[index % colors.len()] };
            let (min, max) = match choice.and_then(|choice| choice.range) {
                Some(range) => range,
                // A viewer opens the file for each setting, so spend nothing on the channels that it hides.
                None if choices.is_some() && choice.is_none() => (0, channel.full_value()),
                None => (0, channel.default_max(source, RANGE_PIXELS_MAX / count as u64)?),
            };
            settings.push(Channel {
                name: channel.name.clone(),
                bits: channel.bits(),
                shown: if choices.is_some() { choice.is_some() } else { index < SHOWN_BY_DEFAULT },
                color: choice.and_then(|choice| choice.color).or(stored_color).unwrap_or(default_color),
                min,
                max,
            });
        }
        let selected = match choices {
            Some(choices) => choices.iter().map(|choice| choice.index).collect(),
            None => (0..count).collect(),
        };
        Ok(Self { settings: settings.into(), selected, rasters: by_level(stored) })
    }

    /// Returns the levels in which the shown channels are blended.
    pub(crate) fn blended_levels(&self) -> Result<Vec<Raster>> {
        self.rasters.iter().map(|level| Raster::blended(Arc::clone(level), Arc::clone(&self.settings))).collect()
    }
}

/// Returns the colour of each channel, if they are named red, green and blue in any order.
pub(crate) fn camera_colors<'a>(names: impl Iterator<Item = &'a str>) -> Option<Vec<[u8; 3]>> {
    let mut colors = Vec::new();
    for name in names {
        let color = match name.trim().to_lowercase().as_str() {
            "r" | "red" => COLORS[0],
            "g" | "green" => COLORS[1],
            "b" | "blue" => COLORS[2],
            _ => return None,
        };
        if colors.contains(&color) {
            return None;
        }
        colors.push(color);
    }
    if colors.len() == 3 { Some(colors) } else { None }
}

/// Keeps the levels that all channels have.
fn by_level(channels: Vec<StoredChannel>) -> Vec<Arc<[ChannelRaster]>> {
    let depth = channels.iter().map(|channel| channel.levels.len()).min().unwrap_or(0);
    let mut levels: Vec<Vec<ChannelRaster>> = (0..depth).map(|_| Vec::new()).collect();
    for channel in channels {
        for (level, raster) in levels.iter_mut().zip(channel.levels) {
            level.push(ChannelRaster { raster, sample: channel.rgb_sample.unwrap_or(0) });
        }
    }
    levels.into_iter().map(Arc::from).collect()
}

impl StoredChannel {
    /// Returns true if the image can be shown as it is stored, provided that it has no other channel.
    pub(crate) fn is_plain(&self, is_rgb: bool) -> bool {
        let stored = self.levels.first().map_or(8, |level| level.sample_format().bits);
        if is_rgb {
            // Unscaled, an RGB image that uses 12 of 16 bits would be nearly black.
            stored <= 8 || self.bits() == stored
        } else {
            stored <= 8 && self.color.is_none_or(|color| color == WHITE)
        }
    }

    /// Makes a channel of each colour of an RGB image.
    pub(crate) fn split_colors(&self) -> impl Iterator<Item = Self> {
        ["Red", "Green", "Blue"].into_iter().enumerate().map(|(sample, color)| Self {
            name: format!("{} {color}", self.name).trim_start().to_owned(),
            color: Some(COLORS[sample]),
            significant_bits: self.significant_bits,
            rgb_sample: Some(sample),
            levels: self.levels.clone(),
        })
    }

    fn bits(&self) -> u32 {
        let stored = self.levels.first().map_or(8, |level| level.sample_format().bits);
        self.significant_bits.filter(|bits| (1..stored).contains(bits)).unwrap_or(stored)
    }

    fn full_value(&self) -> u16 {
        ((1u32 << self.bits()) - 1) as u16
    }

    /// Returns the value that gets the full colour. Fluorescence often uses a small part of the range, so this is the
    /// channel's own brightest value if it has more than 8 bits. The colours of an RGB image keep their balance.
    fn default_max(&self, source: &dyn ReadAt, pixels_max: u64) -> Result<u16> {
        let full = self.full_value();
        let smallest = self.levels.last().filter(|_| self.bits() > 8 && self.rgb_sample.is_none());
        let Some(raster) = smallest else { return Ok(full) };
        let grid = raster.grid;
        let tiles_max = pixels_max / (u64::from(grid.tile_width) * u64::from(grid.tile_height));
        let side = SAMPLED_TILES.min(tiles_max.isqrt() as u32);
        let spread = |tiles: u32| {
            let count = u64::from(side.min(tiles));
            (0..count).map(move |nth| ((2 * nth + 1) * u64::from(tiles) / (2 * count)) as u32)
        };
        let mut values = Vec::new();
        for (column, row) in spread(grid.columns).flat_map(|column| spread(grid.rows).map(move |row| (column, row))) {
            match raster.samples(source, column, row) {
                Ok(tile) => {
                    // Padding beyond the edge may hold anything.
                    let (x, y) = grid.corner(column, row);
                    let count = raster.sample_format().count;
                    let rows = tile.iter().flat_map(|tile| tile.chunks_exact(grid.tile_width as usize * count));
                    let inside = grid.tile_width.min(grid.width - x) as usize * count;
                    values.extend(rows.take((grid.height - y) as usize).flat_map(|row| &row[..inside]));
                }
                Err(error @ SlideError::Io(_)) => return Err(error),
                // A damaged tile is reported when it is shown.
                Err(_) => {}
            }
        }
        let Some(rank) = values.len().checked_sub(1 + values.len() / PIXELS_PER_OUTLIER) else { return Ok(full) };
        Ok(match *values.select_nth_unstable(rank).1 {
            0 => full,
            // A lower limit would only amplify noise.
            brightest => u16::max(brightest, 255),
        })
    }
}
