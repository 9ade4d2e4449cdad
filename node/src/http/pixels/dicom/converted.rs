//! The levels and associated images of any slide as instances whose frames are JPEG.

use crate::pixels::{
    Corners, ImageEncoding, ImageSpec, RegionFormat, RegionSpec, Resolution, SQUARE_SIDE, Square, SquareFormat,
};
use microtome_incoming_http::dicom::object;
use microtome_proto::redaction::Redaction;
use microtome_slide::{Level, Slide};
use std::ops::RangeInclusive;

pub(crate) const JPEG_BASELINE: &str = "1.2.840.10008.1.2.4.50";

/// Stored tiles of other sizes, such as strips, make poor frames.
const FRAME_SIDES: RangeInclusive<u32> = 64..=4096;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Content {
    /// A level, in the file's own tiles.
    Tiles(usize),
    Squares(usize),
    Associated(&'static str),
    /// The smallest level in one frame. Slim shows it in its list if there is no overview.
    Thumbnail,
}

#[derive(Debug, Clone, Copy)]
pub(crate) struct Instance {
    pub(crate) object: u16,
    pub(crate) content: Content,
    pub(crate) size: (u64, u64),
    pub(crate) frame_size: (u32, u32),
}

impl Instance {
    /// Returns the instance with this number in its UID, unless it is missing or hidden.
    pub(crate) fn find(slide: &Slide, hide: Redaction, object: u16) -> Option<Self> {
        let whole = |content, (width, height): (u64, u64)| {
            let side = |side: u64| u16::try_from(side).ok().map(u32::from);
            Some(Self { object, content, size: (width, height), frame_size: (side(width)?, side(height)?) })
        };
        let associated = |name| {
            let image = slide.associated().iter().find(|image| image.name == name && hide.is_nothing())?;
            whole(Content::Associated(name), (image.width, image.height))
        };
        match object {
            object::LABEL => associated("label"),
            object::OVERVIEW => associated("macro"),
            object::THUMBNAIL if associated("macro").is_none() => {
                let fits = |level: &&Level| level.width.max(level.height) <= u64::from(*FRAME_SIDES.end());
                slide
                    .levels()
                    .last()
                    .filter(fits)
                    .and_then(|level| whole(Content::Thumbnail, (level.width, level.height)))
            }
            _ => {
                let index = usize::from(object.checked_sub(object::FIRST_LEVEL)?);
                let Level { width, height, tile_width, tile_height, .. } = *slide.levels().get(index)?;
                let (content, frame_size) = if FRAME_SIDES.contains(&tile_width) && FRAME_SIDES.contains(&tile_height) {
                    (Content::Tiles(index), (tile_width, tile_height))
                } else {
                    (Content::Squares(index), (SQUARE_SIDE, SQUARE_SIDE))
                };
                Some(Self { object, content, size: (width, height), frame_size })
            }
        }
    }

    pub(crate) fn all(slide: &Slide, hide: Redaction) -> Vec<Self> {
        let levels = (object::FIRST_LEVEL..).take(slide.levels().len());
        levels
            .chain([object::LABEL, object::OVERVIEW, object::THUMBNAIL])
            .filter_map(|object| Self::find(slide, hide, object))
            .collect()
    }

    pub(crate) fn grid(self) -> (u64, u64) {
        (self.size.0.div_ceil(self.frame_size.0.into()), self.size.1.div_ceil(self.frame_size.1.into()))
    }

    /// Returns the column and row of a frame, counted from 1.
    pub(crate) fn position(self, frame: u32) -> Option<(u32, u32)> {
        let (index, (columns, rows)) = (u64::from(frame.checked_sub(1)?), self.grid());
        (index < columns * rows).then(|| ((index % columns) as u32, (index / columns) as u32))
    }

    /// Returns how a frame is rendered if the file does not have it as it is needed.
    pub(super) fn image(self, slide: &Slide, column: u32, row: u32, is_rgb: bool) -> ImageSpec {
        match self.content {
            Content::Tiles(level) if is_rgb => ImageSpec::RgbTile { level, column, row },
            Content::Tiles(level) => ImageSpec::Tile { level, column, row },
            Content::Squares(level) => ImageSpec::Square(Square { level, column, row, format: SquareFormat::Jpeg }),
            Content::Associated(name) => ImageSpec::Associated { name: name.to_owned(), format: ImageEncoding::Jpeg },
            Content::Thumbnail => ImageSpec::Region(RegionSpec {
                corners: Corners::One((0, 0)),
                resolution: Resolution::Level(slide.levels().len() - 1),
                width: self.frame_size.0,
                height: self.frame_size.1,
                format: RegionFormat::Image(ImageEncoding::Jpeg),
            }),
        }
    }

    pub(crate) const fn image_type(self) -> [&'static str; 4] {
        match self.object {
            object::LABEL => ["ORIGINAL", "PRIMARY", "LABEL", "NONE"],
            object::OVERVIEW => ["ORIGINAL", "PRIMARY", "OVERVIEW", "NONE"],
            object::THUMBNAIL => ["DERIVED", "PRIMARY", "THUMBNAIL", "RESAMPLED"],
            object::FIRST_LEVEL => ["ORIGINAL", "PRIMARY", "VOLUME", "NONE"],
            _ => ["DERIVED", "PRIMARY", "VOLUME", "RESAMPLED"],
        }
    }
}
