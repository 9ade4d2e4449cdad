//! Opens the data folder and starts raft.
//!
//! The state is trusted only if it matches its digest and is not ahead of the log and snapshots. Otherwise it is
//! cleared, and openraft rebuilds it from the newest snapshot and the log.

use super::{
    RaftGroup, RaftSettings,
    leader::log_changes,
    log::RaftLog,
    network::{Network, Peers},
    state_machine::{StateMachine, with_meta},
    types::{AppliedPosition, TypeConfig},
};
use crate::{
    CoordinatorError,
    store::{
        StoreError,
        folder::DataFolder,
        log::Log,
        snapshot_folder::Snapshots,
        state::{OpenOutcome, State},
    },
};
use openraft::{Raft, SnapshotPolicy};
use std::{io, sync::Arc, time::Duration};
use tokio::sync::watch;

/// How long a snapshot may take to reach a follower.
const SNAPSHOT_TIMEOUT_MS: u64 = 600_000;
/// Entries in one message to a follower.
const MESSAGE_ENTRIES_MAX: u64 = 512;

pub(crate) struct OpenStore {
    pub(crate) log: Log,
    pub(crate) raft_log: RaftLog,
    pub(crate) state: Arc<State>,
    pub(crate) snapshots: Arc<Snapshots>,
    pub(crate) position: AppliedPosition,
}

impl OpenStore {
    /// Opens log, snapshots and state, in this order. Blocks.
    pub(crate) fn open(folder: &DataFolder) -> Result<Self, StoreError> {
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
        let mut position = match &opened {
            OpenOutcome::At(position) => serde_json::from_slice(position).unwrap_or_else(|error| {
                tracing::warn!(%error, "cannot parse the state's applied position");
                AppliedPosition::default()
            }),
            OpenOutcome::Empty => AppliedPosition::default(),
            OpenOutcome::Emptied(reason) => {
                tracing::warn!(reason, "the state was damaged: rebuilding it from the snapshot and the log");
                AppliedPosition::default()
            }
        };
        // The state may have reached the disk before the log. Entries missing from the log were never acknowledged
        // here.
        let snapshot = snapshots.newest().map(with_meta).transpose().map_err(unreadable)?;
        let known = raft_log.last().map_err(unreadable)?.max(snapshot.and_then(|snapshot| snapshot.meta.last_log_id));
        if position.applied > known || (position == AppliedPosition::default() && opened != OpenOutcome::Empty) {
            position = AppliedPosition::default();
            state.replace(Vec::new(), std::iter::empty()).map_err(|error| StoreError::io(&folder.state(), error))?;
        }
        Ok(Self { log, raft_log, state: Arc::new(state), snapshots: Arc::new(snapshots), position })
    }
}

/// Opens the store and starts raft on it.
pub(crate) async fn open(
    folder: Arc<DataFolder>,
    peers: Arc<Peers>,
    settings: RaftSettings,
) -> Result<RaftGroup, CoordinatorError> {
    let opened = tokio::task::spawn_blocking(move || OpenStore::open(&folder)).await;
    let store = opened.map_err(|error| CoordinatorError::Stopped(error.to_string()))??;
    let settings = settings.for_disk(store.log.measure_write().await?);
    let (applied, watched) = watch::channel(0);
    let machine = StateMachine::new(Arc::clone(&store.state), Arc::clone(&store.snapshots), store.position, applied);
    let (touched, changes) = (machine.touched(), machine.broadcast());
    let config = config(settings).map_err(|error| CoordinatorError::Stopped(error.to_string()))?;
    let network = Network(Arc::clone(&peers));
    let raft = Raft::<TypeConfig, _>::new(peers.id, Arc::new(config), network, store.raft_log, machine);
    let raft = raft.await.map_err(|error| match store.log.take_fault() {
        Some(fault) => fault.into(),
        None => CoordinatorError::Unrecoverable(error.to_string()),
    })?;
    tokio::spawn(log_changes(peers.id, raft.metrics()));
    let contact_timeout = Duration::from_millis(2 * settings.election_ms_max);
    let group = RaftGroup::new(
        raft,
        store.log,
        store.state,
        store.snapshots,
        peers,
        (watched, touched, changes),
        contact_timeout,
    );
    // Load the lineage before the first message from another coordinator.
    group.lineage();
    Ok(group)
}

fn config(settings: RaftSettings) -> Result<openraft::Config, openraft::ConfigError> {
    let config = openraft::Config {
        cluster_name: "microtome".to_owned(),
        heartbeat_interval: settings.heartbeat_ms,
        election_timeout_min: settings.election_ms_min,
        election_timeout_max: settings.election_ms_max,
        install_snapshot_timeout: SNAPSHOT_TIMEOUT_MS,
        max_payload_entries: MESSAGE_ENTRIES_MAX,
        replication_lag_threshold: settings.kept_entries,
        snapshot_policy: SnapshotPolicy::LogsSinceLast(settings.snapshot_every),
        max_in_snapshot_log_to_keep: settings.kept_entries,
        purge_batch_size: settings.snapshot_every / 8 + 1,
        // A partitioned or slow coordinator must not unseat a healthy leader.
        enable_pre_vote: Some(true),
        // The commit index is persisted lazily and may be stale after a restart, so require a new election.
        enable_leader_restore: Some(false),
        backoff: "100ms 200ms 400ms ...1s".to_owned(),
        ..openraft::Config::default()
    };
    config.validate()
}
