//! Background repair of damaged replicas with data from other nodes.
//!
//! Reads repair damage as they find it. This task retries the repairs that failed. Meanwhile every heartbeat lists the
//! replica as damaged, and the replica still serves its intact groups. If the disk no longer accepts writes to it, the
//! replica is quarantined and the cluster creates a new one elsewhere.

use crate::{
    Node,
    blobs::{Blob, Piece, Supply, Walk},
    tasks::blocking,
};
use microtome_client::{ByteStream, ClientError};
use microtome_proto::MaterialId;
use rustix::io::Errno;
use std::{
    io,
    sync::{Arc, Weak},
    time::Duration,
};
use tokio::runtime::Handle;
use tokio_util::sync::CancellationToken;

/// Delay before retrying failed repairs. Doubles up to `RETRY_DELAY_MAX`.
const PAUSE_FIRST: Duration = Duration::from_secs(1);
const PAUSE_LONGEST: Duration = Duration::from_secs(60);
/// Number of failed groups after which a round moves on to the next replica.
const FAILURES_MAX: usize = 8;
/// Groups per read (1 MiB).
const GROUPS_AT_ONCE: u64 = 64;
/// Timeouts for the start of a response and for all of it. They are short because a reader may be waiting.
const ANSWER_WITHIN: Duration = Duration::from_secs(2);
const FETCH_WITHIN: Duration = Duration::from_secs(10);

/// Fetches repair data from replicas on other nodes.
pub(crate) struct Others {
    node: Weak<Node>,
    runtime: Handle,
}

impl Others {
    pub(crate) fn of(node: &Arc<Node>, runtime: Handle) -> Self {
        Self { node: Arc::downgrade(node), runtime }
    }
}

impl Supply for Others {
    fn fetch(
        &self,
        material: &MaterialId,
        piece: Piece,
        is_right: &(dyn Fn(&[u8]) -> bool + Sync),
    ) -> Result<Vec<u8>, String> {
        let node = self.node.upgrade().ok_or_else(|| "the node is stopping".to_owned())?;
        self.runtime.block_on(fetch(&node, material, &piece, is_right))
    }
}

async fn fetch(
    node: &Node,
    material: &MaterialId,
    piece: &Piece,
    is_right: &(dyn Fn(&[u8]) -> bool + Sync),
) -> Result<Vec<u8>, String> {
    let located = node.locator.locate(material).await;
    let located =
        located.as_ref().as_ref().map_err(|problem| format!("other replicas cannot be located: {problem}"))?;
    let mut last = "no other reachable node has a replica".to_owned();
    for holder in located.holders.iter().filter(|url| **url != node.url) {
        last = match tokio::time::timeout(FETCH_WITHIN, ask(node, holder, material, piece)).await {
            Ok(Ok(bytes)) if is_right(&bytes) => return Ok(bytes),
            Ok(Ok(_)) => format!("the replica on {holder} is damaged too"),
            Ok(Err(error)) => format!("fetching from {holder} failed: {error}"),
            Err(_) => format!("fetching from {holder} timed out after {} s", FETCH_WITHIN.as_secs()),
        };
    }
    Err(last)
}

async fn ask(node: &Node, holder: &str, material: &MaterialId, piece: &Piece) -> Result<Vec<u8>, ClientError> {
    let cluster = node.cluster.with_deadline(ANSWER_WITHIN).with_refused_max(Duration::ZERO);
    let (stream, len) = match piece {
        Piece::Bytes(range) => (cluster.data(holder, material, range.clone()).await?, range.end - range.start),
        Piece::Leaves(len) => (cluster.leaves(holder, material).await?, *len),
    };
    gathered(stream, len).await
}

/// Collects the first `len` bytes of the stream and ignores the rest.
async fn gathered(mut stream: ByteStream, len: u64) -> Result<Vec<u8>, ClientError> {
    let mut bytes = Vec::new();
    while (bytes.len() as u64) < len {
        let Some(piece) = stream.chunk().await? else { break };
        bytes.extend_from_slice(&piece);
    }
    bytes.truncate(len as usize);
    Ok(bytes)
}

/// Repairs known damage until the node stops.
pub(crate) async fn run(node: Arc<Node>) {
    let mut pause = PAUSE_FIRST;
    for round in 0.. {
        let damaged = node.blobs.damaged();
        let is_any = !damaged.is_empty();
        for blob in damaged {
            mend(&node, blob, round).await;
        }
        tokio::select! {
            () = node.stop.cancelled() => return,
            () = node.blobs.damage().noticed() => pause = PAUSE_FIRST,
            () = tokio::time::sleep(pause), if is_any => pause = (pause * 2).min(PAUSE_LONGEST),
        }
    }
}

async fn mend(node: &Arc<Node>, blob: Arc<Blob>, round: usize) {
    let (mending, stop) = (Arc::clone(&blob), node.stop.clone());
    let mended = blocking(move || {
        mending.note_again();
        mend_noted(&mending, round)?;
        if mending.knows_a_part() { survey(&mending, &stop) } else { Ok(()) }
    });
    match mended.await {
        Ok(()) => tracing::info!(material = %blob.manifest().material, "repaired damaged replica"),
        Err(error) => unmended(node, blob, &error).await,
    }
}

/// Repairs the recorded groups, starting at a different one each round. Stops after `FAILURES_MAX` failures, so that
/// unreachable sources do not delay the repair of other replicas.
fn mend_noted(blob: &Blob, round: usize) -> io::Result<()> {
    let mut groups = blob.damaged_groups();
    let first = round * FAILURES_MAX % groups.len().max(1);
    groups.rotate_left(first);
    let (mut result, mut failures) = (Ok(()), 0);
    for group in groups {
        if let Err(error) = blob.mend(group..group + 1, false) {
            (result, failures) = (Err(error), failures + 1);
        }
        if failures == FAILURES_MAX {
            break;
        }
    }
    result
}

/// Scans and repairs a whole replica. Needed when the list of damaged groups is incomplete.
fn survey(blob: &Arc<Blob>, stop: &CancellationToken) -> io::Result<()> {
    blob.survey_begins();
    let mut walk = Walk::open(Arc::clone(blob))?;
    let count = blob.group_count();
    for start in (0..count).step_by(GROUPS_AT_ONCE as usize) {
        if stop.is_cancelled() {
            return Err(io::ErrorKind::Interrupted.into());
        }
        for group in walk.wrong(start..(start + GROUPS_AT_ONCE).min(count))? {
            blob.mend(group..group + 1, true)?;
        }
    }
    blob.survey_ends();
    Ok(())
}

/// Handles a failed repair. Normally the replica stays and is retried later. If the disk error is permanent and another
/// node has an intact replica, this one is quarantined and recreated elsewhere. A replica that may be the last one is
/// never quarantined.
pub(crate) async fn unmended(node: &Arc<Node>, blob: Arc<Blob>, error: &io::Error) {
    let (material, generation) = (blob.manifest().material.clone(), blob.manifest().generation);
    if !node.blobs.holds(&blob) {
        // Deleted in the meantime.
        return;
    }
    if !is_final(error) || !is_elsewhere(node, &material).await {
        tracing::warn!(%material, %error, "cannot repair replica; will retry");
        return;
    }
    let reason = format!("permanent disk error on the node: {error}");
    let (owner, why, failing) = (Arc::clone(node), reason.clone(), node.failing(&material));
    match blocking(move || owner.blobs.give_up(&blob, &why)).await {
        Ok(true) => {
            tracing::error!(%material, %error, "cannot repair replica on this disk; quarantined it so that it is recreated elsewhere");
            failing.failed(generation, reason);
        }
        Ok(false) => {}
        Err(error) => tracing::error!(%material, %error, "cannot quarantine unrepairable replica"),
    }
}

/// Whether the error comes from the disk itself. Others, such as running out of file descriptors, may be transient.
fn is_final(error: &io::Error) -> bool {
    matches!(error.kind(), io::ErrorKind::NotFound | io::ErrorKind::ReadOnlyFilesystem)
        || error.raw_os_error() == Some(Errno::IO.raw_os_error())
}

/// Whether another node has an intact replica and the cluster state no longer counts this one. While this one counts,
/// the others may be deleted as surplus. If no replica is intact, the damaged ones are listed, including this one.
async fn is_elsewhere(node: &Node, material: &MaterialId) -> bool {
    let located = node.locator.locate(material).await;
    located.as_ref().as_ref().is_ok_and(|located| !located.holders.is_empty() && !located.holders.contains(&node.url))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn transient_errors_do_not_quarantine_a_replica() {
        for errno in [Errno::IO, Errno::ROFS, Errno::NOENT] {
            assert!(is_final(&errno.into()), "{errno}");
        }
        for errno in [Errno::MFILE, Errno::NFILE, Errno::NOMEM, Errno::NOSPC, Errno::INTR, Errno::ACCESS] {
            assert!(!is_final(&errno.into()), "{errno}");
        }
        assert!(!is_final(&io::Error::other("a panic")));
    }
}
