//! The shapes in a stored GeoJSON file, such as the cells that a run has found, in pixels of level 0.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The media type of the shapes in a window.
pub const WINDOW_TYPE: &str = "application/vnd.microtome.shapes";

/// `GET /v1/materials/{id}/shapes`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[non_exhaustive]
pub struct ShapeCounts {
    /// Each part of a `MultiPolygon`, `MultiLineString` or `MultiPoint` is a shape.
    pub shapes: u64,
    /// The file's objects that have no shape.
    pub left_out: u64,
    /// In the order in which they first occur.
    pub classes: Vec<ShapeClass>,
}

/// The shapes of one class.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[non_exhaustive]
pub struct ShapeClass {
    /// Empty for the shapes without a class.
    pub name: String,
    /// Red, green and blue, as the file first gives them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub colour: Option<[u8; 3]>,
    /// Their number.
    pub shapes: u64,
}

/// The answer while a node is still reading the file.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[non_exhaustive]
pub struct ShapeProgress {
    /// The share of the file's bytes that has been read.
    pub percent: u8,
}

/// `GET /v1/materials/{id}/shapes/window`.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[non_exhaustive]
pub struct ShapeWindow {
    /// The left edge.
    pub x: i32,
    /// The top edge.
    pub y: i32,
    /// The width.
    pub width: u32,
    /// The height.
    pub height: u32,
    /// Pixels of level 0 for one pixel of the screen. 0 counts as 1.
    pub downsample: u32,
}

/// `GET /v1/materials/{id}/shapes/at`.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[non_exhaustive]
pub struct ShapePlace {
    /// From the left.
    pub x: i32,
    /// From the top.
    pub y: i32,
    /// How far the place may be from a shape that does not enclose it.
    pub tolerance: u16,
}

/// What lies at a place.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[non_exhaustive]
pub struct ShapeAtPlace {
    /// The smallest shape there, if there is any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub shape: Option<ShapeDetails>,
}

/// One shape, with what the file says about its object.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[non_exhaustive]
pub struct ShapeDetails {
    /// The index of its class in the list of classes.
    pub class: u32,
    /// Its rings, its line or its point, to an eighth of a pixel. Empty if they have too many corners.
    pub paths: Vec<Vec<[f64; 2]>>,
    /// The object's name, measurements and other simple properties, each as a name and a value.
    pub measurements: Vec<[String; 2]>,
    /// False if the file has more properties than a node keeps, so that this object's are missing.
    pub has_all_measurements: bool,
}
