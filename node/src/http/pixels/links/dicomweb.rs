//! `dicomweb/studies/UID/series/UID/…`: the instances of one slide.

use super::{CACHE, LinkRequest, not_found, redact_tile};
use crate::{
    http::{
        pixels::{
            ImageRequestError, bad_request, check_read,
            dicom::{
                converted::{Content, Instance, JPEG_BASELINE},
                series::{Member, RESPONSE_LEN_MAX, Series},
            },
            number,
        },
        shared_bytes,
    },
    node::Node,
    pixels::{ImageEncoding, ImageSpec, OpenedSlide, require_tissue},
};
use axum::{
    http::{HeaderMap, Request, header},
    response::{IntoResponse as _, Response},
};
use bytes::Bytes;
use futures_util::{StreamExt as _, stream};
use microtome_incoming_http::{
    accept::Accept,
    dicom::{self, INSTANCE_TYPE, Multipart, Search, attributes as tag, require_accepted},
};
use microtome_proto::{
    Code, Problem,
    internal::{Alias, Representation, SharedPath, SlidePart},
    media_type,
};
use microtome_slide::{
    JpegColor, Selection,
    dicom::{EXPLICIT_SYNTAX, transfer_syntaxes},
    iiif,
};
use std::{
    cell::Cell,
    sync::{Arc, LazyLock, atomic::Ordering},
};

const FRAMES_PER_REQUEST_MAX: usize = 1000;
const RENDERED_SIDE_DEFAULT: u64 = 512;
const RENDERED_SIDE_MAX: u64 = 4096;

static FRAMES: LazyLock<Multipart> = LazyLock::new(|| Multipart::new("image/jpeg", Some(JPEG_BASELINE)));

pub(super) async fn respond(context: LinkRequest<'_>, rest: &str) -> Result<Response, ImageRequestError> {
    let (shared, opened) = (context.shared, &context.open(&Selection::default()).await?);
    let own_uid = opened.slide.dicom_instances().first().map(|file| file.text(tag::SeriesInstanceUID.number()));
    let is_original = shared.hide.is_nothing() && own_uid.as_ref() == Some(&context.link.path);
    let series = Arc::new(Series {
        engine: Arc::clone(&context.node.pixels),
        opened: Arc::clone(opened),
        names: shared.into(),
        is_original,
    });
    let missing = || not_found(&format!("DICOMweb resource '{rest}'"));
    let bulk_data = |bytes| -> Result<Response, ImageRequestError> {
        Ok(Multipart::new(media_type::UNKNOWN, None)
            .respond(&[check_read::<Option<Bytes>>(opened.blob(), bytes)?.ok_or_else(missing)?]))
    };
    match rest.trim_end_matches('/').split('/').collect::<Vec<_>>()[..] {
        [""] => files(context, &series, series.members()).await,
        ["instances"] => {
            let summaries = series.members().into_iter().map(|member| series.summary(member));
            Ok(dicom::respond(&Search::parse(&context.request.uri)?.page(summaries)))
        }
        ["instances", uid] => files(context, &series, vec![series.find(uid)?]).await,
        ["metadata"] => metadata(context, &series, series.members(), false).await,
        // wsidicom asks for single instances, and does not follow the URL of a profile.
        ["instances", uid, "metadata"] => metadata(context, &series, vec![series.find(uid)?], true).await,
        ["instances", uid, "frames", list] => frames(context, &series, series.find(uid)?, list).await,
        ["instances", uid, "bulk", at, len] => {
            let (at, len) = number(at).zip(number(len)).ok_or_else(missing)?;
            let response = bulk_data(series.bulk_data(series.find(uid)?, at, len).await)?;
            context.record_part(SlidePart::Metadata).await?;
            Ok(response)
        }
        ["icc"] => bulk_data(context.node.pixels.icc_profile(opened).await.map(|profile| profile.map(Bytes::from))),
        ["rendered" | "thumbnail"] => rendered(context, opened, None).await,
        ["instances", uid, "rendered" | "thumbnail"] | ["instances", uid, "frames", "1", "thumbnail"] => {
            rendered(context, opened, series.associated_name(series.find(uid)?)).await
        }
        _ => Err(missing()),
    }
}

async fn metadata(
    context: LinkRequest<'_>,
    series: &Series,
    members: Vec<Member>,
    is_inline: bool,
) -> Result<Response, ImageRequestError> {
    let (study, _) = context.request.uri.path().split_once("/series/").unwrap_or_default();
    let url = format!("{}{study}/series/{}", context.base_url(), context.link.path);
    Ok((dicom::JSON_HEADERS, check_read(series.opened.blob(), series.metadata(members, &url, is_inline).await)?)
        .into_response())
}

async fn files(
    context: LinkRequest<'_>,
    series: &Arc<Series>,
    members: Vec<Member>,
) -> Result<Response, ImageRequestError> {
    let (LinkRequest { node, link, shared, request }, owner) = (context, Arc::clone(series));
    for member in &members {
        require_accepted(&request.headers, INSTANCE_TYPE, &series.transfer_syntax(*member))?;
    }
    let is_plain = Accept::of(&request.headers).wanted().next().is_some_and(|first| first.media_type == INSTANCE_TYPE);
    let response = match members[..] {
        [only] if is_plain => {
            ([(header::CONTENT_TYPE, INSTANCE_TYPE)], check_read(series.opened.blob(), owner.file(only).await)?)
                .into_response()
        }
        _ => Multipart::new(INSTANCE_TYPE, None)
            .stream(stream::iter(members).then(move |member| Arc::clone(&owner).file(member))),
    };
    Ok(shared_bytes::download_by_link(node, link, shared, request, response).await?)
}

async fn frames(
    context: LinkRequest<'_>,
    series: &Series,
    member: Member,
    list: &str,
) -> Result<Response, ImageRequestError> {
    let stored = series.transfer_syntax(member);
    let (syntax, media_type) =
        transfer_syntaxes().find(|(uid, _)| *uid == stored).unwrap_or((EXPLICIT_SYNTAX, media_type::UNKNOWN));
    // Uncompressed frames are the same in all syntaxes.
    let is_accepted = |syntax| require_accepted(&context.request.headers, media_type, syntax);
    let syntax = if media_type == media_type::UNKNOWN && is_accepted(EXPLICIT_SYNTAX).is_ok() {
        EXPLICIT_SYNTAX
    } else {
        syntax
    };
    is_accepted(syntax)?;
    let (mut parts, mut len) = (Vec::new(), 0);
    for text in list.split(',') {
        let frame = check_read(series.opened.blob(), series.frame(member, number(text).unwrap_or(0)).await)?;
        let frame = frame.ok_or_else(|| not_found(&format!("frame '{text}'")))?;
        len += frame.len() as u64;
        parts.push(frame);
        if parts.len() > FRAMES_PER_REQUEST_MAX || len > RESPONSE_LEN_MAX {
            let detail =
                format!("a response has at most {FRAMES_PER_REQUEST_MAX} frames and {} MiB", RESPONSE_LEN_MAX >> 20);
            return Err(Problem::new(Code::TooLarge, detail).into());
        }
    }
    match series.associated_name(member) {
        Some(name) => context.record_part(SlidePart::of_image(name)).await?,
        None => context.record_viewing().await?,
    }
    context.node.tiles_served.fetch_add(parts.len() as u64, Ordering::Relaxed);
    Ok(if syntax == JPEG_BASELINE {
        FRAMES.respond(&parts)
    } else {
        Multipart::new(media_type, Some(syntax)).respond(&parts)
    })
}

/// For the fast path: returns the headers and body for one frame, if its link is cached and its tile is in memory.
pub(in crate::http::pixels) fn try_native_frame<B>(node: &Node, request: &Request<B>) -> Option<(HeaderMap, Bytes)> {
    let (token, rest) = request.uri().path().strip_prefix("/t/")?.split_once('/')?;
    let (link, Representation::DicomSeries(rest)) = SharedPath::parse(token.to_owned(), rest).ok()? else {
        return None;
    };
    let (uid, frame) = rest.strip_prefix("instances/")?.split_once("/frames/")?;
    let ((alias, object), frame, shared) = (Alias::of_uid(uid)?, number(frame)?, node.grants.cached_link(&link)?);
    let id = shared.material.as_str();
    // The router records the first frame of a viewing.
    if alias != shared.alias
        || require_accepted(request.headers(), "image/jpeg", JPEG_BASELINE).is_err()
        || !node.accesses.has_viewing(id, shared.share.as_str())
    {
        return None;
    }
    let color = Cell::new(JpegColor::Grey);
    let position = |opened: &OpenedSlide| {
        require_tissue(&opened.slide, shared.hide).ok()?;
        let instance = Instance::find(&opened.slide, shared.hide, object)?;
        let (Content::Tiles(level), (column, row)) = (instance.content, instance.position(frame)?) else { return None };
        color.set(*opened.native_colors[level].get().filter(|color| **color != JpegColor::Grey)?);
        Some((level, column, row))
    };
    let (tile, _) = node.pixels.try_native(id, || node.transfers.readable(&shared.material), position)?;
    let headers =
        HeaderMap::from_iter([(header::CONTENT_TYPE, FRAMES.content_type.clone()), (header::CACHE_CONTROL, CACHE)]);
    (JpegColor::of(&tile) == Some(color.get())).then(|| (headers, FRAMES.body(&[redact_tile(tile, shared.hide)])))
}

/// Renders an associated image in its own size, or the whole slide within the `viewport`.
async fn rendered(
    context: LinkRequest<'_>,
    opened: &Arc<OpenedSlide>,
    associated: Option<&str>,
) -> Result<Response, ImageRequestError> {
    let accept = Accept::of(&context.request.headers);
    let wants = |media_type: &str| accept.wanted().any(|range| range.content_type() == media_type);
    let format = if wants("image/png") && !wants("image/jpeg") { ImageEncoding::Png } else { ImageEncoding::Jpeg };
    let image = if let Some(name) = associated {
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
    let part = match associated {
        Some(name) => Some(SlidePart::of_image(name)),
        None if context.request.uri.path().trim_end_matches('/').ends_with("/thumbnail") => Some(SlidePart::Thumbnail),
        None => None,
    };
    Ok(([(header::CONTENT_TYPE, format.media_type())], context.render(opened, image, part).await?).into_response())
}
