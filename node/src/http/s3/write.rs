//! Stores the body of a request, or a copy of an object, on the node that the leader chooses.

use super::{
    checksums::Verifier,
    read::{Preconditions, select},
    session::{Session, error},
};
use crate::transfers::upload::{AppendParams, DeclaredChecksum, UploadBody};
use bytes::Bytes;
use futures_util::{StreamExt as _, stream};
use microtome_proto::{
    MaterialId,
    account::Confidential,
    internal::{S3Checksums, S3Condition, S3File, S3Object, S3Operation, S3Upload},
    limits::SMALL_UPLOAD_MAX,
    media_type,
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

impl Session {
    pub(super) async fn put(
        &self,
        file: S3File,
        condition: Option<S3Condition>,
        content: Content,
    ) -> S3Result<S3Checksums> {
        if file.key.ends_with('/') && content.size == 0 {
            let (_, checksums) = content.read().await?;
            let mark = match condition {
                None => S3Operation::MarkFolder { key: file.key },
                Some(_) => S3Operation::CreateUpload { file, condition, size: 0, checksums: None },
            };
            self.call::<()>(mark).await?;
            return Ok(checksums);
        }
        let create = S3Operation::CreateUpload { file, condition, size: content.size, checksums: None };
        Ok(self.store(create, content).await?.1)
    }

    /// Nothing becomes visible unless the checksums are right, because at least the last chunk is held back.
    pub(super) async fn store(&self, create: S3Operation, content: Content) -> S3Result<(MaterialId, S3Checksums)> {
        let (is_object, size) = (matches!(create, S3Operation::CreateUpload { .. }), content.size);
        if size <= SMALL_UPLOAD_MAX {
            return self.store_small(create, content).await;
        }
        let (sender, mut receiver) = mpsc::channel(QUEUE_LEN);
        let S3Upload { material, url, ticket } = self.call(create).await?;
        let client = self.node.store.client_with(ticket);
        let chunks = stream::poll_fn(move |context| receiver.poll_recv(context)).map(Ok::<_, io::Error>);
        let forward = async {
            let sender = sender;
            let (last, checksums) = content.forward(sender.clone()).await?;
            if is_object {
                let (material, checksums) = (material.clone(), checksums.clone());
                self.call::<()>(S3Operation::RecordChecksums { material, checksums }).await?;
            }
            let _closed_by_the_node = sender.send(last).await;
            Ok::<_, s3s::S3Error>(checksums)
        };
        let (forwarded, stored) =
            tokio::join!(forward, client.upload_once(&url, size, reqwest::Body::wrap_stream(chunks)));
        match (forwarded, stored) {
            (Ok(checksums), Ok(_)) => self.wait(&material).await.map(|_| (material, checksums)),
            // The node may have stored it, and only its response is lost.
            (Ok(_), Err(failure)) => Err(error(failure)),
            (Err(refused), stored) => {
                if let Err(error) = client.terminate_upload(&url).await {
                    tracing::debug!(%error, %material, "cannot abort an interrupted upload; it will expire");
                }
                let by_node = stored.err().filter(|failure| {
                    failure.code().is_some() && *refused.code() == s3s::S3ErrorCode::ServiceUnavailable
                });
                Err(by_node.map_or(refused, error))
            }
        }
    }

    /// Reads and verifies the content first, which saves calls to the leader.
    async fn store_small(&self, mut create: S3Operation, content: Content) -> S3Result<(MaterialId, S3Checksums)> {
        let (body, verified) = content.read().await?;
        if let S3Operation::CreateUpload { checksums, .. } = &mut create {
            *checksums = Some(verified.clone());
        }
        let S3Upload { material, url, ticket } = self.create_upload(create).await?;
        // An empty upload is complete as soon as it is created.
        if body.is_empty() || !self.upload(&material, &url, ticket, body).await? {
            self.wait(&material).await?;
        }
        Ok((material, verified))
    }

    /// Uploads without a request if the leader has chosen this node. Returns whether the replica is recorded.
    async fn upload(
        &self,
        material: &MaterialId,
        url: &str,
        ticket: Option<Confidential>,
        body: Vec<u8>,
    ) -> S3Result<bool> {
        let node = &self.node;
        match node
            .transfers
            .uploads
            .get(material)
            .filter(|_| url.strip_prefix(&node.store.url).is_some_and(|path| path.starts_with('/')))
        {
            Some(upload) => {
                let params = AppendParams { offset: 0, size: None, checksum: DeclaredChecksum::Absent };
                Ok(upload
                    .append(&node.transfers, params, UploadBody::Frames(body.into()))
                    .await
                    .map_err(error)?
                    .is_recorded)
            }
            None => {
                node.store.client_with(ticket).upload_once(url, body.len() as u64, body.into()).await.map_err(error)
            }
        }
    }

    /// Waits until readers get the material. Returns its ETag.
    pub(super) async fn wait(&self, material: &MaterialId) -> S3Result<String> {
        loop {
            if let Some(etag) = self.call(S3Operation::Wait { material: material.clone() }).await? {
                return Ok(etag);
            }
        }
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
