//! Opens the data folder and starts raft.
//!
//! The state is trusted only if it matches its digest and is not ahead of the log and snapshots. Otherwise it is
//! cleared, and openraft rebuilds it from the newest snapshot and the log.

use super::{
    Group, Tuning,
    leader::log_changes,
    log::RaftLog,
    machine::{Machine, with_meta},
    network::{Network, Peers},
    types::{Stamp, TypeConfig},
};
use crate::{
    CoordinatorError,
    store::{
        StoreError,
        folder::Folder,
        log::Log,
        snapshots::Snapshots,
        state::{Opened, State},
    },
};
use openraft::{Raft, SnapshotPolicy};
use std::{io, sync::Arc, time::Duration};
use tokio::sync::watch;

/// How long a snapshot may take to reach a follower.
const SNAPSHOT_WITHIN_MS: u64 = 600_000;
/// Entries in one message to a follower.
const MESSAGE_ENTRIES_MAX: u64 = 512;

pub(crate) struct Parts {
    pub(crate) log: Log,
    pub(crate) raft_log: RaftLog,
    pub(crate) state: Arc<State>,
    pub(crate) snapshots: Arc<Snapshots>,
    pub(crate) stamp: Stamp,
}

impl Parts {
    /// Opens log, snapshots and state, in this order. Blocks.
    pub(crate) fn open(folder: &Folder) -> Result<Self, StoreError> {
        if folder.cluster().is_some() && !folder.log().exists() {
            // Votes and acknowledged entries are lost, so it must not rejoin as if it were new.
            return Err(StoreError::Damaged { path: folder.log(), reason: "it is missing".to_owned() });
        }
        let log = Log::open(&folder.log())?;
        let unreadable = |error: io::Error| StoreError::Damaged { path: folder.log(), reason: error.to_string() };
        let raft_log = RaftLog::new(log.clone()).map_err(unreadable)?;
        let snapshots = Snapshots::open(&folder.snapshots())?;
        if let Some(purged) = raft_log.purged() {
            snapshots.forget_before(purged.index);
        }
        let (state, opened) = State::open(&folder.state())?;
        let mut stamp = match &opened {
            Opened::At(stamp) => serde_json::from_slice(stamp).unwrap_or_else(|error| {
                tracing::warn!(%error, "cannot parse the state's applied position");
                Stamp::default()
            }),
            Opened::Empty => Stamp::default(),
            Opened::Emptied(reason) => {
                tracing::warn!(reason, "the state was damaged: rebuilding it from the snapshot and the log");
                Stamp::default()
            }
        };
        // The state may have reached the disk before the log. Entries missing from the log were never acknowledged
        // here.
        let snapshot = snapshots.newest().map(with_meta).transpose().map_err(unreadable)?;
        let known = raft_log.last().map_err(unreadable)?.max(snapshot.and_then(|snapshot| snapshot.meta.last_log_id));
        if stamp.applied > known || (stamp == Stamp::default() && opened != Opened::Empty) {
            stamp = Stamp::default();
            state.replace(Vec::new(), std::iter::empty()).map_err(|error| StoreError::io(&folder.state(), error))?;
        }
        Ok(Self { log, raft_log, state: Arc::new(state), snapshots: Arc::new(snapshots), stamp })
    }
}

/// Opens the store and starts raft on it.
pub(crate) async fn open(folder: Arc<Folder>, peers: Arc<Peers>, tuning: Tuning) -> Result<Group, CoordinatorError> {
    let opened = tokio::task::spawn_blocking(move || Parts::open(&folder)).await;
    let parts = opened.map_err(|error| CoordinatorError::Stopped(error.to_string()))??;
    let tuning = tuning.for_disk(parts.log.measure_write().await?);
    let (applied, watched) = watch::channel(0);
    let machine = Machine::new(Arc::clone(&parts.state), Arc::clone(&parts.snapshots), parts.stamp, applied);
    let (touched, news) = (machine.touched(), machine.news());
    let config = config(tuning).map_err(|error| CoordinatorError::Stopped(error.to_string()))?;
    let network = Network(Arc::clone(&peers));
    let raft = Raft::<TypeConfig, _>::new(peers.id, Arc::new(config), network, parts.raft_log, machine);
    let raft = raft.await.map_err(|error| match parts.log.take_fault() {
        Some(fault) => fault.into(),
        None => CoordinatorError::Unrecoverable(error.to_string()),
    })?;
    tokio::spawn(log_changes(peers.id, raft.metrics()));
    let silence_max = Duration::from_millis(2 * tuning.election_ms_max);
    let group = Group::new(raft, parts.log, parts.state, parts.snapshots, peers, (watched, touched, news), silence_max);
    // Load the lineage before the first message from another coordinator.
    group.lineage();
    Ok(group)
}

fn config(tuning: Tuning) -> Result<openraft::Config, openraft::ConfigError> {
    let config = openraft::Config {
        cluster_name: "microtome".to_owned(),
        heartbeat_interval: tuning.heartbeat_ms,
        election_timeout_min: tuning.election_ms_min,
        election_timeout_max: tuning.election_ms_max,
        install_snapshot_timeout: SNAPSHOT_WITHIN_MS,
        max_payload_entries: MESSAGE_ENTRIES_MAX,
        replication_lag_threshold: tuning.kept_entries,
        snapshot_policy: SnapshotPolicy::LogsSinceLast(tuning.snapshot_every),
        max_in_snapshot_log_to_keep: tuning.kept_entries,
        purge_batch_size: tuning.snapshot_every / 8 + 1,
        // A partitioned or slow coordinator must not unseat a healthy leader.
        enable_pre_vote: Some(true),
        // The commit index is persisted lazily and may be stale after a restart, so require a new election.
        enable_leader_restore: Some(false),
        backoff: "100ms 200ms 400ms ...1s".to_owned(),
        ..openraft::Config::default()
    };
    config.validate()
}
