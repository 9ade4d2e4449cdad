//! `/tiles/{id}/{level}/{column}_{row}.jpg`: tiles in the file's own grid and levels. This route is
//! performance-critical.

use super::{
    ColourParams, ImageRequestError, bad_request, check_read, number, open_slide, reply, require_replica,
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
use microtome_incoming_http::extract::Query;
use microtome_slide::Selection;
use std::{
    fmt,
    sync::{Arc, atomic::Ordering},
};

pub(super) const ROUTE: &str = "/tiles/{id}/{level}/{tile}";

/// A tile's address.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct NativeTileAddress<'a> {
    pub(super) id: &'a str,
    pub(super) level: usize,
    pub(super) column: u32,
    pub(super) row: u32,
}

impl<'a> NativeTileAddress<'a> {
    /// Parses the path manually, because this is the most frequent request and needs no percent-decoding.
    pub(super) fn parse(path: &'a str) -> Option<Self> {
        let (id, rest) = path.strip_prefix("/tiles/")?.split_once('/')?;
        let (level, name) = rest.split_once('/')?;
        let (column, row, suffix) = tile_name(name)?;
        (suffix == "jpg").then_some(Self { id, level: number(level)? as usize, column, row })
    }

    /// Identifies the tile among all images of its file, for the ETag.
    pub(super) fn name(self, icc: Option<Icc>) -> impl fmt::Display {
        let Self { level, column, row, .. } = self;
        fmt::from_fn(move |f| write!(f, "{level}-{column}-{row}{}", Icc::tag(icc)))
    }
}

pub(super) async fn tile(
    State(node): State<Arc<Node>>,
    Query(colours): Query<ColourParams>,
    Selected(selection): Selected,
    OriginalUri(uri): OriginalUri,
    headers: HeaderMap,
) -> Response {
    reply(&node, &uri, serve_tile(&node, uri.path(), colours.icc, &selection, &headers).await).await
}

pub(super) async fn serve_tile(
    node: &Node,
    path: &str,
    icc: Option<Icc>,
    selection: &Selection,
    headers: &HeaderMap,
) -> Result<Response, ImageRequestError> {
    let malformed = || bad_request(format!("'{path}' is not /tiles/ID/LEVEL/COLUMN_ROW.jpg"));
    let address = NativeTileAddress::parse(path).ok_or_else(malformed)?;
    let blob = require_replica(node, address.id)?;
    let tagged = ImageResponder::new(&blob.manifest().blake3, with_selection(address.name(icc), selection), headers)?;
    if let Some(unchanged) = tagged.unchanged() {
        return Ok(unchanged);
    }
    let slide = open_slide(node, &blob, selection).await?;
    node.tiles_served.fetch_add(1, Ordering::Relaxed);
    let to_srgb = srgb_transform(node, &blob, &slide, icc).await?;
    let NativeTileAddress { level, column, row, .. } = address;
    if to_srgb.is_none()
        && let Some(tile) = check_read(&blob, node.pixels.native(&slide, level, column, row).await)?
    {
        return Ok(tagged.tile(ImageEncoding::Jpeg.media_type(), tile, NATIVE));
    }
    let image = ImageSpec::Tile { level, column, row };
    let tile = check_read(&blob, node.pixels.image(&slide, image, to_srgb).await)?;
    Ok(tagged.tile(ImageEncoding::Jpeg.media_type(), tile, RENDERED))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn addresses_are_parsed() {
        let address = NativeTileAddress::parse("/tiles/m-1/0/12_3.jpg").unwrap();
        assert_eq!(address, NativeTileAddress { id: "m-1", level: 0, column: 12, row: 3 });
        assert_eq!(address.name(Some(Icc::Srgb)).to_string(), "0-12-3-srgb");
        for path in ["/tiles/m-1/0/1_2.png", "/tiles/m-1/x/1_2.jpg", "/tiles/m-1/0/1_2.jpg/", "/tiles/m-1/1_2.jpg"] {
            assert_eq!(NativeTileAddress::parse(path), None, "{path}");
        }
    }
}
