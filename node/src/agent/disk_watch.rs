//! Looks after one disk. Nothing here waits for another one.

use crate::{
    replicas::{journal_flush, store::ReplicaStore},
    storage::{data_folders, disk::latency::Access, disk_set::Disk},
};
use microtome_proto::internal::timer::Timer;
use std::{
    sync::{Arc, atomic::Ordering},
    time::Duration,
};
use tokio::time::sleep;

pub(super) const CHECK_INTERVAL: Duration = Duration::from_secs(2);
/// For reads, and for a node's only disk, which it cannot give up.
const SAMPLE_INTERVAL: Timer = Timer::from_secs(5).in_tests_of("disks", 1);

/// Runs until the node stops or gives the disk up.
pub(super) async fn run(store: Arc<ReplicaStore>, disk: Arc<Disk>) {
    let write_interval = || if store.blobs.disks().len() > 1 { CHECK_INTERVAL } else { SAMPLE_INTERVAL.get() };
    let all = async {
        tokio::join!(
            repeat(&store, &disk, write_interval, check),
            repeat(&store, &disk, || SAMPLE_INTERVAL.get(), |_, disk| disk.blobs.sample_read()),
            repeat(&store, &disk, || CHECK_INTERVAL, mirror_home),
            journal_flush::run(&disk),
        )
    };
    store.stop.run_until_cancelled(disk.layout.while_attached(Box::pin(all))).await;
}

async fn repeat(
    store: &Arc<ReplicaStore>,
    disk: &Arc<Disk>,
    interval: impl Fn() -> Duration,
    work: fn(&ReplicaStore, &Disk),
) {
    loop {
        sleep(interval()).await;
        let store = Arc::clone(store);
        let disk = Arc::clone(disk);
        let _ = tokio::task::spawn_blocking(move || work(&store, &disk)).await;
    }
}

fn check(_: &ReplicaStore, disk: &Disk) {
    let _timed = disk.layout.latency.time(Access::Test);
    let fault = disk.check.failure();
    let has_vanished = fault.is_some() && !disk.check.is_same_folder() && !disk.layout.identity().exists();
    disk.has_vanished.store(has_vanished, Ordering::Relaxed);
    *disk.fault.lock() = fault;
}

fn mirror_home(store: &ReplicaStore, disk: &Disk) {
    // A drained disk loses its identity, which must not come back.
    if !store.is_home(disk)
        && !disk.is_draining()
        && disk.check.is_same_folder()
        && let Err(error) = data_folders::mirror_home(&store.layout, &store.identity, &disk.layout)
    {
        tracing::debug!(%error, "cannot copy node.json; will retry");
    }
}
