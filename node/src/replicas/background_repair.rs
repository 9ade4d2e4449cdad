//! Background repair of damaged replicas with data from other nodes.
//!
//! Reads repair the damage that they find. This task then scans the rest of that replica, and retries the repairs that
//! failed. Meanwhile every heartbeat lists the replica as damaged, and the replica still serves its intact groups. If the
//! disk no longer accepts writes to it, the replica is quarantined and the cluster creates a new one elsewhere.

use super::store::ReplicaStore;
use crate::{
    spawn_helpers::blocking,
    storage::blobs::{Blob, RepairPiece, RepairSource},
};
use microtome_client::{ByteStream, ClientError};
use microtome_outgoing_http::retry_delay;
use microtome_proto::{MaterialId, token::Transfer};
use rustix::io::Errno;
use std::{
    io,
    sync::{Arc, Weak},
    time::Duration,
};
use tokio::runtime::Handle;

/// Delay before retrying failed repairs. Doubles up to `RETRY_DELAY_MAX`.
const RETRY_DELAY_MIN: Duration = Duration::from_secs(1);
const RETRY_DELAY_MAX: Duration = Duration::from_secs(60);
/// Number of failed groups after which a round moves on to the next replica.
const FAILURES_MAX: usize = 8;

/// Timeouts for the start of a response and for all of it. They are short because a reader may be waiting.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(2);
const FETCH_TIMEOUT: Duration = Duration::from_secs(10);

/// Fetches repair data from replicas on other disks and nodes.
pub(crate) struct RemoteReplicas {
    store: Weak<ReplicaStore>,
    runtime: Handle,
}

impl RemoteReplicas {
    pub(crate) fn new(store: &Arc<ReplicaStore>, runtime: Handle) -> Self {
        Self { store: Arc::downgrade(store), runtime }
    }
}

impl RepairSource for RemoteReplicas {
    fn fetch(
        &self,
        material: &MaterialId,
        piece: RepairPiece,
        is_valid: &(dyn Fn(&[u8]) -> bool + Sync),
    ) -> Result<Vec<u8>, String> {
        let store = self.store.upgrade().ok_or_else(|| "the node is stopping".to_owned())?;
        for (_, copy) in store.blobs.copies(material) {
            if let Ok(bytes) = copy.read_unverified(&piece)
                && is_valid(&bytes)
            {
                return Ok(bytes);
            }
        }
        self.runtime.block_on(fetch(&store, material, &piece, is_valid))
    }
}

async fn fetch(
    store: &ReplicaStore,
    material: &MaterialId,
    piece: &RepairPiece,
    is_valid: &(dyn Fn(&[u8]) -> bool + Sync),
) -> Result<Vec<u8>, String> {
    let located = store.locator.locate(material).await;
    let located =
        located.as_ref().as_ref().map_err(|problem| format!("other replicas cannot be located: {problem}"))?;
    let mut last_error = "no other reachable node has a replica".to_owned();
    for holder in located.holders.iter().chain(&located.damaged_holders).filter(|url| **url != store.url) {
        last_error = match tokio::time::timeout(FETCH_TIMEOUT, fetch_from(store, holder, material, piece)).await {
            Ok(Ok(bytes)) if is_valid(&bytes) => return Ok(bytes),
            Ok(Ok(_)) => format!("the replica on {holder} is damaged too"),
            Ok(Err(error)) => format!("fetching from {holder} failed: {error}"),
            Err(_) => format!("fetching from {holder} timed out after {} s", FETCH_TIMEOUT.as_secs()),
        };
    }
    Err(last_error)
}

async fn fetch_from(
    store: &ReplicaStore,
    holder: &str,
    material: &MaterialId,
    piece: &RepairPiece,
) -> Result<Vec<u8>, ClientError> {
    let client = store
        .client_for(Transfer::Fetch, material)
        .await?
        .with_deadline(RESPONSE_TIMEOUT)
        .with_refused_max(Duration::ZERO);
    let (stream, len) = match piece {
        RepairPiece::Bytes(range) => (client.data(holder, material, range.clone()).await?, range.end - range.start),
        RepairPiece::Leaves(len) => (client.leaves(holder, material).await?, *len),
    };
    collect_bytes(stream, len).await
}

/// Collects the first `len` bytes of the stream and ignores the rest.
pub(super) async fn collect_bytes(mut stream: ByteStream, len: u64) -> Result<Vec<u8>, ClientError> {
    let mut bytes = Vec::new();
    while (bytes.len() as u64) < len {
        let Some(piece) = stream.chunk().await? else { break };
        bytes.extend_from_slice(&piece);
    }
    bytes.truncate(len as usize);
    Ok(bytes)
}

/// Repairs known damage until the node stops.
pub(crate) async fn run(store: Arc<ReplicaStore>) {
    let mut retries = 0;
    for round in 0.. {
        let damaged = store.blobs.damaged();
        let has_damage = !damaged.is_empty();
        for blob in damaged {
            if let Some((disk, _)) = store.blobs.find(&blob.manifest().replica.material)
                && !disk.layout.latency.hangs()
            {
                disk.layout.while_attached(repair(&store, blob, round)).await;
            }
        }
        let delay = retry_delay(RETRY_DELAY_MIN, RETRY_DELAY_MAX, retries);
        tokio::select! {
            () = store.stop.cancelled() => return,
            () = store.blobs.repair_context().damage_recorded() => retries = 0,
            () = tokio::time::sleep(delay), if has_damage => retries += 1,
        }
    }
}

async fn repair(store: &Arc<ReplicaStore>, blob: Arc<Blob>, round: usize) {
    let (target, stop) = (Arc::clone(&blob), store.stop.clone());
    let repaired = blocking(move || {
        target.flush_damage_list();
        let repaired = repair_recorded(&target, round);
        if target.needs_full_scan() && target.can_record_more() {
            return target.verify(&stop);
        }
        repaired
    });
    match repaired.await {
        Ok(()) => tracing::info!(material = %blob.manifest().replica.material, "repaired damaged replica"),
        Err(error) => handle_failed_repair(store, blob, &error).await,
    }
}

/// Repairs the recorded groups, starting at a different one each round. Stops after `FAILURES_MAX` failures, so that
/// unreachable sources do not delay the repair of other replicas.
fn repair_recorded(blob: &Blob, round: usize) -> io::Result<()> {
    let mut groups = blob.damaged_groups();
    let first = round * FAILURES_MAX % groups.len().max(1);
    groups.rotate_left(first);
    let (mut result, mut failures) = (Ok(()), 0);
    for group in groups {
        if let Err(error) = blob.repair(group..group + 1, false) {
            (result, failures) = (Err(error), failures + 1);
        }
        if failures == FAILURES_MAX {
            break;
        }
    }
    result
}

/// Handles a failed repair. Normally the replica stays and is retried later. If the disk error is permanent and another
/// node has an intact replica, this one is quarantined and recreated elsewhere. A replica that may be the last one is
/// never quarantined.
pub(crate) async fn handle_failed_repair(store: &Arc<ReplicaStore>, blob: Arc<Blob>, error: &io::Error) {
    let (material, generation) = (blob.manifest().replica.material.clone(), blob.manifest().replica.generation);
    if !store.blobs.holds(&blob) {
        // Deleted in the meantime.
        return;
    }
    if !is_permanent(error) || !has_intact_replica_elsewhere(store, &material).await {
        tracing::warn!(%material, %error, "cannot repair replica; will retry");
        return;
    }
    let reason = format!("permanent disk error on the node: {error}");
    let (owner, why, failing) = (Arc::clone(store), reason.clone(), store.failure_guard(&material));
    match blocking(move || owner.blobs.quarantine(&blob, &why)).await {
        Ok(true) => {
            tracing::error!(%material, %error, "cannot repair replica on this disk; quarantined it so that it is recreated elsewhere");
            failing.report_failed(generation, reason);
        }
        Ok(false) => {}
        Err(error) => tracing::error!(%material, %error, "cannot quarantine unrepairable replica"),
    }
}

/// Whether the error comes from the disk itself. Others, such as running out of file descriptors, may be transient.
fn is_permanent(error: &io::Error) -> bool {
    matches!(error.kind(), io::ErrorKind::NotFound | io::ErrorKind::ReadOnlyFilesystem)
        || error.raw_os_error() == Some(Errno::IO.raw_os_error())
}

/// Whether another node has an intact replica and the cluster state no longer counts this one. While this one counts,
/// the others may be deleted as surplus. If no replica is intact, the damaged ones are listed, including this one.
async fn has_intact_replica_elsewhere(store: &ReplicaStore, material: &MaterialId) -> bool {
    let located = store.locator.locate(material).await;
    located.as_ref().as_ref().is_ok_and(|located| !located.holders.is_empty() && !located.holders.contains(&store.url))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn transient_errors_do_not_quarantine_a_replica() {
        for errno in [Errno::IO, Errno::ROFS, Errno::NOENT] {
            assert!(is_permanent(&errno.into()), "{errno}");
        }
        for errno in [Errno::MFILE, Errno::NFILE, Errno::NOMEM, Errno::NOSPC, Errno::INTR, Errno::ACCESS] {
            assert!(!is_permanent(&errno.into()), "{errno}");
        }
        assert!(!is_permanent(&io::Error::other("a panic")));
    }
}
