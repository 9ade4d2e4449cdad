//! What all analyses of a slide start from: its pixel size, the colour of its glass, and where its tissue is.

use crate::{MaterialId, attributes::comparable};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::{collections::BTreeMap, ops::RangeInclusive};

/// The attribute whose value, in µm, replaces the pixel size that a file states.
pub const CORRECTED_PIXEL_SIZE: &str = "corrected pixel size";

/// The sizes that a person can give, in µm.
pub const PIXEL_UM_RANGE: RangeInclusive<f64> = 0.01..=50.0;

/// `method.version` in the results of the built-in analyses. The state machine compares results with it, so a higher one
/// needs a new protocol version.
#[doc(hidden)]
pub const DETECTOR_VERSION: u64 = 3;

/// The corrected sizes of a run's inputs.
#[doc(hidden)]
pub type PixelSizes = BTreeMap<MaterialId, f64>;

/// Reads a pixel size such as `0.25` or `0,25 µm`.
///
/// # Errors
/// Says why it is none.
pub fn parse_pixel_size(text: &str) -> Result<f64, String> {
    let lower = text.trim().to_lowercase().replace(['µ', 'μ'], "u").replace(',', ".");
    if let Ok(size) = lower.trim_end_matches("/px").trim_end_matches("um").trim_end().parse()
        && PIXEL_UM_RANGE.contains(&size)
    {
        return Ok(size);
    }
    let (least, most) = PIXEL_UM_RANGE.into_inner();
    Err(format!(
        "'{text:.30}' is no pixel size: give micrometres from {least} to {most}, such as 0.25 for a scan at 40×"
    ))
}

/// Whether an attribute is [`CORRECTED_PIXEL_SIZE`], in any letter case.
pub fn is_pixel_size(name: &str) -> bool {
    name.trim().len() == CORRECTED_PIXEL_SIZE.len() && comparable(name) == CORRECTED_PIXEL_SIZE
}

/// Returns the size that a person has given in a file's metadata.
pub fn corrected_pixel_size(metadata: &BTreeMap<String, String>) -> Option<f64> {
    let (_, value) = metadata.iter().find(|(name, _)| is_pixel_size(name))?;
    parse_pixel_size(value).ok()
}

/// `calibration` in `GET /v1/materials/{id}/slide?calibration=true`.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[non_exhaustive]
pub struct SlideCalibration {
    /// Micrometres per pixel of level 0, across and down.
    pub pixel_um: [f64; 2],
    /// `file`, `given` by a person, estimated from the `objective`, or `assumed`.
    pub pixel_size_source: String,
    /// The red, green and blue of bare glass.
    pub glass: [u8; 3],
    /// What lies where.
    pub mask: SurfaceMask,
    /// The same squares, with 1 where the glass of `mask` is the clear inside of fat cells.
    #[serde(default)]
    pub fat: SurfaceMask,
    /// A sentence for each fallback and each doubt.
    pub warnings: Vec<String>,
}

/// A small image that is stretched over the whole slide.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[non_exhaustive]
pub struct SurfaceMask {
    /// In its own pixels.
    pub width: u32,
    /// In its own pixels.
    pub height: u32,
    /// Row by row, a kind and how many pixels have it: 0 glass, 1 tissue, 2 ink, 3 dust or an edge, 4 unreadable.
    pub runs: Vec<[u32; 2]>,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_size_is_read_as_people_write_it() {
        for text in ["0.25", " 0,25 ", ".25", "0,25 µm", "0.25μm/px", "0.25 UM", "2.5e-1"] {
            assert_eq!(parse_pixel_size(text), Ok(0.25), "{text}");
        }
        for text in ["", "0", "-0.25", "nan", "inf", "250", "25 nm", "0.25 mm", "40x", "0.25,0.26"] {
            assert!(parse_pixel_size(text).is_err(), "{text}");
        }
    }
}
