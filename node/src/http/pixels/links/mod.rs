//! The slides behind share links in all forms but their bytes.

mod dicomweb;
mod references;
mod slide_api;
mod zarr;

pub(super) use dicomweb::try_native_frame;

use super::{ImageRequestError, check_read, open_slide, redact_tile, reply, require_replica};
use crate::{
    http::shared_bytes::record_access,
    node::Node,
    pixels::{ImageSpec, OpenedSlide, require_tissue},
};
use axum::{
    http::{HeaderValue, header, request::Parts},
    response::Response,
};
use bytes::Bytes;
use microtome_incoming_http::{ClientAddresses, Scheme, dicom::FOR_PLAIN_HTTP, original_client::relay_base};
use microtome_proto::{
    Code, Problem,
    internal::{AccessKind, Representation, SharedMaterial, SharedPath, SlidePart},
};
use microtome_slide::Selection;
use std::sync::Arc;

/// Short, so that browsers obey a revocation or a new policy within a minute.
const CACHE: HeaderValue = HeaderValue::from_static("private, max-age=50");

/// A request whose link has been checked.
#[derive(Clone, Copy)]
pub(in crate::http) struct LinkRequest<'a> {
    pub(in crate::http) node: &'a Node,
    pub(in crate::http) link: &'a SharedPath,
    pub(in crate::http) shared: &'a SharedMaterial,
    pub(in crate::http) request: &'a Parts,
}

pub(in crate::http) async fn respond(context: LinkRequest<'_>, representation: Representation<'_>) -> Response {
    reply(context.node, &context.request.uri, represent(context, representation).await).await
}

async fn represent(
    context: LinkRequest<'_>,
    representation: Representation<'_>,
) -> Result<Response, ImageRequestError> {
    let mut response = match representation {
        Representation::References => references::respond(context).await?,
        Representation::Slide(rest) => slide_api::respond(context, rest).await?,
        Representation::Zarr(version, key) => zarr::respond(context, version, key).await?,
        Representation::DicomSeries(rest) => dicomweb::respond(context, rest).await?,
        Representation::Bytes | Representation::DicomSearch(_) => return Err(context.link.not_found().into()),
    };
    let headers = response.headers_mut();
    // Images are recorded where they are read. All trees describe their slides in JSON.
    if headers.get(header::CONTENT_TYPE).is_some_and(|value| value.as_bytes().ends_with(b"json")) {
        context.record_part(SlidePart::Metadata).await?;
    }
    if headers.get(header::CACHE_CONTROL).is_none_or(|value| value != "no-store") {
        headers.insert(header::CACHE_CONTROL, CACHE);
    }
    // The ETags of images contain the original's hash.
    headers.remove(header::ETAG);
    Ok(response)
}

impl LinkRequest<'_> {
    /// Fails if the policy does not give out the image.
    async fn open(self, selection: &Selection) -> Result<Arc<OpenedSlide>, ImageRequestError> {
        let opened =
            open_slide(self.node, &require_replica(self.node, self.shared.material.as_str())?, selection).await?;
        if !self.shared.is_included_picture {
            require_tissue(&opened.slide, self.shared.hide)?;
        }
        Ok(opened)
    }

    /// Without a `part`, the image is recorded as a viewing.
    async fn render(
        self,
        opened: &Arc<OpenedSlide>,
        image: ImageSpec,
        part: Option<SlidePart>,
    ) -> Result<Bytes, ImageRequestError> {
        let bytes = check_read(opened.blob(), self.node.pixels.image(opened, image, None).await)?;
        match part {
            Some(part) => self.record_part(part).await?,
            None => self.record_viewing().await?,
        }
        Ok(bytes)
    }

    async fn record_part(self, part: SlidePart) -> Result<(), Problem> {
        record_access(self.node, self.shared, AccessKind::View, Some(part), &self.request.extensions).await
    }

    async fn record_viewing(self) -> Result<(), Problem> {
        if self.has_viewing() {
            return Ok(());
        }
        record_access(self.node, self.shared, AccessKind::View, None, &self.request.extensions).await
    }

    fn has_viewing(self) -> bool {
        self.node.accesses.has_viewing(self.shared.material.as_str(), self.shared.share.as_str())
    }

    /// Returns this node's address for the client. The `Host` header of dicomweb-client lacks the port.
    fn base_url(self) -> String {
        if let Some(relay) = relay_base(&self.request.headers) {
            return relay.to_owned();
        }
        let (node, is_plain) = (&self.node, self.request.uri.query() == Some(FOR_PLAIN_HTTP));
        let scheme = if is_plain { Scheme::Http } else { Scheme::of(&self.request.extensions) };
        ClientAddresses { scheme, public: node.store.locator.public_urls(), ..ClientAddresses::default() }
            .address(&node.store.url)
            .into_owned()
    }
}

fn not_found(what: &str) -> ImageRequestError {
    Problem::new(Code::NotFound, format!("the slide has no {what:.200}")).into()
}
