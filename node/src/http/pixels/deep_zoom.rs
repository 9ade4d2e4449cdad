//! `/dzi/{id}.dzi` and `/dzi/{id}_files/{level}/{column}_{row}.{jpg,jpeg,png}`.
//!
//! Viewers append the descriptor's query to each tile URL, which passes on the tile size and overlap.

use super::{
    ImageRequestError, bad_request, check_read, number, open_slide, reply, require_replica,
    response::{ImageResponder, NATIVE, RENDERED},
    srgb_transform, tile_name,
};
use crate::{
    node::Node,
    pixels::{
        ImageEncoding, ImageSpec,
        request_params::Icc,
        selection::{Selected, with_selection},
    },
};
use axum::{
    extract::{OriginalUri, State},
    http::HeaderMap,
    response::Response,
};
use bytes::Bytes;
use microtome_incoming_http::extract::{Path, Query};
use microtome_proto::{Code, Problem};
use microtome_slide::Selection;
use serde::Deserialize;
use std::{
    fmt,
    ops::RangeInclusive,
    sync::{Arc, atomic::Ordering},
};

/// Route pattern of the tiles.
pub(super) const ROUTE: &str = "/dzi/{name}/{level}/{tile}";
/// The maximum is the slide reader's limit, which would clamp larger sizes.
const TILE_SIZE_RANGE: RangeInclusive<u32> = 32..=2048;
const OVERLAP_MAX: u32 = 64;

/// The requested tile grid. Defaults to the file's tile size without overlap.
#[derive(Debug, Clone, Copy, Default, Deserialize)]
pub(super) struct DeepZoomParams {
    tile_size: Option<u32>,
    #[serde(default)]
    overlap: u32,
    /// Colour conversion.
    icc: Option<Icc>,
}

impl DeepZoomParams {
    fn validated(self) -> Result<Self, Problem> {
        if let Some(size) = self.tile_size.filter(|size| !TILE_SIZE_RANGE.contains(size)) {
            let (min, max) = TILE_SIZE_RANGE.into_inner();
            return Err(bad_request(format!("tile_size must be {min} to {max} pixels, not {size}")));
        }
        let overlap_max = self.tile_size.map_or(OVERLAP_MAX, |size| OVERLAP_MAX.min(size / 2));
        if self.overlap > overlap_max {
            return Err(bad_request(format!("overlap must be 0 to {overlap_max} pixels, not {}", self.overlap)));
        }
        Ok(self)
    }
}

/// A tile's address.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct DeepZoomAddress<'a> {
    pub(super) id: &'a str,
    pub(super) level: usize,
    pub(super) column: u32,
    pub(super) row: u32,
    pub(super) format: ImageEncoding,
}

impl<'a> DeepZoomAddress<'a> {
    /// Parses a path without percent-decoding it.
    pub(super) fn parse(path: &'a str) -> Option<Self> {
        let (name, rest) = path.strip_prefix("/dzi/")?.split_once('/')?;
        let (level, tile) = rest.split_once('/')?;
        Self::from_segments([name, level, tile])
    }

    /// Parses the path segments `ID_files`, `LEVEL` and `COLUMN_ROW.FORMAT`.
    fn from_segments([name, level, tile]: [&'a str; 3]) -> Option<Self> {
        let id = name.strip_suffix("_files")?;
        let (column, row, suffix) = tile_name(tile)?;
        Some(Self { id, level: number(level)? as usize, column, row, format: ImageEncoding::from_extension(suffix)? })
    }

    /// Identifies the tile among all images of its file, for the ETag.
    pub(super) fn name(self, grid: DeepZoomParams) -> impl fmt::Display {
        let (DeepZoomParams { tile_size, overlap, icc }, Self { level, column, row, format, .. }) = (grid, self);
        let (tile_size, suffix, icc) = (tile_size.unwrap_or(0), format.suffix(), Icc::tag(icc));
        fmt::from_fn(move |f| write!(f, "dz-{tile_size}-{overlap}-{level}-{column}-{row}-{suffix}{icc}"))
    }
}

pub(super) async fn descriptor(
    State(node): State<Arc<Node>>,
    Path(name): Path<String>,
    Query(grid): Query<DeepZoomParams>,
    Selected(selection): Selected,
    OriginalUri(uri): OriginalUri,
    headers: HeaderMap,
) -> Response {
    reply(&node, &uri, describe(&node, &name, grid, &selection, &headers).await).await
}

async fn describe(
    node: &Node,
    name: &str,
    grid: DeepZoomParams,
    selection: &Selection,
    headers: &HeaderMap,
) -> Result<Response, ImageRequestError> {
    let id =
        name.strip_suffix(".dzi").ok_or_else(|| Problem::new(Code::NotFound, format!("'{name}' is not ID.dzi")))?;
    let DeepZoomParams { tile_size, overlap, .. } = grid.validated()?;
    let blob = require_replica(node, id)?;
    let tagged = ImageResponder::new(
        &blob.manifest().blake3,
        with_selection(format_args!("dzi-{}-{overlap}", tile_size.unwrap_or(0)), selection),
        headers,
    )?;
    if let Some(unchanged) = tagged.unchanged() {
        return Ok(unchanged);
    }
    let slide = open_slide(node, &blob, selection).await?;
    let xml = slide.deep_zoom(tile_size, overlap).descriptor("jpg");
    Ok(tagged.image("application/xml", Bytes::from(xml)))
}

pub(super) async fn tile(
    State(node): State<Arc<Node>>,
    Path((name, level, tile)): Path<(String, String, String)>,
    Query(grid): Query<DeepZoomParams>,
    Selected(selection): Selected,
    OriginalUri(uri): OriginalUri,
    headers: HeaderMap,
) -> Response {
    reply(&node, &uri, serve_tile(&node, [&name, &level, &tile], grid, &selection, &headers).await).await
}

pub(super) async fn serve_tile(
    node: &Node,
    parts: [&str; 3],
    grid: DeepZoomParams,
    selection: &Selection,
    headers: &HeaderMap,
) -> Result<Response, ImageRequestError> {
    let malformed =
        || bad_request(format!("'{}' is not ID_files/LEVEL/COLUMN_ROW.jpg (or .jpeg, .png)", parts.join("/")));
    let address = DeepZoomAddress::from_segments(parts).ok_or_else(malformed)?;
    let grid = grid.validated()?;
    let blob = require_replica(node, address.id)?;
    let tagged = ImageResponder::new(&blob.manifest().blake3, with_selection(address.name(grid), selection), headers)?;
    if let Some(unchanged) = tagged.unchanged() {
        return Ok(unchanged);
    }
    let slide = open_slide(node, &blob, selection).await?;
    node.tiles_served.fetch_add(1, Ordering::Relaxed);
    let to_srgb = srgb_transform(node, &blob, &slide, grid.icc).await?;
    let (DeepZoomParams { tile_size, overlap, .. }, DeepZoomAddress { level, column, row, format, .. }) =
        (grid, address);
    // Tiles with an overlap are never native, so skip the lookup.
    if format == ImageEncoding::Jpeg
        && to_srgb.is_none()
        && overlap == 0
        && let Some((level, column, row)) = slide.deep_zoom(tile_size, overlap).native(level, column, row)
        && let Some(tile) = check_read(&blob, node.pixels.native(&slide, level, column, row).await)?
    {
        return Ok(tagged.tile(format.media_type(), tile, NATIVE));
    }
    let image = ImageSpec::DeepZoom { tile_size, overlap, level, column, row, format };
    let tile = check_read(&blob, node.pixels.image(&slide, image, to_srgb).await)?;
    Ok(tagged.tile(format.media_type(), tile, RENDERED))
}
