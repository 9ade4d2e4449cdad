//! Reference files in kerchunk's format, which let Zarr readers fetch and decode the tiles of the original file.
//!
//! Version 1 is the default. Version 0, which TIAToolbox reads, has the same keys at the top level and no templates.

use super::LinkRequest;
use crate::{
    http::pixels::{ImageRequestError, bad_request, check_read},
    pixels::OpenedSlide,
    spawn_helpers::blocking,
};
use axum::{
    body::Body,
    http::header,
    response::{IntoResponse as _, Response},
};
use base64::prelude::{BASE64_STANDARD, Engine as _};
use futures_util::{StreamExt as _, stream};
use microtome_proto::{Code, Problem};
use microtome_slide::{Compression, Level, Selection, Slide, SlideError, StoredEncoding, redaction};
use serde_json::{Value, json};
use std::{io, sync::Arc};

/// The constant for RGB in libjpeg.
const JPEG_RGB: u8 = 2;

pub(super) async fn respond(context: LinkRequest<'_>) -> Result<Response, ImageRequestError> {
    let LinkRequest { link, shared, request, .. } = context;
    let opened = context.open(&Selection::default()).await?;
    let blob = Arc::clone(opened.blob());
    // References are of no use for a file that is given out only as tiles.
    check_read(&blob, context.node.pixels.overlay(&blob, shared.hide).await)?;
    let read = Arc::clone(&opened);
    let arrays =
        blocking(move || Ok(arrays(&read.slide))).await.map_err(|error| crate::storage::disk::problem(&error))?;
    let arrays = check_read(&blob, arrays.map_err(|error| opened.problem(&error)))?;
    if arrays.first().is_none_or(|(level, _)| *level != 0) {
        let detail = format!(
            "'{:.200}' has no reference file, because it is not a TIFF of plain 8-bit RGB tiles: mount the link instead",
            link.path
        );
        return Err(Problem::new(Code::UnsupportedSlide, detail).into());
    }
    let url = Value::from(format!("{}{}?material={}", context.base_url(), link.url_path("files"), shared.shown_id()));
    // A coordinator's redirect adds the ETag.
    let parameter = request.uri.query().and_then(|query| query.split('&').find(|pair| !pair.starts_with("etag=")));
    let (start, url, end) = match parameter {
        None | Some("version=1") => {
            (format!(r#"{{"version":1,"templates":{{"u":{url}}},"refs":{{"#), r#""{{u}}""#.to_owned(), "}}")
        }
        Some("version=0") => ("{".to_owned(), url.to_string(), "}"),
        Some(_) => return Err(bad_request("the only parameter of a reference file is version=0 or version=1").into()),
    };
    let start = start + &metadata_entries(&opened.slide, &arrays);

    // A slide has up to millions of tiles, so they are sent row by row.
    let rows: Vec<_> = arrays.iter().map(|(level, _)| (*level, opened.slide.levels()[*level].rows)).collect();
    let rows =
        rows.into_iter().enumerate().flat_map(|(array, (level, rows))| (0..rows).map(move |row| (array, level, row)));
    let tiles = stream::iter(rows).then(move |(array, level, row)| {
        let (opened, url) = (Arc::clone(&opened), url.clone());
        blocking(move || tile_entries(&opened, array, level, row, &url).map_err(io::Error::other))
    });
    let body = stream::iter([Ok(start)]).chain(tiles).chain(stream::iter([Ok(end.to_owned())]));
    let headers = [(header::CONTENT_TYPE, "application/json"), (header::CACHE_CONTROL, "no-store")];
    Ok((headers, Body::from_stream(body)).into_response())
}

/// Returns the index and the `.zarray` of each level that Zarr readers can decode.
fn arrays(slide: &Slide) -> Result<Vec<(usize, Value)>, SlideError> {
    let mut arrays = Vec::new();
    for (index, level) in slide.levels().iter().enumerate() {
        arrays.extend(
            slide.stored_encoding(index)?.and_then(|encoding| array(level, &encoding)).map(|array| (index, array)),
        );
    }
    Ok(arrays)
}

fn array(level: &Level, encoding: &StoredEncoding) -> Option<Value> {
    let rgb = encoding.is_unmarked_rgb.then_some(JPEG_RGB);
    let encode =
        |tables: &Vec<u8>| BASE64_STANDARD.encode(redaction::without_comments(tables).as_ref().unwrap_or(tables));
    let compressor = match encoding.compression {
        Compression::None => Value::Null,
        Compression::Deflate => json!({ "id": "zlib" }),
        Compression::Lzw => json!({ "id": "imagecodecs_lzw" }),
        Compression::Zstd => json!({ "id": "imagecodecs_zstd" }),
        Compression::Jpeg2000 => json!({ "id": "imagecodecs_jpeg2k" }),
        Compression::Jpeg => json!({
            "id": "imagecodecs_jpeg",
            "tables": encoding.jpeg_tables.as_ref().map(encode),
            "colorspace_jpeg": rgb,
            "colorspace_data": rgb,
        }),
        _ => return None,
    };
    let chunks = [level.tile_height, level.tile_width, 3];
    let predictor = json!([{ "id": "imagecodecs_delta", "axis": -2, "dist": 1, "shape": chunks, "dtype": "|u1" }]);
    Some(json!({
        "zarr_format": 2,
        "shape": [level.height, level.width, 3],
        "chunks": chunks,
        "dtype": "|u1",
        "order": "C",
        "fill_value": 255,
        "compressor": compressor,
        "filters": encoding.is_predicted.then_some(predictor),
    }))
}

/// Formats the members of a JSON object. Each value is JSON inside a string.
fn metadata_entries(slide: &Slide, arrays: &[(usize, Value)]) -> String {
    let datasets: Vec<_> = (0..arrays.len()).map(|array| json!({ "path": array.to_string() })).collect();
    let metadata = json!({ "objective_power": slide.objective_power(), "mpp": slide.mpp(), "vendor": slide.vendor() });
    let attributes = json!({ "multiscales": [{ "version": "0.1", "datasets": datasets, "metadata": metadata }] });
    let mut entries = vec![(".zgroup".to_owned(), json!({ "zarr_format": 2 })), (".zattrs".to_owned(), attributes)];
    for (array, (_, description)) in arrays.iter().enumerate() {
        entries.push((format!("{array}/.zarray"), description.clone()));
        entries.push((format!("{array}/.zattrs"), json!({ "_ARRAY_DIMENSIONS": ["Y", "X", "S"] })));
    }
    let entries = entries.into_iter().map(|(key, value)| format!("\"{key}\":{}", Value::from(value.to_string())));
    entries.collect::<Vec<_>>().join(",\n")
}

fn tile_entries(opened: &OpenedSlide, array: usize, level: usize, row: u32, url: &str) -> Result<String, SlideError> {
    let entry = |column| {
        let range = opened.slide.stored_range(level, column, row)?;
        Ok(range.map_or_else(String::new, |range| {
            format!(",\n\"{array}/{row}.{column}.0\":[{url},{},{}]", range.start, range.end - range.start)
        }))
    };
    (0..opened.slide.levels()[level].columns).map(entry).collect()
}
