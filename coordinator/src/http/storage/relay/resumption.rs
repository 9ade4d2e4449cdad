//! Continues a relayed download from another replica if its node fails on the way.

use super::{connections::NodeCall, delivery::Route};
use crate::http::App;
use axum::{
    body::{Body, BodyDataStream, HttpBody as _},
    http::{HeaderValue, Method, StatusCode, header, request::Parts},
    response::Response,
};
use bytes::Bytes;
use futures_util::{StreamExt as _, stream};
use headers::{ContentRange, HeaderMapExt as _};
use std::{io, ops::Range, sync::Arc};

struct Download {
    app: Arc<App>,
    head: Parts,
    node: String,
    spares: Route,
    tag: HeaderValue,
    missing: Range<u64>,
    body: BodyDataStream,
}

/// Returns `response` with a body that outlasts `node`, if it is a part of a file that the `spares` have too.
pub(super) fn resumable(app: &Arc<App>, head: &Parts, node: String, spares: Route, response: Response) -> Response {
    if head.method != Method::GET || spares.nodes.is_empty() {
        return response;
    }
    let Some((tag, missing)) = content_of(&response) else { return response };
    response.map(|body| {
        let body = body.into_data_stream();
        let download = Download { app: Arc::clone(app), head: head.clone(), node, spares, tag, missing, body };
        Body::from_stream(stream::try_unfold(Box::new(download), async |mut download| {
            io::Result::Ok(download.next_piece().await?.map(|piece| (piece, download)))
        }))
    })
}

/// Returns the strong ETag of the file, and which of its bytes the response has.
fn content_of(response: &Response) -> Option<(HeaderValue, Range<u64>)> {
    let headers = response.headers();
    let tag = headers.get(header::ETAG)?;
    if headers.get(header::ACCEPT_RANGES)? != "bytes" || !tag.as_bytes().starts_with(b"\"") {
        return None;
    }
    let start = match response.status() {
        StatusCode::OK => 0,
        StatusCode::PARTIAL_CONTENT => headers.typed_get::<ContentRange>()?.bytes_range()?.0,
        _ => return None,
    };
    Some((tag.clone(), start..start.checked_add(response.body().size_hint().exact()?)?))
}

impl Download {
    async fn next_piece(&mut self) -> io::Result<Option<Bytes>> {
        while !self.missing.is_empty() {
            let has_spare = !self.spares.nodes.is_empty();
            let read = self.app.while_alive(&self.node, has_spare, self.body.next()).await;
            if let Some(Some(Ok(piece))) = read {
                self.missing.start += piece.len() as u64;
                return Ok(Some(piece));
            }
            Box::pin(self.change_node()).await?;
        }
        Ok(None)
    }

    async fn change_node(&mut self) -> io::Result<()> {
        self.head.headers.typed_insert(headers::Range::bytes(self.missing.clone()).map_err(io::Error::other)?);
        self.head.headers.insert(header::IF_RANGE, self.tag.clone());
        while !self.spares.nodes.is_empty() {
            self.node = self.spares.nodes.remove(0);
            let has_spare = !self.spares.nodes.is_empty();
            let call = NodeCall { node: &self.node, path: &self.spares.path, head: &self.head, has_spare };
            if let Some(response) = call.send(&self.app, Body::empty()).await
                && content_of(&response) == Some((self.tag.clone(), self.missing.clone()))
            {
                self.body = response.into_body().into_data_stream();
                return Ok(());
            }
        }
        Err(io::Error::other("no node gives the rest of the file"))
    }
}
