//! `POST /dicomweb/{sender}/studies`: receives instances by STOW-RS (PS3.18, 10.5).

use super::dicom_store_report::{ReportFormat, StoreReport};
use crate::{
    dicom_receiver::{DicomSender, InstanceWriter},
    node::Node,
};
use axum::{
    body::Body,
    extract::State,
    http::{Method, header, request::Parts},
    response::Response,
};
use futures_util::{StreamExt as _, stream};
use microtome_incoming_http::{ClientIp, Scheme, dicom::INSTANCE_TYPE, extract::Path};
use microtome_proto::{Code, Problem, token::Role};
use multer::Multipart;
use serde::Deserialize;
use std::{
    io,
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
    time::Duration,
};

const INSTANCES_MAX: usize = 10_000;
const IDLE_TIMEOUT: Duration = Duration::from_secs(300);
/// Bytes that the parser may hold while it looks for the start of a part.
const UNPARSED_LEN_MAX: usize = 16 << 20;

#[derive(Deserialize)]
pub(super) struct Target {
    sender: String,
    study: Option<String>,
}

pub(super) async fn store(
    State(node): State<Arc<Node>>,
    Path(target): Path<Target>,
    request: Parts,
    body: Body,
) -> Result<Response, Problem> {
    let (sender, unparsed) = (sender(&node, &target.sender, &request).await?, &AtomicUsize::new(0));
    let format = ReportFormat::accepted(&request.headers)?;
    require_plain_body(&request)?;
    let chunks = stream::try_unfold(body.into_data_stream(), |mut body| async {
        // The parser takes all chunks that are ready, however many.
        tokio::task::yield_now().await;
        let Some(chunk) =
            tokio::time::timeout(IDLE_TIMEOUT, body.next()).await?.transpose().map_err(io::Error::other)?
        else {
            return Ok(None);
        };
        let is_endless = unparsed.fetch_add(chunk.len(), Ordering::Relaxed) > UNPARSED_LEN_MAX;
        if is_endless { Err(io::Error::other("no part begins")) } else { Ok(Some((chunk, body))) }
    });
    let parts = Multipart::new(chunks, boundary(&request)?);
    let mut report = StoreReport::default();
    let received =
        receive(parts, unparsed, || InstanceWriter::new(&node.dicom, sender), target.study.as_deref(), &mut report)
            .await;
    report.into_response(received, format)
}

async fn receive(
    mut parts: Multipart<'_>,
    unparsed: &AtomicUsize,
    new_writer: impl Fn() -> InstanceWriter,
    study: Option<&str>,
    report: &mut StoreReport,
) -> Result<(), Problem> {
    let malformed =
        |error| Problem::new(Code::BadRequest, format!("the body is not a whole multipart message: {error}"));
    while let Some(mut part) = parts.next_field().await.map_err(malformed)? {
        if part.index() == INSTANCES_MAX {
            return Err(Problem::new(Code::TooLarge, format!("a request has at most {INSTANCES_MAX} instances")));
        }
        let mut writer = new_writer();
        while let Some(chunk) = part.chunk().await.map_err(malformed)? {
            unparsed.store(0, Ordering::Relaxed);
            writer.write(&chunk).await;
        }
        let ([class, uid], outcome) = writer.finish(study).await;
        report.add(&class, &uid, outcome);
    }
    Ok(())
}

fn require_plain_body(request: &Parts) -> Result<(), Problem> {
    match request.headers.get(header::CONTENT_ENCODING) {
        Some(coding) if !coding.as_bytes().eq_ignore_ascii_case(b"identity") => Err(Problem::new(
            Code::UnsupportedMediaType,
            format!("a body with the Content-Encoding {coding:?} is not read: send it without one"),
        )),
        _ => Ok(()),
    }
}

/// Tells the relay whether this node would take the sender's instances, before it sends any.
pub(super) async fn check_sender(
    State(node): State<Arc<Node>>,
    Path(target): Path<Target>,
    mut request: Parts,
) -> Result<(), Problem> {
    request.method = Method::POST;
    sender(&node, &target.sender, &request).await.map(drop)
}

/// An address is not enough here, because any web page can make a browser at that address post.
async fn sender<'a>(node: &'a Node, title: &str, request: &Parts) -> Result<&'a DicomSender, Problem> {
    let caller = node.auth.check(Role::Administrator, &request.method, &request.uri, &request.headers).await?;
    let address = request.extensions.get().map_or([0; 4].into(), |ClientIp(address)| address.to_canonical());
    let sender = node.dicom.config.sender(title, address, Scheme::of(&request.extensions) == Scheme::Https);
    let sender = sender.map_err(|why| Problem::new(Code::Forbidden, why))?;
    if caller
        .bearer()
        .is_some_and(|bearer| bearer.role != Role::Uploader || bearer.space.as_ref() != Some(&sender.space))
    {
        return Err(Problem::new(
            Code::Forbidden,
            "a DICOM sender needs an uploader's token for its space: see docs/reference/dicom.md",
        ));
    }
    Ok(sender)
}

/// Many clients leave the parameter `type` unquoted, which strict parsers of media types refuse.
fn boundary(request: &Parts) -> Result<&str, Problem> {
    let content_type =
        request.headers.get(header::CONTENT_TYPE).and_then(|text| text.to_str().ok()).unwrap_or_default();
    let parameter = |wanted| {
        let mut pairs = content_type.split(';').filter_map(|pair| pair.split_once('='));
        pairs
            .find(|(name, _)| name.trim().eq_ignore_ascii_case(wanted))
            .map(|(_, value)| value.trim_matches(['"', ' ']))
    };
    let has_files = parameter("type").is_none_or(|kind| kind.eq_ignore_ascii_case(INSTANCE_TYPE));
    parameter("boundary").filter(|_| has_files).ok_or_else(|| {
        Problem::new(
            Code::UnsupportedMediaType,
            format!("send multipart/related; type=\"{INSTANCE_TYPE}\", with a boundary"),
        )
    })
}
