//! Reads leaves and data from a clone's source, which is another node or an archive.

use crate::{
    archive::ArchiveError,
    storage::{
        blobs::{self, hash_tree::Leaf},
        incoming::TransferSpec,
    },
    transfers::Transfers,
};
use bytes::Bytes;
use futures_util::{
    StreamExt as _, TryStreamExt as _,
    stream::{self, BoxStream},
};
use microtome_client::{ByteStream, ClientError};
use microtome_proto::{
    Code, MaterialId,
    internal::{ARCHIVE_SOURCE_PREFIX, timer::Timer},
    token::Transfer,
};
use std::ops::Range;

/// Timeout for the start of a node's response. It outlasts the time for which a node waits for an upload's bytes.
const RESPONSE_TIMEOUT: Timer = Timer::from_secs(10).in_tests_of("absent_servers", 6);

/// Unverified bytes.
pub(super) type SourceStream = BoxStream<'static, Result<Bytes, SourceError>>;

#[derive(Debug, thiserror::Error)]
pub(super) enum SourceError {
    #[error(transparent)]
    Node(#[from] ClientError),
    #[error(transparent)]
    Archive(#[from] ArchiveError),
    #[error("the response has the wrong range")]
    WrongRange,
    #[error("the response lacks the file's hash")]
    NoHash,
}

pub(super) async fn leaves(transfers: &Transfers, source: &str, id: &MaterialId) -> Result<SourceStream, SourceError> {
    Ok(match source.strip_prefix(ARCHIVE_SOURCE_PREFIX) {
        Some(name) => transfers.archives.leaves(name, id).await?.err_into().boxed(),
        None => chunks(
            transfers
                .store
                .client_for(Transfer::Fetch, id)
                .await?
                .with_deadline(RESPONSE_TIMEOUT.get())
                .leaves(source, id)
                .await?,
        ),
    })
}

pub(super) async fn data(
    transfers: &Transfers,
    source: &str,
    spec: &TransferSpec,
    range: Range<u64>,
) -> Result<SourceStream, SourceError> {
    let id = &spec.replica.material;
    if let Some(name) = source.strip_prefix(ARCHIVE_SOURCE_PREFIX) {
        return Ok(stream::iter([Ok(transfers.archives.data(name, id, range).await?)]).boxed());
    }
    if spec.is_second_copy() {
        return Ok(chunks(arriving(transfers, source, id, range).await?));
    }
    let response = transfers
        .store
        .client_for(Transfer::Fetch, id)
        .await?
        .with_deadline(RESPONSE_TIMEOUT.get())
        .data(source, id, range.clone())
        .await?;
    if response.offset() == Some(range.start) { Ok(chunks(response)) } else { Err(SourceError::WrongRange) }
}

/// Waits for as long as the upload goes on.
pub(super) async fn arriving(
    transfers: &Transfers,
    source: &str,
    id: &MaterialId,
    range: Range<u64>,
) -> Result<ByteStream, SourceError> {
    let client = transfers.store.client_for(Transfer::Fetch, id).await?.with_deadline(RESPONSE_TIMEOUT.get());
    loop {
        match client.arriving(source, id, range.clone()).await {
            Err(error) if error.code() == Some(Code::Locked) => {}
            answer => return Ok(answer?),
        }
    }
}

/// Returns the hash that an answer for an upload has once its node's copy is complete.
pub(super) fn hash_of(answer: &ByteStream) -> Option<Leaf> {
    blobs::parse_hash(answer.etag()?.trim_matches('"'))
}

/// Waits until the node of an upload has its own copy, which its check has then accepted. Returns the hash.
pub(super) async fn final_hash(transfers: &Transfers, source: &str, id: &MaterialId) -> Result<Leaf, SourceError> {
    hash_of(&arriving(transfers, source, id, 0..0).await?).ok_or(SourceError::NoHash)
}

pub(super) fn chunks(response: ByteStream) -> SourceStream {
    stream::try_unfold(response, |mut response| async { Ok(response.chunk().await?.map(|chunk| (chunk, response))) })
        .boxed()
}
