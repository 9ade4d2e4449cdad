//! Receives a small file in one request, and stores it through the journal of [`blobs`], with one shared sync. If anything
//! is amiss, the clone goes on in [`pull`](super::pull), which tries all sources.

use super::{
    CloneError, CloneTask,
    source_stream::{self, SourceError},
};
use crate::{
    spawn_helpers::blocking,
    storage::blobs::{self, Blob},
    transfers::Transfers,
};
use futures_util::TryStreamExt as _;
use std::sync::Arc;

pub(super) async fn receive(
    transfers: &Arc<Transfers>,
    cloning: &Arc<CloneTask>,
) -> Result<Option<Arc<Blob>>, CloneError> {
    let spec = cloning.spec();
    // Parts are soon deleted, which flushes the journal.
    if !cloning.incoming.is_provisional() || spec.size == 0 || spec.replica.is_partial() {
        return Ok(None);
    }
    let Some(source) = cloning.sources.take() else { return Ok(None) };
    let fetched = cloning.unless_cancelled(transfers, fetch(transfers, cloning, &source)).await?;
    let Ok((data, blake3)) = fetched else {
        cloning.sources.failed(&source);
        return Ok(None);
    };
    cloning.sources.succeeded(&source);
    let transfers = Arc::clone(transfers);
    let cloning = Arc::clone(cloning);
    let publish = move || {
        // The journal has the bytes a second time.
        let Ok(_room) = cloning.reservation.space().try_reserve(data.len() as u64) else { return Ok(None) };
        cloning.incoming.publish_small(&transfers.store.blobs.disk_of(&cloning.incoming)?.blobs, &data, Some(&blake3))
    };
    Ok(blocking(publish).await?)
}

/// Returns the file, and the hash that it must have.
async fn fetch(transfers: &Transfers, cloning: &CloneTask, source: &str) -> Result<(Vec<u8>, String), SourceError> {
    let spec = cloning.spec();
    let id = &spec.replica.material;
    cloning.pace(transfers, spec.size).await;
    let mut blake3 = spec.blake3.clone();
    let mut stream = if spec.is_second_copy() {
        let answer = source_stream::arriving(transfers, source, id, 0..spec.size).await?;
        blake3 = source_stream::hash_of(&answer).as_ref().map(blobs::format_hash);
        source_stream::chunks(answer)
    } else {
        source_stream::data(transfers, source, spec, 0..spec.size).await?
    };
    let mut data = Vec::with_capacity(spec.size as usize);
    while let Some(chunk) = stream.try_next().await? {
        if (data.len() + chunk.len()) as u64 > spec.size {
            return Err(SourceError::WrongRange);
        }
        data.extend_from_slice(&chunk);
    }
    match blake3 {
        Some(blake3) => Ok((data, blake3)),
        None => Ok((data, blobs::format_hash(&source_stream::final_hash(transfers, source, id).await?))),
    }
}
