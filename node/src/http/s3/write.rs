//! Stores the body of a request, or a copy of an object, on the node that the leader chooses.

use super::{
    checksums::{Verifier, to_headers},
    read::{Preconditions, select},
    session::{Session, error},
};
use crate::{
    replicas::confirmation::until_stored,
    transfers::upload::{AppendParams, DeclaredChecksum, UploadBody},
};
use axum::{
    body::Body,
    http::{HeaderMap, HeaderName, HeaderValue},
};
use bytes::Bytes;
use futures_util::{StreamExt as _, stream};
use microtome_proto::{
    Code, MaterialId, Problem,
    internal::{S3Checksums, S3Condition, S3File, S3Object, S3Operation, S3Upload},
    limits::SMALL_UPLOAD_MAX,
    media_type, tus,
};
use s3s::{
    S3Result,
    dto::{CopySource, ETagCondition, Metadata, Range as RangeHeader, StreamingBlob},
    s3_error,
};
use std::{io, time::Duration};
use tokio::sync::mpsc;

/// Chunks between the client and the receiving node.
const QUEUE_LEN: usize = 4;
const IDLE_TIMEOUT: Duration = Duration::from_secs(60);

/// The data of an object or a part.
pub(super) struct Content {
    body: s3s::Body,
    pub(super) size: u64,
    verifier: Verifier,
    is_copy: bool,
}

impl Content {
    pub(super) fn of_request(body: Option<StreamingBlob>, length: Option<i64>, verifier: Verifier) -> S3Result<Self> {
        let size = length.and_then(|length| u64::try_from(length).ok()).or_else(|| verifier.decoded_length());
        let size = size.ok_or_else(|| s3_error!(MissingContentLength, "an upload must state its length"))?;
        Ok(Self { body: body.map(s3s::Body::from).unwrap_or_default(), size, verifier, is_copy: false })
    }

    async fn read(self) -> S3Result<(Vec<u8>, S3Checksums)> {
        let (sender, mut receiver) = mpsc::channel(QUEUE_LEN);
        let chunks = stream::poll_fn(move |context| receiver.poll_recv(context));
        let append = |mut body: Vec<u8>, chunk: Bytes| {
            body.extend_from_slice(&chunk);
            std::future::ready(body)
        };
        let body = Vec::with_capacity(self.size as usize);
        let (forwarded, mut body) = tokio::join!(self.forward(sender), chunks.fold(body, append));
        let (last, checksums) = forwarded?;
        body.extend_from_slice(&last);
        Ok((body, checksums))
    }

    /// Sends all chunks but the last, which is returned with the verified checksums.
    async fn forward(mut self, chunks: mpsc::Sender<Bytes>) -> S3Result<(Bytes, S3Checksums)> {
        let (mut last, mut received) = (Bytes::new(), 0);
        let is_copy = self.is_copy;
        let incomplete = || {
            if is_copy {
                s3_error!(ServiceUnavailable, "reading the source was interrupted: try again")
            } else {
                s3_error!(IncompleteBody, "the body is cut short, too long, or differs from its signed hash")
            }
        };
        let timed_out = |_| s3_error!(RequestTimeout, "no data arrived for {} s", IDLE_TIMEOUT.as_secs());
        while let Some(chunk) = tokio::time::timeout(IDLE_TIMEOUT, self.body.next()).await.map_err(timed_out)? {
            let chunk = chunk.map_err(|_| incomplete())?;
            received += chunk.len() as u64;
            if received > self.size {
                return Err(incomplete());
            }
            if !chunk.is_empty() {
                self.verifier.update(&chunk);
                let sent = chunks.send(std::mem::replace(&mut last, chunk)).await;
                sent.map_err(|_| s3_error!(ServiceUnavailable, "the receiving node has closed the upload"))?;
            }
        }
        if received == self.size { Ok((last, self.verifier.finish()?)) } else { Err(incomplete()) }
    }
}

/// An object or a part that may be acknowledged.
pub(super) struct Stored {
    pub(super) checksums: S3Checksums,
    /// `None` for a folder marker, which is no file.
    pub(super) copies: Option<u32>,
}

impl Stored {
    pub(super) fn headers(&self) -> HeaderMap {
        let mut headers = to_headers(self.checksums.header.clone());
        headers.extend(self.copies.map(copies_header));
        headers
    }
}

pub(super) fn copies_header(copies: u32) -> (HeaderName, HeaderValue) {
    (HeaderName::from_static(tus::COPIES), HeaderValue::from(copies))
}

impl Session {
    pub(super) async fn put(&self, file: S3File, condition: Option<S3Condition>, content: Content) -> S3Result<Stored> {
        if file.key.ends_with('/') && content.size == 0 {
            let (_, checksums) = content.read().await?;
            let mark = match condition {
                None => S3Operation::MarkFolder { key: file.key },
                Some(_) => S3Operation::CreateUpload { file, condition, size: 0, checksums: None },
            };
            self.call::<()>(mark).await?;
            return Ok(Stored { checksums, copies: None });
        }
        let create = S3Operation::CreateUpload { file, condition, size: content.size, checksums: None };
        Ok(self.store(create, content).await?.1)
    }

    /// Nothing becomes visible unless the checksums are right, because at least the last chunk is held back.
    pub(super) async fn store(&self, create: S3Operation, content: Content) -> S3Result<(MaterialId, Stored)> {
        let size = content.size;
        if size <= SMALL_UPLOAD_MAX {
            return self.store_small(create, content).await;
        }
        let is_object = matches!(create, S3Operation::CreateUpload { .. });
        let target: S3Upload = self.call(create).await?;
        let (sender, mut receiver) = mpsc::channel(QUEUE_LEN);
        let chunks = stream::poll_fn(move |context| receiver.poll_recv(context)).map(Ok::<_, io::Error>);
        let forward = async {
            let sender = sender;
            let (last, checksums) = content.forward(sender.clone()).await?;
            if is_object {
                let record =
                    S3Operation::RecordChecksums { material: target.material.clone(), checksums: checksums.clone() };
                self.call::<()>(record).await?;
            }
            let _closed_by_the_node = sender.send(last).await;
            Ok::<_, s3s::S3Error>(checksums)
        };
        match tokio::join!(forward, self.send(&target, size, Body::from_stream(chunks))) {
            (Ok(checksums), Ok(copies)) => self.confirm(target.material, checksums, copies).await,
            // The node may have stored it, and only its response is lost.
            (Ok(_), Err(failure)) => Err(error(failure)),
            (Err(refused), stored) => {
                if let Err(error) = self.node.store.client_with(target.ticket).terminate_upload(&target.url).await {
                    tracing::debug!(%error, material = %target.material, "cannot abort an interrupted upload; it will expire");
                }
                let was_closed = *refused.code() == s3s::S3ErrorCode::ServiceUnavailable;
                match stored {
                    Err(by_node) if was_closed && by_node.code != Code::Unavailable => Err(error(by_node)),
                    _ => Err(refused),
                }
            }
        }
    }

    /// Reads and verifies the content first, which saves calls to the leader.
    async fn store_small(&self, mut create: S3Operation, content: Content) -> S3Result<(MaterialId, Stored)> {
        let size = content.size;
        let (body, verified) = content.read().await?;
        if let S3Operation::CreateUpload { checksums, .. } = &mut create {
            *checksums = Some(verified.clone());
        }
        let target = self.create_upload(create).await?;
        // An empty upload is complete as soon as it is created.
        let copies = if size == 0 { None } else { self.send(&target, size, body.into()).await.map_err(error)? };
        self.confirm(target.material, verified, copies).await
    }

    /// Needs no request if the leader has chosen this node. Returns the number of copies, if the file is known to be stored.
    async fn send(&self, target: &S3Upload, size: u64, body: Body) -> Result<Option<u32>, Problem> {
        let node = &self.node;
        let is_here = target.url.strip_prefix(&node.store.url).is_some_and(|path| path.starts_with('/'));
        if is_here && let Some(upload) = node.transfers.uploads.get(&target.material) {
            let params = AppendParams { offset: 0, size: None, checksum: DeclaredChecksum::Absent };
            return Ok(upload.append(&node.transfers, params, UploadBody::Frames(body)).await?.copies);
        }
        let body = reqwest::Body::wrap_stream(body.into_data_stream());
        Ok(node.store.client_with(target.ticket.clone()).upload_once(&target.url, size, body).await?)
    }

    /// Asks the coordinators, unless the receiving node has told the `copies`.
    async fn confirm(
        &self,
        material: MaterialId,
        checksums: S3Checksums,
        copies: Option<u32>,
    ) -> S3Result<(MaterialId, Stored)> {
        let copies = match copies {
            Some(copies) => copies,
            None => until_stored(&self.node.store, &material).await.map_err(error)?,
        };
        Ok((material, Stored { checksums, copies: Some(copies) }))
    }

    /// Opens the source of a copy, which the key pair must be allowed to read.
    pub(super) async fn copy_source(
        &self,
        source: CopySource,
        range: Option<RangeHeader>,
        conditions: Preconditions,
    ) -> S3Result<(S3Object, Content)> {
        let CopySource::Bucket { bucket, key, version_id: None } = source else {
            return Err(s3_error!(NotImplemented, "the source of a copy must be BUCKET/KEY"));
        };
        let mut session = self.clone();
        session.bucket = bucket.into();
        let object = session.find(key.into(), true, conditions).await.map_err(|error| match error.code() {
            s3s::S3ErrorCode::NotModified => s3_error!(PreconditionFailed, "the source has not been replaced"),
            _ => error,
        })?;
        // Unlike a download, a copy does not tell that its range was cut.
        if matches!(range, Some(RangeHeader::Int { last: Some(last), .. }) if last >= object.size) {
            return Err(s3_error!(InvalidRange, "the source has only {} bytes", object.size));
        }
        let (range, _) = select(&object, range, None)?;
        let body = s3s::Body::http_body_unsync(session.body(&object, range.clone()).await?);
        Ok((object, Content { body, size: range.end - range.start, verifier: Verifier::default(), is_copy: true }))
    }
}

pub(super) fn new_file(key: String, media_type: Option<String>, metadata: Option<Metadata>) -> S3File {
    // Clients send these when they do not know the type. The key's extension then decides.
    let media_type =
        media_type.filter(|sent| !["", "binary/octet-stream", media_type::UNKNOWN].contains(&sent.as_str()));
    S3File { key, media_type, metadata: metadata.into_iter().flatten().collect() }
}

pub(super) fn condition(
    if_match: Option<ETagCondition>,
    if_none_match: Option<ETagCondition>,
) -> S3Result<Option<S3Condition>> {
    match (if_match, if_none_match) {
        (None, None) => Ok(None),
        (Some(expected), None) => Ok(Some(S3Condition::Present(expected.into_etag().map(|etag| etag.into_value())))),
        (None, Some(ETagCondition::Any)) => Ok(Some(S3Condition::Absent)),
        _ => Err(s3_error!(NotImplemented, "a write takes either If-Match, or If-None-Match: *")),
    }
}
