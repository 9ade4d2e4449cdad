//! Adds, checks and drains the disks of a running node.

use super::disk_watch::{self, CHECK_INTERVAL};
use crate::{
    config::FolderOptions,
    error::NodeError,
    node::Node,
    replicas::store::ReplicaStore,
    spawn_helpers::blocking,
    storage::{disk, disk::latency::HANG, disk_set::Disk},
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
    sync::{Mutex, watch},
    time::{sleep, timeout},
};

/// Judging the disks touches none of them.
const JUDGE_INTERVAL: Duration = Duration::from_millis(500);
/// The kernel takes 30 s to give up one command.
pub const DISK_TIMEOUT: Duration = Duration::from_secs(120);
/// After a round in which a replica could not be moved.
const DRAIN_RETRY_DELAY: Duration = Duration::from_secs(10);

/// Reloads and releases take turns, because each replaces the recorded list of folders.
type Turns = Arc<Mutex<()>>;

/// Returns when the node has to start again with another home.
pub(crate) async fn run(node: &Arc<Node>, options: &FolderOptions) -> NodeError {
    let store = &node.store;
    store.tasks.spawn(drain(Arc::clone(store)));
    let turns = Turns::default();
    if let Some(reloads) = options.reloads.clone() {
        let following = follow_reloads(Arc::clone(store), reloads, Arc::clone(&turns));
        store.tasks.spawn(store.stop.clone().run_until_cancelled_owned(following));
    }
    let mut watched = Vec::new();
    loop {
        let disks = store.blobs.disks();
        for new in disks.iter().filter(|disk| !watched.iter().any(|known| Arc::ptr_eq(known, disk))) {
            store.tasks.spawn(disk_watch::run(Arc::clone(store), Arc::clone(new)));
        }
        watched = disks;
        give_up_failed(node, &watched, options.disk_timeout.unwrap_or(DISK_TIMEOUT)).await;
        if store.layout.is_detached() || release_drained(node, &turns).await {
            return NodeError::HomeGone(store.layout.root().to_owned());
        }
        sleep(JUDGE_INTERVAL).await;
    }
}

async fn follow_reloads(store: Arc<ReplicaStore>, mut reloads: watch::Receiver<Vec<PathBuf>>, turns: Turns) {
    while reloads.changed().await.is_ok() {
        // A disk that hangs during its turn must not keep another from being added.
        let turn = timeout(HANG.get(), Arc::clone(&turns).lock_owned()).await;
        let listed = reloads.borrow_and_update().clone();
        let owner = Arc::clone(&store);
        let Ok(known) = blocking(move || Ok(owner.folders.reload(&listed, &owner.identity, &owner.blobs))).await else {
            continue;
        };
        store.inventory_outdated.store(true, Ordering::Relaxed);
        let owner = Arc::clone(&store);
        let record = blocking(move || {
            let _turn = turn;
            owner.identity.store_folders(known)
        });
        if let Ok(Err(error)) = timeout(CHECK_INTERVAL, record).await {
            tracing::error!(%error, "cannot record the new list of data folders");
        }
    }
}

async fn give_up_failed(node: &Arc<Node>, disks: &[Arc<Disk>], hang_max: Duration) {
    let failures: Vec<_> = disks.iter().map(|disk| failure(disk, hang_max)).collect();
    for (disk, cause) in disks.iter().cloned().zip(failures) {
        let Some(cause) = cause else { continue };
        // With no disk to go on with, the node serves what it still can, and its health report names the fault.
        let others = disks.iter().filter(|other| !Arc::ptr_eq(other, &disk));
        if !join_all(others.map(works)).await.contains(&true) {
            return;
        }
        let store = Arc::clone(&node.store);
        let detach = tokio::task::spawn_blocking(move || store.folders.give_up(&disk, cause, &store.blobs));
        // Closing its files may hang.
        let _ = timeout(CHECK_INTERVAL, detach).await;
        node.store.inventory_outdated.store(true, Ordering::Relaxed);
        node.store.tasks.spawn(abort_on_detached_disks(Arc::clone(&node.transfers)));
    }
}

fn failure(disk: &Disk, hang_max: Duration) -> Option<String> {
    let latency = &disk.layout.latency;
    let was_sick = latency.is_sick();
    let finding = latency.finding();
    if let Some(finding) = &finding
        && !was_sick
    {
        tracing::warn!("the data folder {} {finding}", disk.layout.root().display());
    }
    if latency.longest_wait() >= hang_max { finding } else { disk.fault.lock().clone() }
}

/// Asks afresh, because the disks of one controller fail together.
async fn works(disk: &Arc<Disk>) -> bool {
    if disk.is_draining() || disk.layout.is_detached() || disk.layout.latency.hangs() || disk.fault.lock().is_some() {
        return false;
    }
    let check = Arc::clone(&disk.check);
    matches!(timeout(CHECK_INTERVAL, blocking(move || Ok(check.failure()))).await, Ok(Ok(None)))
}

/// Returns whether the home is drained and idle.
async fn release_drained(node: &Node, turns: &Turns) -> bool {
    let Ok(turn) = Arc::clone(turns).try_lock_owned() else { return false };
    let turn = Arc::new(turn);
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
        } else if !disk.layout.latency.hangs() && !store.layout.latency.hangs() {
            let turn = Arc::clone(&turn);
            let release = blocking(move || {
                let _turn = turn;
                store.folders.release(&disk, &store.identity, &store.blobs)
            });
            if let Ok(Err(error)) = timeout(HANG.get(), release).await {
                tracing::warn!(%error, "cannot release a drained data folder");
            }
        }
    }
    is_home_drained && node.runs.statuses().is_empty() && successors_know_home(Arc::clone(&node.store)).await
}

/// Otherwise the next home would neither fetch the files of this one nor release it.
async fn successors_know_home(store: Arc<ReplicaStore>) -> bool {
    let check = blocking(move || {
        let recorded = store.identity.folders();
        let mut successors =
            store.blobs.disks().into_iter().filter(|disk| !disk.is_draining() && !disk.layout.latency.hangs());
        Ok(successors
            .all(|disk| recorded.contains(disk.layout.root()) && store.identity.is_copied_to(&disk.layout.identity())))
    });
    matches!(timeout(CHECK_INTERVAL, check).await, Ok(Ok(true)))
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
