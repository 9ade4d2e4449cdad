//! Adds, checks and drains the disks of a running node.

use crate::{
    error::NodeError,
    node::Node,
    replicas::store::ReplicaStore,
    spawn_helpers::blocking,
    storage::{data_folders, disk, disk_set::Disk},
    transfers::delete::abort_on_detached_disks,
};
use futures_util::future::join_all;
use std::{
    io,
    path::PathBuf,
    sync::{Arc, atomic::Ordering},
    time::Duration,
};
use tokio::{
    runtime::Handle,
    sync::watch,
    time::{sleep, timeout},
};

const CHECK_INTERVAL: Duration = Duration::from_secs(2);
/// The kernel takes 30 s to give up one command.
const HANG_MAX: Duration = Duration::from_secs(120);
/// After a round in which a replica could not be moved.
const DRAIN_RETRY_DELAY: Duration = Duration::from_secs(10);

/// Returns when the node has to start again with another home.
pub(crate) async fn run(node: &Arc<Node>, mut reloads: Option<watch::Receiver<Vec<PathBuf>>>) -> NodeError {
    let store = &node.store;
    store.tasks.spawn(drain(Arc::clone(store)));
    loop {
        tokio::select! {
        () = sleep(CHECK_INTERVAL) => {}
        Some(listed) = next_list(&mut reloads) => {
        let owner = Arc::clone(store);
        if let Err(error) = blocking(move || owner.folders.reload(&listed, &owner.identity, &owner.blobs)).await {
        tracing::error!(%error, "cannot record the new list of data folders");
        }
        store.inventory_outdated.store(true, Ordering::Relaxed);
        }
        }
        if let disks @ [_, _, ..] = &store.blobs.disks()[..] {
            give_up_failed(node, disks).await;
            if store.layout.is_detached() || release_drained(node).await {
                return NodeError::HomeGone(store.layout.root().to_owned());
            }
        }
    }
}

async fn next_list(reloads: &mut Option<watch::Receiver<Vec<PathBuf>>>) -> Option<Vec<PathBuf>> {
    let reloads = reloads.as_mut()?;
    reloads.changed().await.ok()?;
    Some(reloads.borrow_and_update().clone())
}

async fn give_up_failed(node: &Arc<Node>, disks: &[Arc<Disk>]) {
    let failures = join_all(disks.iter().map(|disk| failure(Arc::clone(&node.store), Arc::clone(disk)))).await;
    // With no disk to go on with, the node serves what it still can, and its health report names the fault.
    if !disks.iter().zip(&failures).any(|(disk, failure)| failure.is_none() && !disk.is_draining()) {
        return;
    }
    for (disk, cause) in disks.iter().cloned().zip(failures) {
        let (Some(cause), store) = (cause, Arc::clone(&node.store)) else { continue };
        let detach = tokio::task::spawn_blocking(move || store.folders.give_up(&disk, cause, &store.blobs));
        // Closing its files may hang.
        let _ = timeout(CHECK_INTERVAL, detach).await;
        node.store.inventory_outdated.store(true, Ordering::Relaxed);
        node.store.tasks.spawn(abort_on_detached_disks(Arc::clone(&node.transfers)));
    }
}

async fn failure(store: Arc<ReplicaStore>, disk: Arc<Disk>) -> Option<String> {
    let check = blocking(move || match disk.check.failure() {
        None if !store.is_home(&disk) => {
            data_folders::mirror_home(&store.layout, &store.identity, &disk.layout).map(|()| None)
        }
        failure => Ok(failure),
    });
    let hangs = |_| Some(format!("has not finished a write in {} s", HANG_MAX.as_secs()));
    timeout(HANG_MAX, check).await.map_or_else(hangs, Result::unwrap_or_default)
}

/// Returns whether the home is drained and idle.
async fn release_drained(node: &Node) -> bool {
    let disks = node.store.blobs.disks();
    let has_successor = disks.iter().any(|disk| !disk.is_draining());
    // A transfer keeps its reservation until it is a replica.
    let is_drained =
        |disk: &Arc<Disk>| disk.is_draining() && disk.space.reservations() == 0 && disk.blobs.totals().0 == 0;
    let mut is_home_drained = false;
    for disk in disks.into_iter().filter(|disk| has_successor && is_drained(disk)) {
        let store = Arc::clone(&node.store);
        if store.is_home(&disk) {
            is_home_drained = true;
        } else if let Err(error) = blocking(move || data_folders::release(&disk, &store.identity, &store.blobs)).await {
            tracing::warn!(%error, "cannot release a drained data folder");
        }
    }
    is_home_drained && node.runs.statuses().is_empty()
}

async fn drain(store: Arc<ReplicaStore>) {
    let mut pause = CHECK_INTERVAL;
    while store.stop.run_until_cancelled(sleep(pause)).await.is_some() {
        let (owner, runtime) = (Arc::clone(&store), Handle::current());
        let obstacle = blocking(move || move_replicas(&owner, &runtime)).await.err();
        pause = if obstacle.is_some() { DRAIN_RETRY_DELAY } else { CHECK_INTERVAL };
        *store.folders.drain_obstacle.lock() = obstacle.map(|error| error.to_string());
    }
}

/// Moves all that can be moved, and returns the first error. Blocks.
fn move_replicas(store: &ReplicaStore, runtime: &Handle) -> io::Result<()> {
    let mut result = Ok(());
    let pace = |bytes| {
        runtime
            .block_on(store.stop.run_until_cancelled(store.clone_limit.pass(bytes)))
            .ok_or(io::ErrorKind::Interrupted.into())
    };
    for from in store.blobs.disks().iter().filter(|disk| disk.is_draining()) {
        for blob in from.blobs.matching(|_| true) {
            if store.stop.is_cancelled() || !from.is_draining() || from.layout.is_detached() {
                break;
            }
            let moved = if blob.is_damaged() {
                Err(io::Error::other("it is damaged"))
            } else {
                store.blobs.move_off(from, &blob, pace)
            };
            result = result
                .and(moved.map_err(|error| io::Error::other(format!("{}: {error}", blob.manifest().replica.material))));
            disk::empty_trash(&from.layout);
        }
    }
    result
}
