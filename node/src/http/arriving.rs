//! The internal route by which a second node takes an upload while it arrives.

use super::replica_body::{self, ReaderKind};
use crate::{
    node::Node,
    storage::disk::{self, aligned_buffer::PIECE_BYTES},
    transfers::upload::{Arriving, Upload, Uploads},
};
use axum::{
    body::Body,
    extract::State,
    http::header,
    response::{IntoResponse as _, Response},
};
use futures_util::{StreamExt as _, stream};
use microtome_incoming_http::extract::{Path, Query};
use microtome_proto::{Code, MaterialId, Problem, internal::ArrivingRange};
use std::{io, ops::Range, sync::Arc};

/// See [`ArrivingRange`].
pub(super) async fn serve(
    State(node): State<Arc<Node>>,
    Path(id): Path<MaterialId>,
    Query(ArrivingRange { start, end }): Query<ArrivingRange>,
) -> Result<Response, Problem> {
    let invalid = || Problem::new(Code::BadRequest, format!("{start}..{end} is not a range of whole pieces of {id}"));
    if start > end || !start.is_multiple_of(PIECE_BYTES) {
        return Err(invalid());
    }
    let length = [(header::CONTENT_LENGTH, (end - start).to_string())];
    match Uploads::until_written(&node.transfers, &id, &(start..end)).await? {
        Arriving::Upload(upload) => {
            let body = body_of_upload(upload, start..end).await.map_err(|error| disk::problem(&error))?;
            Ok((length, body).into_response())
        }
        Arriving::Complete(blob) if end > blob.len() => Err(invalid()),
        Arriving::Complete(blob) => {
            let etag = [(header::ETAG, format!("\"{}\"", blob.manifest().blake3))];
            let body = replica_body::body(blob, start..end, ReaderKind::Node).await;
            Ok((length, etag, body.map_err(|error| disk::problem(&error))?).into_response())
        }
    }
}

async fn body_of_upload(upload: Arc<Upload>, range: Range<u64>) -> io::Result<Body> {
    let budget = ReaderKind::Node.reserve(range.end - range.start).await?;
    let end = range.end;
    let pieces = stream::iter(range.step_by(PIECE_BYTES as usize)).map(move |start| {
        let _held_until_the_end = &budget;
        let upload = Arc::clone(&upload);
        async move { upload.piece(start..end.min(start + PIECE_BYTES)).await }
    });
    Ok(Body::from_stream(pieces.buffered(replica_body::READAHEAD)))
}
