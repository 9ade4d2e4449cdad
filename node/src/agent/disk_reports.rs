//! The report on a node's disks, from which `nodes ls`, `status` and the metrics know them. It waits for no disk.

use crate::{replicas::store::ReplicaStore, storage::disk_set::Disk};
use microtome_proto::disk::{Disk as DiskReport, DiskState};
use std::{collections::BTreeMap, time::Duration};

/// Long enough for the cluster to record the drain, and for the operator to see it.
const DRAINED_SHOWN: Duration = Duration::from_secs(86_400);

/// Sorted by folder.
pub(super) fn of_all(store: &ReplicaStore) -> Vec<DiskReport> {
    // A disk is noted as failed or drained before it is detached, so this order misses none.
    let attached = store.blobs.disks();
    let known = store.identity.folders();
    let mut reports = BTreeMap::new();
    for (folder, drained) in store.folders.drained.lock().iter() {
        if drained.at.elapsed() < DRAINED_SHOWN {
            let report = DiskReport { id: drained.id.clone(), state: DiskState::Drained, ..DiskReport::default() };
            reports.insert(folder.clone(), report);
        }
    }
    for (folder, cause) in store.folders.failed.lock().iter() {
        let state = if known.contains(folder) { DiskState::Failed } else { DiskState::Unusable };
        reports.insert(folder.clone(), DiskReport { state, problem: Some(cause.clone()), ..DiskReport::default() });
    }
    for disk in attached {
        reports.insert(disk.layout.root().to_owned(), of_attached(store, &disk));
    }
    reports.into_iter().map(|(folder, report)| DiskReport { folder: folder.display().to_string(), ..report }).collect()
}

fn of_attached(store: &ReplicaStore, disk: &Disk) -> DiskReport {
    let (state, problem) = condition(store, disk);
    let (replicas, stored) = disk.blobs.totals();
    let damage_times = disk.blobs.damage_log.recent(microtome_proto::Timestamp::now());
    let usage = disk.space.last_usage();
    let takes_data = matches!(state, DiskState::Working | DiskState::Slow);
    DiskReport {
        id: disk.id.clone(),
        serial: disk.drive.serial.clone(),
        state,
        problem,
        size: usage.total,
        free: usage.free,
        room: if takes_data { disk.space.room() } else { 0 },
        replicas,
        stored,
        transfers: disk.space.reservations() as u64,
        damaged: damage_times.len() as u64,
        damaged_at: damage_times.last().copied(),
        is_encrypted: disk.drive.is_encrypted,
        ..DiskReport::default()
    }
}

fn condition(store: &ReplicaStore, disk: &Disk) -> (DiskState, Option<String>) {
    if disk.is_draining() {
        let obstacle = store.folders.drain_obstacle.lock().clone();
        return (DiskState::Draining, obstacle.map(|obstacle| format!("cannot be drained of {obstacle}")));
    }
    if let Some(fault) = disk.fault.lock().clone() {
        return (DiskState::Failing, Some(fault));
    }
    // The finding that makes it sick is left to the disks' care, which logs it.
    if disk.layout.latency.is_sick()
        && let Some(finding) = disk.layout.latency.finding()
    {
        return (DiskState::Slow, Some(finding));
    }
    if disk.space.is_full() {
        return (DiskState::Full, Some("is full, and takes no new replicas".to_owned()));
    }
    (DiskState::Working, None)
}
