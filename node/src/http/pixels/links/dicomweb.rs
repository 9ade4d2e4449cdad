//! The pixels of DICOM instances: frames, which are always JPEG, and rendered images.

use super::{
    CACHE, LinkRequest,
    dicom_instances::{Content, Instance, JPEG_BASELINE},
    not_found, redact_tile,
};
use crate::{
    http::pixels::{ImageRequestError, bad_request, check_read, number},
    node::Node,
    pixels::{
        Corners, ImageEncoding, ImageSpec, OpenedSlide, RegionFormat, RegionSpec, Resolution, Square, SquareFormat,
        require_tissue,
    },
};
use axum::{
    http::{HeaderMap, HeaderValue, Request, StatusCode, header},
    response::{IntoResponse as _, Response},
};
use bytes::Bytes;
use microtome_proto::{
    Code, Problem,
    internal::{Alias, Representation, SharedPath},
    media_type,
};
use microtome_slide::{JpegColor, iiif};
use std::sync::{Arc, LazyLock, atomic::Ordering};

const FRAMES_PER_REQUEST_MAX: usize = 1000;
const RESPONSE_LEN_MAX: usize = 256 << 20;
const RENDERED_SIDE_DEFAULT: u64 = 512;
const RENDERED_SIDE_MAX: u64 = 4096;

/// The texts around the parts of a `multipart/related` response.
struct Multipart {
    content_type: HeaderValue,
    part_start: String,
    end: String,
}

static FRAMES: LazyLock<Multipart> =
    LazyLock::new(|| Multipart::new("image/jpeg", &format!("; transfer-syntax={JPEG_BASELINE}")));

impl Multipart {
    fn new(media_type: &str, parameters: &str) -> Self {
        // Clients find the parts by searching for it.
        let boundary = format!("{:032x}", rand::random::<u128>());
        let content_type =
            HeaderValue::try_from(format!("multipart/related; type=\"{media_type}\"; boundary={boundary}"));
        Self {
            content_type: content_type.unwrap_or(HeaderValue::from_static("multipart/related")),
            part_start: format!("--{boundary}\r\nContent-Type: {media_type}{parameters}\r\n\r\n"),
            end: format!("--{boundary}--"),
        }
    }

    fn body(&self, parts: &[Bytes]) -> Bytes {
        let pieces = parts.iter().flat_map(|part| [self.part_start.as_bytes(), part, b"\r\n"]);
        pieces.chain([self.end.as_bytes()]).collect::<Vec<_>>().concat().into()
    }

    fn respond(&self, parts: &[Bytes]) -> Response {
        ([(header::CONTENT_TYPE, self.content_type.clone())], self.body(parts)).into_response()
    }
}

pub(super) async fn frames(
    context: LinkRequest<'_>,
    opened: &Arc<OpenedSlide>,
    instance: Instance,
    list: &str,
) -> Result<Response, ImageRequestError> {
    if !accepts_jpeg(&context.request.headers) {
        return Err(not_acceptable(&format!("frames have the transfer syntax {JPEG_BASELINE}")).into());
    }
    let (mut parts, mut len) = (Vec::new(), 0);
    for text in list.split(',') {
        let (column, row) = number(text)
            .and_then(|frame| instance.position(frame))
            .ok_or_else(|| not_found(&format!("frame '{text}'")))?;
        let frame = frame(context, opened, instance, column, row).await?;
        len += frame.len();
        parts.push(frame);
        if parts.len() > FRAMES_PER_REQUEST_MAX || len > RESPONSE_LEN_MAX {
            let detail =
                format!("a response has at most {FRAMES_PER_REQUEST_MAX} frames and {} MiB", RESPONSE_LEN_MAX >> 20);
            return Err(Problem::new(Code::TooLarge, detail).into());
        }
    }
    context.node.tiles_served.fetch_add(parts.len() as u64, Ordering::Relaxed);
    Ok(FRAMES.respond(&parts))
}

async fn frame(
    context: LinkRequest<'_>,
    opened: &Arc<OpenedSlide>,
    instance: Instance,
    column: u32,
    row: u32,
) -> Result<Bytes, ImageRequestError> {
    let image = match instance.content {
        Content::Tiles(level) => {
            match check_read(opened.blob(), context.node.pixels.native(opened, level, column, row).await)? {
                Some(tile) if has_three_samples(&tile) => {
                    context.record_viewing();
                    return Ok(redact_tile(tile, context.shared.hide));
                }
                _ => ImageSpec::Tile { level, column, row },
            }
        }
        Content::Squares(level) => ImageSpec::Square(Square { level, column, row, format: SquareFormat::Jpeg }),
        Content::Associated(name) => ImageSpec::Associated { name: name.to_owned(), format: ImageEncoding::Jpeg },
        Content::Thumbnail => {
            let (level, (width, height)) =
                (opened.slide.levels().len() - 1, (instance.size.0 as u32, instance.size.1 as u32));
            ImageSpec::Region(RegionSpec {
                corners: Corners::One((0, 0)),
                resolution: Resolution::Level(level),
                width,
                height,
                format: RegionFormat::Image(ImageEncoding::Jpeg),
            })
        }
    };
    context.render(opened, image).await
}

/// For the fast path: returns the headers and body for one frame, if its link is cached and its tile is in memory.
pub(in crate::http::pixels) fn try_native_frame<B>(node: &Node, request: &Request<B>) -> Option<(HeaderMap, Bytes)> {
    let (token, rest) = request.uri().path().strip_prefix("/t/")?.split_once('/')?;
    let (link, Representation::DicomSeries(rest)) = SharedPath::parse(token.to_owned(), rest).ok()? else {
        return None;
    };
    let (uid, frame) = rest.strip_prefix("instances/")?.split_once("/frames/")?;
    let ((_, object), frame, shared) = (Alias::of_uid(uid)?, number(frame)?, node.grants.cached_link(&link)?);
    let id = shared.material.as_str();
    // The router records the first frame of a viewing.
    if !accepts_jpeg(request.headers()) || !node.accesses.has_viewing(id, shared.share.as_str()) {
        return None;
    }
    let position = |opened: &OpenedSlide| {
        require_tissue(&opened.slide, shared.hide).ok()?;
        let instance = Instance::find(&opened.slide, &shared, object)?;
        let (Content::Tiles(level), (column, row)) = (instance.content, instance.position(frame)?) else { return None };
        Some((level, column, row))
    };
    let (tile, _) = node.pixels.try_native(id, || node.transfers.readable(&shared.material), position)?;
    let headers =
        HeaderMap::from_iter([(header::CONTENT_TYPE, FRAMES.content_type.clone()), (header::CACHE_CONTROL, CACHE)]);
    has_three_samples(&tile).then(|| (headers, FRAMES.body(&[redact_tile(tile, shared.hide)])))
}

fn has_three_samples(tile: &[u8]) -> bool {
    matches!(JpegColor::of(tile), Some(JpegColor::Rgb | JpegColor::YCbCr))
}

/// Clients take 406 as the sign to try their next transfer syntax.
fn accepts_jpeg(headers: &HeaderMap) -> bool {
    let Some(accept) = headers.get(header::ACCEPT).and_then(|accept| accept.to_str().ok()) else { return true };
    accept.split(',').any(|range| match range.split_once("transfer-syntax=") {
        Some((_, syntax)) => {
            [JPEG_BASELINE, "*"].contains(&syntax.split(';').next().unwrap_or_default().trim_matches(['"', ' ']))
        }
        None => !range.contains("image/") || range.contains("image/jpeg") || range.contains("image/*"),
    })
}

pub(super) fn not_acceptable(detail: &str) -> Problem {
    Problem { status: StatusCode::NOT_ACCEPTABLE.as_u16(), ..Problem::new(Code::UnsupportedMediaType, detail) }
}

pub(super) async fn profile(
    context: LinkRequest<'_>,
    opened: &Arc<OpenedSlide>,
) -> Result<Response, ImageRequestError> {
    let profile = check_read(opened.blob(), context.node.pixels.icc_profile(opened).await)?;
    Ok(Multipart::new(media_type::UNKNOWN, "").respond(&[profile.ok_or_else(|| not_found("ICC profile"))?.into()]))
}

/// Renders an associated image in its own size, or the whole slide within the `viewport`.
pub(super) async fn rendered(
    context: LinkRequest<'_>,
    opened: &Arc<OpenedSlide>,
    instance: Option<Instance>,
) -> Result<Response, ImageRequestError> {
    let accept =
        context.request.headers.get(header::ACCEPT).and_then(|accept| accept.to_str().ok()).unwrap_or_default();
    let format = if accept.contains("image/png") && !accept.contains("image/jpeg") {
        ImageEncoding::Png
    } else {
        ImageEncoding::Jpeg
    };
    let image = if let Some(Content::Associated(name)) = instance.map(|instance| instance.content) {
        ImageSpec::Associated { name: name.to_owned(), format }
    } else {
        let viewport = context
            .request
            .uri
            .query()
            .and_then(|query| query.split('&').find_map(|pair| pair.strip_prefix("viewport=")));
        let viewport = viewport.unwrap_or_default().to_ascii_uppercase().replace("%2C", ",");
        let (mut sides, top) = (viewport.split(','), &opened.slide.levels()[0]);
        let mut side = |whole: u64| {
            let wanted = sides.next().and_then(|side| side.parse::<f64>().ok());
            wanted.map_or(RENDERED_SIDE_DEFAULT, |side| side.round() as u64).clamp(1, RENDERED_SIDE_MAX.min(whole))
        };
        let size = format!("!{},{}", side(top.width), side(top.height));
        let request =
            iiif::Request::parse(iiif::Version::V3, "full", &size, "0", &format!("default.{}", format.suffix()));
        let plan = request.and_then(|request| iiif::Plan::new(&opened.slide, &request));
        ImageSpec::Iiif(plan.map_err(|refused| bad_request(refused.to_string()))?)
    };
    Ok(([(header::CONTENT_TYPE, format.media_type())], context.render(opened, image).await?).into_response())
}
