//! Slide metadata: `GET /v1/materials/{id}/slide` and `GET /tiles/{id}/tiles.json`.

use crate::{MaterialId, calibration::SlideCalibration};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The files of a slide that is stored as an archive.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct SlideFileList {
    /// Sorted by path.
    pub files: Vec<SlideFile>,
}

/// A slide as a DICOM series.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct DicomInstanceList {
    /// The SOP Instance UIDs.
    pub instances: Vec<String>,
    /// Whether the slide has further images, planes or time points, or channels that are blended.
    pub is_partial: bool,
}

/// One of a slide's files.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct SlideFile {
    /// Its path in the archive, with `/` between folders.
    pub path: String,
    /// Bytes.
    pub size: u64,
}

/// One level of the pyramid; level 0 is the largest.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct Level {
    /// Width in pixels of this level.
    pub width: u64,
    /// Height in pixels of this level.
    pub height: u64,
    /// Downsample factor relative to level 0, computed from the dimensions.
    pub downsample: f64,
    /// Width of its tiles in pixels.
    pub tile_width: u32,
    /// Height of its tiles in pixels.
    pub tile_height: u32,
    /// Tiles across.
    pub columns: u32,
    /// Tiles down.
    pub rows: u32,
    /// How its tiles are compressed: `jpeg`, `deflate`, `lzw`, `none`, …
    pub compression: String,
    /// Whether its tiles are served without re-encoding.
    pub native: bool,
}

/// An associated image.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Associated {
    /// `label`, `macro`, `thumbnail`, …
    pub name: String,
    /// Width in pixels.
    pub width: u64,
    /// Height in pixels.
    pub height: u64,
    /// URL path on the node.
    pub url: String,
}

/// The slide's ICC colour profile. Tiles and regions do not embed it, and are converted only with `icc=srgb`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct IccProfile {
    /// Its length in bytes.
    pub size: u64,
    /// The description stored in the profile.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub description: Option<String>,
    /// URL path on the node.
    pub url: String,
}

/// A slide.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct SlideInfo {
    /// The material.
    pub id: MaterialId,
    /// The material's name.
    pub name: String,
    /// `aperio`, `generic-tiff`, …
    pub vendor: String,
    /// Width of level 0 in pixels.
    pub width: u64,
    /// Height of level 0 in pixels.
    pub height: u64,
    /// Micrometres per pixel across.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub mpp_x: Option<f64>,
    /// Micrometres per pixel down.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub mpp_y: Option<f64>,
    /// The objective's magnification.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub objective_power: Option<f64>,
    /// The levels, largest first.
    pub levels: Vec<Level>,
    /// The associated images.
    pub associated: Vec<Associated>,
    /// URL path template for native tiles, with `{level}`, `{col}` and `{row}`.
    pub tiles: String,
    /// URL path of the Deep Zoom descriptor.
    pub deep_zoom: String,
    /// The base URI of the slide as an image service of the IIIF Image API 3, a path; version 2 is at `/iiif/2/…`.
    #[serde(default)]
    pub iiif: String,
    /// The ICC profile.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub icc: Option<IccProfile>,
    /// Further metadata from the scanner.
    pub properties: BTreeMap<String, String>,
}

/// A slide, and what can be selected in its file. The query parameters `image`, `z`, `t` and `channels` select it.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "SlideInfo")]
pub struct SlideDescription {
    /// The selected image.
    #[serde(flatten)]
    pub slide: SlideInfo,
    /// All images of the file, if it has several.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub images: Vec<SlideImage>,
    /// The index of this image in `images`, if there are several.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub image: Option<usize>,
    /// The focal planes, if there are several.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub z: Option<SlideAxis>,
    /// The time points, if there are several.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub t: Option<SlideAxis>,
    /// The channels of a fluorescence image.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub channels: Vec<SlideChannel>,
    /// Sentences about values in the file that are ignored.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<String>,
    /// With `holes=true`, where the file lacks tiles at its tissue: x, y, width and height in pixels of level 0.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub holes: Vec<[u64; 4]>,
    /// The pixel size in µm that a person has given. `mpp_x` and `mpp_y` then have it too.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub corrected_mpp: Option<f64>,
    /// With `calibration=true`, what analyses start from.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub calibration: Option<SlideCalibration>,
}

/// One of several images in a file, such as a scanned region.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct SlideImage {
    /// The name in the file, which may be empty.
    pub name: String,
    /// Width in pixels.
    pub width: u64,
    /// Height in pixels.
    pub height: u64,
}

/// The focal planes or time points of an image.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct SlideAxis {
    /// How many there are.
    pub count: usize,
    /// The selected one, from 0.
    pub index: usize,
}

/// A channel, and how it is shown.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct SlideChannel {
    /// The name in the file, which may be empty.
    pub name: String,
    /// Significant bits of its values.
    pub bits: u32,
    /// Whether it is part of the tiles and regions.
    pub shown: bool,
    /// The colour of its brightest values, as `rrggbb`.
    pub color: String,
    /// The value that is black.
    pub min: u16,
    /// The value that has the full colour.
    pub max: u16,
}
