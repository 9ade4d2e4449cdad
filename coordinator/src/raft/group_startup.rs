//! Opens the data folder and starts raft.
//!
//! The state starts as the newest snapshot. What was saved in sled is added if it is intact and not ahead of the
//! log. openraft applies the entries after that.

use super::{
    RaftGroup, RaftSettings,
    leader::log_changes,
    log::RaftLog,
    network::{Network, Peers},
    state_machine::StateMachine,
    types::{AppliedPosition, LogId, TypeConfig},
};
use crate::{
    CoordinatorError,
    store::{
        StoreError,
        folder::DataFolder,
        log::Log,
        saved_state::SavedState,
        snapshot_folder::{Snapshots, take_links},
        state::State,
    },
};
use openraft::{Raft, SnapshotPolicy};
use std::{io, path::Path, sync::Arc};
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
        let log = folder.open_log()?;
        let unreadable = |error| log.take_fault().unwrap_or_else(|| StoreError::reading(&folder.log(), error));
        let raft_log = RaftLog::new(log.clone()).map_err(unreadable)?;
        take_links(&folder.state(), &folder.snapshots()).map_err(|error| StoreError::io(&folder.snapshots(), error))?;
        let snapshots = Snapshots::open(&folder.snapshots())?;
        if let Some(purged) = raft_log.purged() {
            snapshots.forget_before(purged.index);
        }
        let opened = open_state(&folder.state(), &snapshots, raft_log.last().map_err(unreadable)?);
        let (state, position) = opened.map_err(|error| StoreError::io(&folder.state(), error))?;
        if let Some(purged) = raft_log.purged().filter(|purged| position.applied < Some(*purged)) {
            return Err(StoreError::damaged(
                &folder.snapshots(),
                format!("no intact snapshot has the entries up to {}", purged.index),
            ));
        }
        if folder.must_have_state() && position.applied.is_none() && log.bounds().is_empty() {
            return Err(StoreError::damaged(folder.path(), "it has neither log entries nor an intact snapshot"));
        }
        Ok(Self { log, raft_log, state: Arc::new(state), snapshots: Arc::new(snapshots), position })
    }
}

fn open_state(saved: &Path, snapshots: &Snapshots, log_end: Option<LogId>) -> io::Result<(State, AppliedPosition)> {
    let (state, mut position) = (State::default(), AppliedPosition::default());
    if let Some(snapshot) = snapshots.newest() {
        position = serde_json::from_str(&snapshot.header().stamp)?;
        state.replace(snapshot);
    }
    // A state may have reached the disk before the log. Entries missing from the log were never acknowledged here.
    let usable = |saved: &[u8]| {
        let saved: AppliedPosition = serde_json::from_slice(saved).ok()?;
        (position.applied < saved.applied && saved.applied <= log_end).then_some(saved)
    };
    let log_damage = |error: &io::Error| {
        tracing::warn!(%error, "the saved state is damaged: rebuilding it from the snapshot and the log");
    };
    let restored = match SavedState::read(saved).inspect_err(log_damage).unwrap_or_default() {
        Some(SavedState::Changes(changes)) => match usable(&changes.position) {
            // They stay on disk, where they are valid until the next snapshot.
            Some(restored) if state.restore(changes) => return Ok((state, restored)),
            _ => None,
        },
        Some(SavedState::Whole(mut whole)) if usable(&whole.position).is_some() => {
            match whole.convert(snapshots, &state) {
                Ok(()) => usable(&whole.position),
                Err(error) if error.kind() == io::ErrorKind::InvalidData => {
                    log_damage(&error);
                    None
                }
                Err(error) => return Err(error),
            }
        }
        _ => None,
    };
    SavedState::remove(saved)?;
    Ok((state, restored.unwrap_or(position)))
}

/// Opens the store and starts raft on it.
pub(crate) async fn open(
    folder: Arc<DataFolder>,
    peers: Arc<Peers>,
    settings: RaftSettings,
) -> Result<RaftGroup, CoordinatorError> {
    let (opening, has_peers) = (Arc::clone(&folder), peers.configured().len() > 1 || !folder.peers().is_empty());
    let opened = tokio::task::spawn_blocking(move || match OpenStore::open(&opening) {
        Err(damage @ StoreError::Damaged { .. }) if has_peers => {
            opening.begin_refill(&damage).and_then(|()| OpenStore::open(&opening))
        }
        opened => opened,
    })
    .await;
    let store = opened.map_err(|error| CoordinatorError::Stopped(error.to_string()))??;
    peers.addresses.set_stored(folder.peers());
    let settings = settings.for_disk(store.log.measure_write().await?);
    let (applied, watched) = watch::channel(0);
    let machine =
        StateMachine::new(Arc::clone(&store.state), Arc::clone(&store.snapshots), store.position.clone(), applied);
    let (touched, changes) = (machine.touched(), machine.broadcast());
    let config = config(settings).map_err(|error| CoordinatorError::Stopped(error.to_string()))?;
    let network = Network(Arc::clone(&peers));
    let raft = Raft::<TypeConfig, _>::new(peers.id, Arc::new(config), network, store.raft_log.clone(), machine);
    let raft = raft.await.map_err(|error| match store.log.take_fault() {
        Some(fault) => fault.into(),
        None => CoordinatorError::Unrecoverable(error.to_string()),
    })?;
    tokio::spawn(log_changes(peers.id, raft.server_metrics()));
    let group = RaftGroup::new(raft, folder, store, peers, (watched, touched, changes), settings);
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
        // The leader sends entries again that a follower has lost. `catch_up` makes that safe, and enables elections.
        allow_log_reversion: Some(true),
        enable_elect: false,
        backoff: "100ms 200ms 400ms ...1s".to_owned(),
        ..openraft::Config::default()
    };
    config.validate()
}
