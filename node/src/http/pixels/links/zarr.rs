//! `zarr/PATH.zarr/` and `zarr3/PATH.zarr/`: a slide as an OME-Zarr image, whose chunks are made on request.
//!
//! A brightfield slide has three channels of 8 bits in each chunk. Others have one channel of 16 bits in each.

use super::{LinkRequest, not_found};
use crate::{
    http::pixels::{ImageRequestError, number},
    pixels::{ImageSpec, SQUARE_SIDE, Square, SquareFormat},
};
use axum::{
    Json,
    http::header,
    response::{IntoResponse as _, Response},
};
use microtome_proto::{internal::ZarrVersion, media_type};
use microtome_slide::{Level, Selection, Slide};
use serde_json::{Value, json};

/// One dimension of a level's array.
struct Dimension {
    name: &'static str,
    len: u64,
    chunk_len: u32,
}

pub(super) async fn respond(
    context: LinkRequest<'_>,
    version: ZarrVersion,
    key: &str,
) -> Result<Response, ImageRequestError> {
    let opened = context.open(&Selection::default()).await?;
    let (slide, missing) = (&opened.slide, || not_found(&format!("Zarr key '{key}'")));
    let document = match (version, key) {
        (ZarrVersion::V2, ".zgroup") => json!({ "zarr_format": 2 }),
        (ZarrVersion::V2, ".zattrs") => {
            let mut multiscale = multiscale(slide, &context.shared.name);
            multiscale["version"] = "0.4".into();
            json!({ "multiscales": [multiscale], "omero": omero(slide) })
        }
        (ZarrVersion::V3, "zarr.json") => {
            let ome = json!({ "version": "0.5", "multiscales": [multiscale(slide, &context.shared.name)], "omero": omero(slide) });
            json!({ "zarr_format": 3, "node_type": "group", "attributes": { "ome": ome } })
        }
        _ => {
            let (index, key) = key.split_once('/').ok_or_else(missing)?;
            let index = number(index).ok_or_else(missing)? as usize;
            let dimensions = dimensions(slide, slide.levels().get(index).ok_or_else(missing)?);
            match (version, key) {
                (ZarrVersion::V2, ".zarray") | (ZarrVersion::V3, "zarr.json") => array(slide, &dimensions, version),
                (ZarrVersion::V2, ".zattrs") => json!({}),
                _ => {
                    let position = if version == ZarrVersion::V3 { key.strip_prefix("c/") } else { Some(key) };
                    let (selection, column, row) =
                        position.and_then(|position| locate(slide, &dimensions, position)).ok_or_else(missing)?;
                    let square = Square { level: index, column, row, format: SquareFormat::ZarrChunk(version) };
                    let chunk =
                        context.render(&context.open(&selection).await?, ImageSpec::Square(square), None).await?;
                    return Ok(([(header::CONTENT_TYPE, media_type::UNKNOWN)], chunk).into_response());
                }
            }
        }
    };
    Ok(Json(document).into_response())
}

/// Time and depth are left out where the image has only one of them.
fn dimensions(slide: &Slide, level: &Level) -> Vec<Dimension> {
    let stack = |name, count: usize| (count > 1).then_some(Dimension { name, len: count as u64, chunk_len: 1 });
    let channels = match slide.channels().len() {
        0 => Dimension { name: "c", len: 3, chunk_len: 3 },
        count => Dimension { name: "c", len: count as u64, chunk_len: 1 },
    };
    let side = |name, len| Some(Dimension { name, len, chunk_len: SQUARE_SIDE });
    let (time, depth) = (stack("t", slide.time_points().count), stack("z", slide.focal_planes().count));
    [time, Some(channels), depth, side("y", level.height), side("x", level.width)].into_iter().flatten().collect()
}

/// Returns the selection, column and row of the chunk with this key.
fn locate(slide: &Slide, dimensions: &[Dimension], key: &str) -> Option<(Selection, u32, u32)> {
    let (mut indices, mut selection, mut column, mut row) = (key.split('/'), Selection::default(), 0, 0);
    for dimension in dimensions {
        let index = number(indices.next()?)
            .filter(|index| u64::from(*index) * u64::from(dimension.chunk_len) < dimension.len)?;
        match dimension.name {
            "t" => selection.t = Some(index as usize),
            "z" => selection.z = Some(index as usize),
            "y" => row = index,
            "x" => column = index,
            _ if slide.channels().is_empty() => {}
            // With a range, the slide need not be sampled to find one.
            _ => selection.channels = format!("{index}:0-65535").parse().ok(),
        }
    }
    indices.next().is_none().then_some((selection, column, row))
}

fn array(slide: &Slide, dimensions: &[Dimension], version: ZarrVersion) -> Value {
    let shape: Vec<_> = dimensions.iter().map(|dimension| dimension.len).collect();
    let chunks: Vec<_> = dimensions.iter().map(|dimension| dimension.chunk_len).collect();
    let (dtype, data_type) = if slide.channels().is_empty() { ("|u1", "uint8") } else { ("<u2", "uint16") };
    match version {
        ZarrVersion::V2 => json!({
            "zarr_format": 2,
            "shape": shape,
            "chunks": chunks,
            "dtype": dtype,
            "compressor": { "id": "zlib", "level": 1 },
            "fill_value": 0,
            "order": "C",
            "filters": null,
            "dimension_separator": "/",
        }),
        ZarrVersion::V3 => json!({
            "zarr_format": 3,
            "node_type": "array",
            "shape": shape,
            "data_type": data_type,
            "chunk_grid": { "name": "regular", "configuration": { "chunk_shape": chunks } },
            "chunk_key_encoding": { "name": "default", "configuration": { "separator": "/" } },
            "codecs": [
                { "name": "bytes", "configuration": { "endian": "little" } },
                { "name": "gzip", "configuration": { "level": 1 } },
            ],
            "fill_value": 0,
            "dimension_names": dimensions.iter().map(|dimension| dimension.name).collect::<Vec<_>>(),
            "attributes": {},
        }),
    }
}

fn multiscale(slide: &Slide, name: &str) -> Value {
    let names: Vec<_> = dimensions(slide, &slide.levels()[0]).iter().map(|dimension| dimension.name).collect();
    let axis = |name: &&str| match *name {
        "t" => json!({ "name": name, "type": "time" }),
        "c" => json!({ "name": name, "type": "channel" }),
        "y" | "x" if slide.mpp().is_some() => json!({ "name": name, "type": "space", "unit": "micrometer" }),
        _ => json!({ "name": name, "type": "space" }),
    };
    let (mpp_x, mpp_y) = slide.mpp().unwrap_or((1.0, 1.0));
    let dataset = |(index, level): (usize, &Level)| {
        let scale = [vec![1.0; names.len() - 2], vec![mpp_y * level.downsample, mpp_x * level.downsample]].concat();
        json!({ "path": index.to_string(), "coordinateTransformations": [{ "type": "scale", "scale": scale }] })
    };
    let datasets: Vec<_> = slide.levels().iter().enumerate().map(dataset).collect();
    json!({ "name": name, "axes": names.iter().map(axis).collect::<Vec<_>>(), "datasets": datasets })
}

/// How viewers show the channels at first.
fn omero(slide: &Slide) -> Value {
    let channel = |label: &str, color: [u8; 3], active: bool, [start, end, max]: [u32; 3]| {
        let window = json!({ "min": 0, "max": max, "start": start, "end": end });
        json!({ "label": label, "color": hex::encode_upper(color), "active": active, "window": window })
    };
    let channels: Vec<_> = match slide.channels() {
        [] => [("Red", [255, 0, 0]), ("Green", [0, 255, 0]), ("Blue", [0, 0, 255])]
            .map(|(label, color)| channel(label, color, true, [0, 255, 255]))
            .into(),
        stored => stored
            .iter()
            .map(|own| channel(&own.name, own.color, own.shown, [own.min.into(), own.max.into(), (1 << own.bits) - 1]))
            .collect(),
    };
    json!({ "channels": channels, "rdefs": { "model": "color", "defaultZ": slide.focal_planes().index, "defaultT": 0 } })
}
