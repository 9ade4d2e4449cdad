//! Fetches and verifies the leaves of the hash tree, for a clone whose hash is known.

use super::{
    CloneError, CloneTask,
    source_stream::{self, SourceError},
};
use crate::{
    spawn_helpers::blocking,
    storage::{
        blobs::{
            LEAVES, Proof, SPINE,
            hash_tree::{self, LEAF_LEN, Leaf, SpineBuilder},
        },
        disk,
        incoming::{IncomingReplica, UNVERIFIED_LEAVES},
    },
    transfers::Transfers,
};
use futures_util::TryStreamExt as _;
use std::{fs::File, io, os::unix::fs::FileExt as _, sync::Arc};

/// Size of the write buffer.
const BUFFER_BYTES: usize = 1 << 20;

#[derive(Debug)]
enum FetchLeavesError {
    Network(String),
    InvalidData,
    Disk(io::Error),
}

/// Returns the verified leaves from disk, or from the first source that sends valid ones.
pub(super) async fn proof(
    transfers: &Arc<Transfers>,
    cloning: &Arc<CloneTask>,
    root: Leaf,
) -> Result<Proof, CloneError> {
    if let Some(proof) = stored(cloning, root).await? {
        return Ok(proof);
    }
    let mut last_error = "no source is known".to_owned();
    while let Some(source) = cloning.sources.take() {
        match fetch(transfers, cloning, &source, root).await {
            Ok(()) => {
                cloning.sources.succeeded(&source);
                return stored(cloning, root)
                    .await?
                    .ok_or_else(|| io::Error::other("the leaves file is missing").into());
            }
            Err(FetchLeavesError::Network(error)) => {
                cloning.sources.failed(&source);
                last_error = format!("{source}: {error}");
            }
            Err(FetchLeavesError::InvalidData) => {
                cloning.sources.sent_invalid_data(&source);
                last_error = format!("{source}: the hash tree does not match the material's hash");
                tracing::warn!(material = %cloning.spec().replica.material, %source, "a source sent a wrong hash tree");
            }
            Err(FetchLeavesError::Disk(error)) => return Err(error.into()),
        }
    }
    Err(CloneError::Sources(last_error))
}

/// Opens the stored leaves. The file gets its final name only after verification. Returns `None` if it is missing or
/// has been damaged since.
async fn stored(cloning: &Arc<CloneTask>, root: Leaf) -> io::Result<Option<Proof>> {
    let cloning = Arc::clone(cloning);
    blocking(move || match Proof::open(cloning.incoming.folder(), cloning.spec().size, &root) {
        Ok(proof) => Ok(Some(proof)),
        Err(error) if matches!(error.kind(), io::ErrorKind::NotFound | io::ErrorKind::InvalidData) => Ok(None),
        Err(error) => Err(error),
    })
    .await
}

async fn fetch(
    transfers: &Transfers,
    cloning: &Arc<CloneTask>,
    source: &str,
    root: Leaf,
) -> Result<(), FetchLeavesError> {
    let (id, size) = (&cloning.spec().replica.material, cloning.spec().size);
    let expected = hash_tree::group_count(size) * LEAF_LEN;
    let network = |error: SourceError| FetchLeavesError::Network(error.to_string());
    let mut stream = source_stream::leaves(transfers, source, id).await.map_err(network)?;
    let file = Arc::new(cloning.incoming.open_file(UNVERIFIED_LEAVES).map_err(FetchLeavesError::Disk)?);
    let mut spine = SpineBuilder::new(size);
    let mut buffer: Vec<u8> = Vec::new();
    let mut written = 0;
    loop {
        let piece = stream.try_next().await.map_err(network)?;
        buffer.extend_from_slice(piece.as_deref().unwrap_or_default());
        if written + buffer.len() as u64 > expected {
            return Err(FetchLeavesError::InvalidData);
        }
        if piece.is_some() && buffer.len() < BUFFER_BYTES {
            continue;
        }
        let rest = buffer.split_off(buffer.len() / LEAF_LEN as usize * LEAF_LEN as usize);
        let (bytes, to) = (std::mem::replace(&mut buffer, rest), Arc::clone(&file));
        let leaves = hash_tree::from_bytes(&bytes);
        let offset = written;
        written += bytes.len() as u64;
        spine = blocking(move || {
            to.write_all_at(&bytes, offset)?;
            leaves.into_iter().for_each(|leaf| spine.push(leaf));
            Ok(spine)
        })
        .await
        .map_err(FetchLeavesError::Disk)?;
        if piece.is_none() {
            break;
        }
    }
    if written != expected {
        return Err(FetchLeavesError::Network(format!("received {written} bytes of leaves instead of {expected}")));
    }
    let spine = spine.finish().filter(|spine| hash_tree::root(spine) == root).ok_or(FetchLeavesError::InvalidData)?;
    let cloning = Arc::clone(cloning);
    blocking(move || {
        file.set_len(expected)?;
        if spine.len() > 1 {
            disk::write(&cloning.incoming.folder().join(SPINE), &hash_tree::to_bytes(&spine))?;
        }
        mark_verified(&cloning.incoming, &file)
    })
    .await
    .map_err(FetchLeavesError::Disk)
}

/// Durably gives the file of the gathered leaves its final name. Blocks.
pub(super) fn mark_verified(incoming: &IncomingReplica, gathered: &File) -> io::Result<()> {
    gathered.sync_all()?;
    disk::rename(&incoming.folder().join(UNVERIFIED_LEAVES), &incoming.folder().join(LEAVES))
}
