//! GetObject, HeadObject, and the sources of copies.

use super::{
    checksums,
    session::{Session, error, time},
};
use crate::http::{detour, replica_body, shared_bytes};
use axum::{
    body::Body,
    http::{HeaderName, header},
};
use futures_util::stream;
use microtome_client::Client;
use microtome_incoming_http::redacted_errors::redact;
use microtome_proto::{
    Code, Problem,
    internal::{AccessKind, S3Object, S3Operation, SharedMaterial},
    media_type,
};
use s3s::{
    S3ErrorCode, S3Response, S3Result,
    dto::{
        ETag, ETagCondition, GetObjectInput, GetObjectOutput, HeadObjectInput, HeadObjectOutput, Metadata,
        Range as RangeHeader, Timestamp,
    },
    s3_error,
};
use std::{collections::BTreeMap, ops::Range, sync::Arc};

/// `If-Match`, `If-None-Match`, `If-Modified-Since` and `If-Unmodified-Since`.
pub(super) type Preconditions = (Option<ETagCondition>, Option<ETagCondition>, Option<Timestamp>, Option<Timestamp>);

impl Session {
    pub(super) async fn get(&self, input: GetObjectInput) -> S3Result<S3Response<GetObjectOutput>> {
        let conditions = (input.if_match, input.if_none_match, input.if_modified_since, input.if_unmodified_since);
        let object = self.find(input.key, true, conditions).await?;
        let (range, content_range) = select(&object, input.range, input.part_number)?;
        let body = s3s::Body::http_body_unsync(self.body(&object, range.clone()).await?);
        // Clients would compare the checksum of the whole object with a part.
        let checksum = object.checksum.filter(|_| input.checksum_mode.is_some() && content_range.is_none());
        let (metadata, missing_meta) = header_metadata(object.file.metadata);
        let output = GetObjectOutput {
            accept_ranges: Some("bytes".to_owned()),
            body: Some(body.into()),
            content_disposition: input.response_content_disposition,
            content_length: Some((range.end - range.start) as i64),
            content_range,
            content_type: input
                .response_content_type
                .or(object.file.media_type)
                .or(Some(media_type::UNKNOWN.to_owned())),
            e_tag: Some(ETag::Strong(object.etag)),
            last_modified: Some(time(object.shared.created_at)),
            metadata: Some(metadata),
            missing_meta,
            ..GetObjectOutput::default()
        };
        Ok(S3Response::with_headers(output, checksums::to_headers(checksum)))
    }

    pub(super) async fn head(&self, input: HeadObjectInput) -> S3Result<S3Response<HeadObjectOutput>> {
        let conditions = (input.if_match, input.if_none_match, input.if_modified_since, input.if_unmodified_since);
        let object = self.find(input.key, false, conditions).await?;
        let (range, content_range) = select(&object, input.range, input.part_number)?;
        let checksum = object.checksum.filter(|_| input.checksum_mode.is_some() && content_range.is_none());
        let (metadata, missing_meta) = header_metadata(object.file.metadata);
        let output = HeadObjectOutput {
            accept_ranges: Some("bytes".to_owned()),
            content_length: Some((range.end - range.start) as i64),
            content_range,
            content_type: object.file.media_type.or(Some(media_type::UNKNOWN.to_owned())),
            e_tag: Some(ETag::Strong(object.etag)),
            last_modified: Some(time(object.shared.created_at)),
            metadata: Some(metadata),
            missing_meta,
            ..HeadObjectOutput::default()
        };
        Ok(S3Response::with_headers(output, checksums::to_headers(checksum)))
    }

    pub(super) async fn find(&self, key: String, restore: bool, conditions: Preconditions) -> S3Result<S3Object> {
        let object: S3Object = self.call(S3Operation::Find { key, restore }).await?;
        let (if_match, if_none_match, modified_since, unmodified_since) = conditions;
        let matches = |condition: ETagCondition| condition.as_etag().is_none_or(|etag| etag.value() == object.etag);
        let is_newer = |since: Timestamp| time(object.shared.created_at) > since;
        if if_match.map_or_else(|| unmodified_since.is_some_and(is_newer), |condition| !matches(condition)) {
            return Err(s3_error!(PreconditionFailed, "the object has been replaced"));
        }
        if if_none_match.map_or_else(|| modified_since.is_some_and(|since| !is_newer(since)), matches) {
            let mut unchanged = s3_error!(NotModified);
            unchanged.set_headers(
                format!("\"{}\"", object.etag).parse().into_iter().map(|etag| (header::ETAG, etag)).collect(),
            );
            Err(unchanged)
        } else {
            Ok(object)
        }
    }

    /// Streams a range of an object, for as long as the key pair works.
    pub(super) async fn body(&self, object: &S3Object, range: Range<u64>) -> S3Result<Body> {
        let shared = &object.shared;
        let range = object.offset + range.start..object.offset + range.end;
        if range.is_empty() {
            return Ok(Body::empty());
        }
        let client = self.node.store.client_with(object.ticket.clone());
        let body = match Box::pin(self.quickest_body(&client, shared, &range)).await {
            Err(problem) if problem.code == Code::Unavailable => {
                self.remote_body(&client, shared, range, problem).await
            }
            body => body,
        };
        let body = body.map_err(|problem| error(redact(problem, shared)))?;
        shared_bytes::record_access(&self.node, shared, AccessKind::Download, None, &self.client)
            .await
            .map_err(error)?;
        let session = self.clone();
        Ok(shared_bytes::until_revoked(body, move || {
            let session = session.clone();
            async move {
                let refused = session.call::<()>(S3Operation::HeadBucket).await.err();
                refused.is_some_and(|error| {
                    matches!(error.code(), S3ErrorCode::InvalidAccessKeyId | S3ErrorCode::NoSuchBucket)
                })
            }
        }))
    }

    /// Reads the local replica, or another one if its disk is slow.
    async fn quickest_body(
        &self,
        client: &Client,
        shared: &SharedMaterial,
        range: &Range<u64>,
    ) -> Result<Body, Problem> {
        let unavailable =
            || Problem::new(Code::Unavailable, format!("no intact replica of {} is reachable", shared.material));
        // Not a clone in progress, whose reads fail when it completes.
        let blob = self.node.store.open(&shared.material).await?.ok_or_else(unavailable)?;
        let local = async {
            let overlay = self.node.pixels.overlay(&blob, shared.hide).await?;
            replica_body::shared_body(Arc::clone(&blob), overlay, range.clone()).await.map_err(|error| {
                if error.kind() == std::io::ErrorKind::ResourceBusy {
                    Problem::new(Code::Unavailable, error.to_string())
                } else {
                    unavailable()
                }
            })
        };
        let elsewhere = || async { self.remote_body(client, shared, range.clone(), unavailable()).await.ok().map(Ok) };
        detour::first_of(&blob.latency, local, elsewhere).await
    }

    /// Returns `failure` if no other node has the object.
    async fn remote_body(
        &self,
        client: &Client,
        shared: &SharedMaterial,
        range: Range<u64>,
        failure: Problem,
    ) -> Result<Body, Problem> {
        let store = &self.node.store;
        let located = Result::clone(&*store.locator.locate(&shared.material).await)?;
        for node in located.holders.iter().chain(&located.receiving).filter(|url| **url != store.url) {
            match client.shared_data(node, (&shared.material, shared.hide), range.clone()).await {
                Ok(response) if response.offset() == Some(range.start) => {
                    let chunks = stream::try_unfold(response, |mut response| async {
                        response.chunk().await.map(|chunk| chunk.map(|chunk| (chunk, response)))
                    });
                    return Ok(Body::from_stream(chunks));
                }
                Err(refused) if refused.code() == Some(Code::Forbidden) => return Err(refused.into()),
                _ => {}
            }
        }
        Err(failure)
    }
}

/// Python's HTTP client refuses more than 100 headers, and many proxies more than 8 KiB of them.
const HEADER_ENTRIES_MAX: usize = 64;
const HEADER_LEN_MAX: usize = 6 << 10;

/// Returns the entries that can be headers, and the number of others, if any. Other protocols accept more than S3.
fn header_metadata(stored: BTreeMap<String, String>) -> (Metadata, Option<i32>) {
    let count = stored.len();
    let mut metadata = Metadata::new();
    let mut room = HEADER_LEN_MAX;
    for (name, value) in stored {
        let len = name.len() + value.len();
        if len <= room && metadata.len() < HEADER_ENTRIES_MAX && HeaderName::try_from(&name).is_ok() {
            room -= len;
            metadata.insert(name, value);
        }
    }
    let missing = (count - metadata.len()) as i32;
    (metadata, (missing > 0).then_some(missing))
}

/// Returns the requested bytes and their `Content-Range`. A stored object has one part.
pub(super) fn select(
    object: &S3Object,
    range: Option<RangeHeader>,
    part: Option<i32>,
) -> S3Result<(Range<u64>, Option<String>)> {
    let size = object.size;
    match (range.map(|range| range.check(size)), part) {
        (None, None | Some(1)) => Ok((0..size, None)),
        (Some(Ok(range)), None) if !range.is_empty() => {
            Ok((range.clone(), Some(format!("bytes {}-{}/{size}", range.start, range.end - 1))))
        }
        _ => Err(s3_error!(InvalidRange, "the object has {size} bytes in one part")),
    }
}
