//! Of two copies, one is deleted only after the other has been read and verified. Damage that no scrub has found yet
//! would otherwise cost the only intact one.

use super::store::ReplicaStore;
use crate::{
    spawn_helpers::blocking,
    storage::{blobs::Blob, disk},
};
use microtome_client::ClientError;
use microtome_proto::{Code, MaterialId, Problem, token::Transfer};
use std::{
    sync::{Arc, atomic::Ordering},
    time::Duration,
};
use tokio::sync::Semaphore;

const SAMPLE_LEN: u64 = 4 << 10;
const SAMPLES_MAX: u64 = 4;
const DUPLICATES_RETRY_DELAY: Duration = Duration::from_secs(60);
/// A disk reads a few files in a row faster than many at once.
static READING: Semaphore = Semaphore::const_new(2);
/// A heartbeat's orders must not open a thousand connections.
static LOCATING: Semaphore = Semaphore::const_new(8);
static ASKING: Semaphore = Semaphore::const_new(4);

/// Reads one of this node's replicas, and repairs it if need be.
pub(crate) async fn verify(store: &ReplicaStore, blob: Arc<Blob>) -> Result<(), Problem> {
    let _turn = READING.acquire().await;
    let stop = store.stop.child_token();
    let _ends_with_the_request = stop.clone().drop_guard();
    blocking(move || blob.verify(&stop)).await.map_err(|error| disk::problem(&error))
}

/// Whether the material is deleted or archived, or another node has just verified its replica.
///
/// A node that finds damage reports it. This replica is then the last intact one, and the coordinators keep it.
pub(crate) async fn is_dispensable(store: &ReplicaStore, id: &MaterialId) -> Result<bool, ClientError> {
    let Some(holders) = holders_if_needed(store, id).await? else { return Ok(true) };
    let size = store.blobs.get(id).map_or(0, |blob| blob.len());
    let _turn = ASKING.acquire().await;
    for holder in holders.iter().filter(|url| **url != store.url) {
        if let Err(error) = verify_at(store, holder, id, size).await {
            tracing::warn!(material = %id, holder, %error, "cannot verify the replica that is to remain");
            continue;
        }
        // Reading can take minutes, in which the coordinators may have decided otherwise.
        let now = holders_if_needed(store, id).await?;
        return Ok(now.is_none_or(|now| now.contains(holder) && !now.contains(&store.url)));
    }
    Ok(false)
}

/// A node's word is not enough, so some of its bytes are compared with this node's.
async fn verify_at(store: &ReplicaStore, holder: &str, id: &MaterialId, size: u64) -> anyhow::Result<()> {
    let client = store.client_for(Transfer::Fetch, id).await?;
    client.verify_replica(holder, id, size).await?;
    for _ in 0..size.div_ceil(SAMPLE_LEN).min(SAMPLES_MAX) {
        let Some(blob) = store.blobs.get(id) else { break };
        let len = SAMPLE_LEN.min(size);
        let start = rand::random_range(0..=size - len);
        let theirs =
            super::background_repair::collect_bytes(client.data(holder, id, start..start + len).await?, len).await?;
        let own = blocking(move || {
            let mut own = vec![0; len as usize];
            blob.read_exact_at(&mut own, start).map(|()| own)
        });
        // This replica may be the damaged one.
        if let Ok(own) = own.await {
            anyhow::ensure!(own == theirs, "it has other bytes at offset {start}");
        }
    }
    Ok(())
}

/// Returns `None` if the material needs no replica at present.
async fn holders_if_needed(store: &ReplicaStore, id: &MaterialId) -> Result<Option<Vec<String>>, ClientError> {
    let _turn = LOCATING.acquire().await;
    match store.client.locate(id).await {
        Ok(located) if located.archived || located.joining => Ok(None),
        Ok(located) => Ok(Some(located.holders)),
        Err(error) if error.code() == Some(Code::NotFound) => Ok(None),
        Err(error) => Err(error),
    }
}

/// Removes the second copies that a new or returning disk brings. Runs until the node stops.
pub(crate) async fn remove_duplicates(store: Arc<ReplicaStore>) {
    let mut are_left = false;
    loop {
        tokio::select! {
            () = store.stop.cancelled() => return,
            () = store.blobs.may_have_duplicates.notified() => {}
            () = tokio::time::sleep(DUPLICATES_RETRY_DELAY), if are_left => {}
        }
        if store.blobs.disks().len() > 1 {
            let owner = Arc::clone(&store);
            are_left = blocking(move || Ok(remove_duplicates_once(&owner))).await.unwrap_or(true);
            store.empty_trash();
        }
    }
}

/// Returns whether any are left. Blocks.
fn remove_duplicates_once(store: &ReplicaStore) -> bool {
    let is_duplicated = |id: &MaterialId| store.blobs.copies(id).len() > 1;
    let duplicated: Vec<_> = store.blobs.ids().into_iter().filter(is_duplicated).collect();
    for id in duplicated.iter().take_while(|_| !store.stop.is_cancelled()) {
        if let Err(error) = store.blobs.remove_duplicates(id, &store.stop) {
            tracing::warn!(material = %id, %error, "keeping the replicas on several disks of the node");
        }
    }
    if !duplicated.is_empty() {
        // A copy of another generation may count now.
        store.inventory_outdated.store(true, Ordering::Relaxed);
    }
    duplicated.iter().any(is_duplicated)
}
