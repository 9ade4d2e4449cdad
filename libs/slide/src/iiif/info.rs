//! Generates `info.json`.

use super::{Version, plan::slide_size};
use crate::{
    Slide,
    deep_zoom::DeepZoom,
    limits::{IIIF_PIXELS_MAX, IIIF_SIDE_MAX, RENDER_PIXELS_MAX},
};
use std::fmt::Write as _;

/// Supported features beyond level 2.
const FEATURES: &str = "\"canonicalLinkHeader\",\"mirroring\",\"profileLinkHeader\"";

/// Returns `info.json` for `slide`. `id` is the URL of the image service, without a trailing slash.
///
/// Advertises the stored tile size if the tiles are square, with powers of two as scale factors. Omits scale factors
/// and sizes for which the slide has no level small enough.
pub fn info(version: Version, slide: &Slide, id: &str) -> String {
    let (width, height) = slide_size(slide);
    let tile = DeepZoom::new(slide, None, 0).tile_size();
    let scales: Vec<u32> = (0..32)
        .map(|power| 1 << power)
        .take_while(|scale| *scale == 1 || width.max(height).div_ceil(scale / 2) > tile)
        .filter(|scale| can_render(slide, *scale, tile, tile))
        .collect();
    let sizes = (0..32)
        .map(|power| 1 << power)
        .take_while(|scale| *scale == 1 || width.max(height) / (scale / 2) > 1)
        .filter(|scale| can_render(slide, *scale, width.div_ceil(*scale), height.div_ceil(*scale)))
        .map(|scale| (width.div_ceil(scale), height.div_ceil(scale)))
        .filter(|(width, height)| u64::from(*width) * u64::from(*height) <= IIIF_PIXELS_MAX)
        .filter(|(width, height)| *width.max(height) <= IIIF_SIDE_MAX && *width.max(height) >= 64.min(tile));
    let mut sizes: Vec<String> =
        sizes.map(|(width, height)| format!("{{\"width\":{width},\"height\":{height}}}")).collect();
    sizes.reverse();
    let scales: Vec<String> = scales.iter().map(u32::to_string).collect();
    let limits = format!("\"maxWidth\":{IIIF_SIDE_MAX},\"maxHeight\":{IIIF_SIDE_MAX},\"maxArea\":{IIIF_PIXELS_MAX}");

    let (context, id) = (version.context(), quoted(id));
    let mut json = format!("{{\"@context\":\"{context}\",");
    let named = match version {
        Version::V2 => format!("\"@id\":{id},"),
        Version::V3 => format!("\"id\":{id},\"type\":\"ImageService3\","),
    };
    let shape = format!(
        "\"protocol\":\"http://iiif.io/api/image\",\"width\":{width},\"height\":{height},\"sizes\":[{}],\
         \"tiles\":[{{\"width\":{tile},\"height\":{tile},\"scaleFactors\":[{}]}}],",
        sizes.join(","),
        scales.join(","),
    );
    let profile = match version {
        Version::V2 => format!(
            "\"profile\":[\"{}\",{{\"formats\":[\"jpg\",\"png\"],\"qualities\":[\"default\",\"color\",\"gray\",\"bitonal\"],\
             \"supports\":[{FEATURES},\"regionSquare\"],{limits}}}]",
            version.profile()
        ),
        Version::V3 => format!(
            "\"profile\":\"level2\",{limits},\"extraQualities\":[\"color\",\"gray\",\"bitonal\"],\
             \"extraFeatures\":[{FEATURES}],\"preferredFormats\":[\"jpg\"]"
        ),
    };
    let _ = write!(json, "{named}{shape}{profile}}}");
    json
}

/// Returns true if an image of `width` × `height` pixels at downsample `scale` can be rendered within the limits.
fn can_render(slide: &Slide, scale: u32, width: u32, height: u32) -> bool {
    let downsample = |level: &crate::Level| level.downsample;
    // Rounding a level's size down slightly inflates its downsample factor.
    let from = slide.levels().iter().map(downsample).filter(|own| *own <= f64::from(scale) * 1.01).fold(1.0, f64::max);
    let ratio = f64::from(scale) / from;
    f64::from(width) * ratio * f64::from(height) * ratio <= RENDER_PIXELS_MAX as f64
}

/// Quotes `text` as a JSON string.
fn quoted(text: &str) -> String {
    let mut quoted = String::with_capacity(text.len() + 2);
    quoted.push('"');
    for character in text.chars() {
        match character {
            '"' | '\\' => quoted.extend(['\\', character]),
            character if character.is_control() => {
                let _ = write!(quoted, "\\u{:04x}", u32::from(character));
            }
            character => quoted.push(character),
        }
    }
    quoted.push('"');
    quoted
}
