//! `/iiif/3/{id}` and `/iiif/2/{id}`: the IIIF Image API at compliance level 2.
//!
//! The base URI redirects to `info.json`. Images are at `{region}/{size}/{rotation}/{quality}.{format}`, which
//! [`microtome_slide::iiif`] interprets.

use super::{
    ColourParams, ImageRequestError, base_url, check_read, open_slide, reply, require_replica,
    response::{ImageResponder, NATIVE, RENDERED},
    srgb_transform,
};
use crate::{
    node::Node,
    pixels::{
        ImageSpec,
        request_params::Icc,
        selection::{Selected, with_selection},
    },
    storage::blobs::Blob,
};
use axum::{
    body::Body,
    extract::{OriginalUri, State},
    http::{HeaderMap, HeaderValue, StatusCode, header},
    response::Response,
};
use bytes::Bytes;
use microtome_incoming_http::{
    Scheme,
    accept::Accept,
    extract::{Path, Query},
    iiif_address::{asked_query, service_id},
};
use microtome_proto::{Code, MaterialId, Problem};
use microtome_slide::{
    Selection,
    iiif::{Format, Plan, Refused, Request, Version, info as info_json},
};
use std::sync::{Arc, atomic::Ordering};

const JSON: &str = "application/json";
const JSON_LD: &str = "application/ld+json";
const JSON_LD_3: &str = "application/ld+json;profile=\"http://iiif.io/api/image/3/context.json\"";

/// The image service for one replica and API version.
struct IiifService {
    version: Version,
    blob: Arc<Blob>,
    /// Base URI as the client sees it.
    uri: String,
}

impl IiifService {
    fn find(
        node: &Node,
        version: &str,
        id: &str,
        scheme: Scheme,
        headers: &HeaderMap,
    ) -> Result<Self, ImageRequestError> {
        let (version, name) = match version {
            "2" => (Version::V2, '2'),
            "3" => (Version::V3, '3'),
            _ => return Err(not_found(format!("the IIIF Image API is supported in versions 2 and 3, not {version}"))),
        };
        // The specification requires 404 for an invalid identifier.
        let id: MaterialId = id.parse().map_err(|_| not_found(format!("'{id}' is not a valid material id")))?;
        let blob = require_replica(node, id.as_str())?;
        let uri = format!("{}/iiif/{name}/{id}", base_url::of_node(node, headers, scheme));
        Ok(Self { version, blob, uri })
    }
}

pub(super) async fn base(
    State(node): State<Arc<Node>>,
    Path((version, id)): Path<(String, String)>,
    OriginalUri(uri): OriginalUri,
    scheme: Scheme,
    headers: HeaderMap,
) -> Response {
    let service = IiifService::find(&node, &version, &id, scheme, &headers);
    let result = service.and_then(|service| to_info(&service, &asked_query(&uri, &headers)));
    reply(&node, &uri, result).await
}

fn to_info(service: &IiifService, query: &str) -> Result<Response, ImageRequestError> {
    let mut response = Response::new(Body::empty());
    *response.status_mut() = StatusCode::SEE_OTHER;
    let headers = response.headers_mut();
    headers.insert(header::LOCATION, header_value(format!("{}/info.json{query}", service.uri))?);
    // The target depends on the request's host and scheme.
    headers.insert(header::CACHE_CONTROL, HeaderValue::from_static("no-store"));
    Ok(response)
}

pub(super) async fn info(
    State(node): State<Arc<Node>>,
    Path((version, id)): Path<(String, String)>,
    Selected(selection): Selected,
    OriginalUri(uri): OriginalUri,
    scheme: Scheme,
    headers: HeaderMap,
) -> Response {
    let service = IiifService::find(&node, &version, &id, scheme, &headers);
    let result = match service {
        Ok(service) => describe(&node, service, &asked_query(&uri, &headers), &selection, &headers).await,
        Err(error) => Err(error),
    };
    reply(&node, &uri, result).await
}

async fn describe(
    node: &Node,
    IiifService { version, blob, uri }: IiifService,
    query: &str,
    selection: &Selection,
    headers: &HeaderMap,
) -> Result<Response, ImageRequestError> {
    let media_type = media_type(version, headers);
    let form = if media_type == JSON { "json" } else { "ld" };
    let id = service_id(&uri, query);
    // The id may have a token, and commas.
    let id_hash = blake3::hash(id.as_bytes()).to_hex();
    let tagged = ImageResponder::new(
        &blob.manifest().blake3,
        with_selection(format_args!("iiif-{id_hash:.16}-{form}"), selection),
        headers,
    )?;
    if let Some(unchanged) = tagged.unchanged() {
        return Ok(unchanged);
    }
    let slide = open_slide(node, &blob, selection).await?;
    let mut response = tagged.image(media_type, Bytes::from(info_json(version, &slide.slide, &id)));
    let headers = response.headers_mut();
    headers.insert(header::VARY, HeaderValue::from_static("accept, host, x-forwarded-proto"));
    if media_type == JSON {
        let context = version.context();
        let link = format!("<{context}>;rel=\"http://www.w3.org/ns/json-ld#context\";type=\"application/ld+json\"");
        headers.insert(header::LINK, header_value(link)?);
    }
    Ok(response)
}

/// Negotiates the media type of `info.json`. Version 3 defaults to JSON-LD and version 2 to JSON.
fn media_type(version: Version, headers: &HeaderMap) -> &'static str {
    let accept = Accept::of(headers);
    match version {
        Version::V2 if accept.names(JSON_LD) => JSON_LD,
        Version::V2 => JSON,
        Version::V3 if accept.names(JSON) && !accept.names(JSON_LD) => JSON,
        Version::V3 => JSON_LD_3,
    }
}

pub(super) async fn image(
    State(node): State<Arc<Node>>,
    Path((version, id, region, size, rotation, last)): Path<(String, String, String, String, String, String)>,
    Query(colours): Query<ColourParams>,
    Selected(selection): Selected,
    OriginalUri(uri): OriginalUri,
    scheme: Scheme,
    headers: HeaderMap,
) -> Response {
    let parts = [&region, &size, &rotation, &last].map(String::as_str);
    let result = match IiifService::find(&node, &version, &id, scheme, &headers) {
        Ok(service) => serve_image(&node, &service, parts, colours.icc, &selection, &headers).await,
        Err(error) => Err(error),
    };
    reply(&node, &uri, result).await
}

async fn serve_image(
    node: &Node,
    service: &IiifService,
    [region, size, rotation, last]: [&str; 4],
    icc: Option<Icc>,
    selection: &Selection,
    headers: &HeaderMap,
) -> Result<Response, ImageRequestError> {
    let IiifService { version, blob, uri } = service;
    let request = Request::parse(*version, region, size, rotation, last).map_err(rejected)?;
    let slide = open_slide(node, blob, selection).await?;
    let plan = Plan::new(&slide.slide, &request).map_err(rejected)?;
    let canonical = plan.canonical(&slide.slide, *version);
    let suffix = Icc::tag(icc);
    // Commas separate ETags in a list.
    let tag = canonical.replace(',', ".");
    let tagged = ImageResponder::new(
        &blob.manifest().blake3,
        with_selection(format_args!("iiif-{tag}{suffix}"), selection),
        headers,
    )?;
    if let Some(unchanged) = tagged.unchanged() {
        return Ok(unchanged);
    }
    node.tiles_served.fetch_add(1, Ordering::Relaxed);
    let media_type = match plan.format() {
        Format::Jpeg => "image/jpeg",
        Format::Png => "image/png",
    };
    let to_srgb = srgb_transform(node, blob, &slide, icc).await?;
    let native = match plan.native(&slide.slide) {
        Some((level, column, row)) if to_srgb.is_none() => {
            check_read(blob, node.pixels.native(&slide, level, column, row).await)?
        }
        _ => None,
    };
    let mut response = match native {
        Some(tile) => tagged.tile(media_type, tile, NATIVE),
        None => tagged.tile(
            media_type,
            check_read(blob, node.pixels.image(&slide, ImageSpec::Iiif(plan), to_srgb).await)?,
            RENDERED,
        ),
    };
    let pairs = [selection.to_string(), icc.map(|Icc::Srgb| "icc=srgb".to_owned()).unwrap_or_default()];
    let query = pairs.into_iter().filter(|pair| !pair.is_empty()).collect::<Vec<_>>().join("&");
    let query = if query.is_empty() { query } else { format!("?{query}") };
    let links = format!("<{uri}/{canonical}{query}>;rel=\"canonical\", <{}>;rel=\"profile\"", version.profile());
    response.headers_mut().insert(header::LINK, header_value(links)?);
    Ok(response)
}

fn rejected(rejected: Refused) -> ImageRequestError {
    match rejected {
        Refused::Bad(detail) => Problem::new(Code::BadRequest, detail).into(),
        Refused::NotImplemented(detail) => Problem::new(Code::NotImplemented, detail).into(),
    }
}

fn not_found(detail: String) -> ImageRequestError {
    Problem::new(Code::NotFound, detail).into()
}

fn header_value(text: String) -> Result<HeaderValue, Problem> {
    HeaderValue::try_from(text)
        .map_err(|_| Problem::new(Code::BadRequest, "the URL contains a character that is not valid in a header"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_info_media_type_depends_on_version_and_accept_header() {
        let sent = |version, accept: &str| {
            media_type(version, &HeaderMap::from_iter([(header::ACCEPT, accept.parse().unwrap())]))
        };
        for (accept, two, three) in [
            ("*/*", JSON, JSON_LD_3),
            ("application/ld+json", JSON_LD, JSON_LD_3),
            ("application/ld+json;profile=\"http://iiif.io/api/image/3/context.json\"", JSON_LD, JSON_LD_3),
            ("application/json", JSON, JSON),
            ("text/html, application/json;q=0.9", JSON, JSON),
            ("application/json, application/LD+JSON;q=0.5", JSON_LD, JSON_LD_3),
            ("application/ld+json;q=0, application/json", JSON, JSON),
        ] {
            assert_eq!((sent(Version::V2, accept), sent(Version::V3, accept)), (two, three), "{accept}");
        }
        assert_eq!(media_type(Version::V3, &HeaderMap::new()), JSON_LD_3);
        assert_eq!(media_type(Version::V2, &HeaderMap::new()), JSON);
    }
}
