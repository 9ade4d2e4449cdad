//! Describes a slide's levels and properties for the API.

use microtome_proto::{
    MaterialId,
    slide::{Associated, Level, SlideAxis, SlideChannel, SlideDescription, SlideImage, SlideInfo},
};
use microtome_slide::{Axis, Selection, Slide};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use serde::Deserialize;

/// Percent-encoding set for a path segment.
pub(crate) const PATH_SEGMENT: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'_').remove(b'.');

/// Returns the metadata of a slide that was opened with `selection`, without its ICC profile.
pub(crate) fn describe(slide: &Slide, selection: &Selection, id: &MaterialId, name: &str) -> SlideDescription {
    let has_images = slide.images().len() > 1;
    let images = slide.images().iter().filter(|_| has_images);
    let axis = |Axis { count, index }| (count > 1).then_some(SlideAxis { count, index });
    let channels = slide.channels().iter().map(|channel| SlideChannel {
        name: channel.name.clone(),
        bits: channel.bits,
        shown: channel.shown,
        color: channel.color.map(|sample| format!("{sample:02x}")).concat(),
        min: channel.min,
        max: channel.max,
    });
    SlideDescription {
        slide: slide_info(slide, selection, id, name),
        images: images
            .map(|image| SlideImage { name: image.name.clone(), width: image.width, height: image.height })
            .collect(),
        image: has_images.then_some(slide.image()),
        z: axis(slide.focal_planes()),
        t: axis(slide.time_points()),
        channels: channels.collect(),
        warnings: slide.warnings(),
        holes: Vec::new(),
        corrected_mpp: None,
        calibration: None,
    }
}

fn slide_info(slide: &Slide, selection: &Selection, id: &MaterialId, name: &str) -> SlideInfo {
    let query = if *selection == Selection::default() { String::new() } else { format!("?{selection}") };
    let levels: Vec<_> = slide
        .levels()
        .iter()
        .map(|level| Level {
            width: level.width,
            height: level.height,
            downsample: level.downsample,
            tile_width: level.tile_width,
            tile_height: level.tile_height,
            columns: level.columns,
            rows: level.rows,
            compression: level.compression.to_string(),
            native: level.native,
        })
        .collect();
    let associated = slide.associated().iter().map(|image| Associated {
        name: image.name.clone(),
        width: image.width,
        height: image.height,
        url: format!("/v1/materials/{id}/associated/{}", utf8_percent_encode(&image.name, PATH_SEGMENT)),
    });
    SlideInfo {
        id: id.clone(),
        name: name.to_owned(),
        vendor: slide.vendor().to_owned(),
        width: levels.first().map_or(0, |level| level.width),
        height: levels.first().map_or(0, |level| level.height),
        mpp_x: slide.mpp().map(|(x, _)| x),
        mpp_y: slide.mpp().map(|(_, y)| y),
        objective_power: slide.objective_power(),
        levels,
        associated: associated.collect(),
        tiles: format!("/tiles/{id}/{{level}}/{{col}}_{{row}}.jpg{query}"),
        deep_zoom: format!("/dzi/{id}.dzi{query}"),
        iiif: format!("/iiif/3/{id}"),
        icc: None,
        properties: slide.properties().clone(),
    }
}

/// The parts of a description that are found only on request.
#[derive(Debug, Clone, Copy, Default, Deserialize)]
#[serde(default)]
pub(crate) struct DescriptionParams {
    /// It takes the whole table of tiles.
    pub(crate) holes: bool,
    /// It takes a small level.
    pub(crate) calibration: bool,
}
