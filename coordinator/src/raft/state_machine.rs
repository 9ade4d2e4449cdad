//! openraft's state machine. Applies the core's commands to the on-disk state and builds snapshots.

use super::types::{AppliedPosition, Entry, LogId, SnapshotMeta, StoredMembership, TypeConfig};
use crate::{
    change_broadcast::ChangeBroadcast,
    core::{apply::apply, outcome::Outcome, replicas::planner_cache::ChangedMaterials, state::reader::StateError},
    store::{
        snapshot_folder::Snapshots,
        snapshot_format::{Snapshot, SnapshotHeader},
        state::State,
    },
};
use futures_util::{Stream, StreamExt as _};
use openraft::{
    EntryPayload, OptionalSend, RaftSnapshotBuilder,
    alias::SnapshotOf,
    storage::{EntryResponder, RaftStateMachine},
};
use parking_lot::Mutex;
use std::{io, sync::Arc};
use tokio::{sync::watch, task::spawn_blocking};

/// Entries applied in one go.
const CHUNK_LEN: usize = 128;
/// Up to this many entries are applied inline if the state is not locked. Switching threads would take longer.
const INLINE_LEN: usize = 4;

/// A snapshot is due after one new log entry per this many records.
const RECORDS_PER_ENTRY: u64 = 64;
/// Number of entries after which a snapshot is always taken. The retained log must reach back to the previous snapshot
/// ([`RaftSettings::kept_entries`](super::RaftSettings::kept_entries)).
const UNSAVED_ENTRIES_MAX: u64 = 50_000;

/// Whether the log has grown enough for a snapshot. A snapshot writes all records, so a larger state amortises it over
/// more entries.
fn is_worth_a_snapshot(entries: u64, records: u64) -> bool {
    entries >= (records / RECORDS_PER_ENTRY).min(UNSAVED_ENTRIES_MAX)
}

pub(crate) struct StateMachine {
    state: Arc<State>,
    snapshots: Arc<Snapshots>,
    position: AppliedPosition,
    /// Changed records, for the planner.
    touched: Arc<Mutex<ChangedMaterials>>,
    broadcast: ChangeBroadcast,
    /// Publishes the last applied index.
    applied: watch::Sender<u64>,
}

impl StateMachine {
    pub(crate) fn new(
        state: Arc<State>,
        snapshots: Arc<Snapshots>,
        position: AppliedPosition,
        applied: watch::Sender<u64>,
    ) -> Self {
        Self { state, snapshots, position, touched: Arc::default(), broadcast: ChangeBroadcast::default(), applied }
    }

    /// Returns the set of changed records. It is consistent with the state if taken during a read.
    pub(crate) fn touched(&self) -> Arc<Mutex<ChangedMaterials>> {
        Arc::clone(&self.touched)
    }

    pub(crate) fn broadcast(&self) -> ChangeBroadcast {
        self.broadcast.clone()
    }

    fn publish_applied(&self) {
        let index = self.position.applied.map_or(0, |applied| applied.index);
        self.applied.send_replace(index);
    }
}

impl RaftStateMachine<TypeConfig> for StateMachine {
    type SnapshotData = Snapshot;
    type SnapshotBuilder = StateSnapshotBuilder;

    async fn applied_state(&mut self) -> io::Result<(Option<LogId>, StoredMembership)> {
        Ok((self.position.applied, self.position.membership.clone()))
    }

    async fn apply<S>(&mut self, entries: S) -> io::Result<()>
    where
        S: Stream<Item = io::Result<EntryResponder<TypeConfig>>> + Unpin + OptionalSend,
    {
        let mut chunks = entries.ready_chunks(CHUNK_LEN);
        while let Some(chunk) = chunks.next().await {
            let chunk = chunk.into_iter().collect::<io::Result<Vec<_>>>()?;
            let (state, mut position) = (Arc::clone(&self.state), self.position.clone());
            let (touched, broadcast) = (Arc::clone(&self.touched), self.broadcast.clone());
            let is_inline = chunk.len() <= INLINE_LEN && state.is_idle();
            let apply = move || {
                for (entry, responder) in chunk {
                    let outcome = apply_one(&state, (&touched, &broadcast), &mut position, &entry)?;
                    if let Some(responder) = responder {
                        responder.send(outcome);
                    }
                }
                Ok(position)
            };
            let applied = if is_inline { apply() } else { spawn_blocking(apply).await.map_err(io::Error::other)? };
            self.position = applied.inspect_err(|_: &io::Error| self.state.mark_damaged())?;
            self.publish_applied();
        }
        Ok(())
    }

    async fn try_create_snapshot_builder(&mut self, force: bool) -> Option<StateSnapshotBuilder> {
        let newest = self.snapshots.newest().map_or(0, |snapshot| snapshot.header().index);
        let entries = self.position.applied.map_or(0, |applied| applied.index).saturating_sub(newest);
        if !force && !is_worth_a_snapshot(entries, self.state.records()) {
            return None;
        }
        Some(self.get_snapshot_builder().await)
    }

    async fn get_snapshot_builder(&mut self) -> StateSnapshotBuilder {
        StateSnapshotBuilder { state: Arc::clone(&self.state), snapshots: Arc::clone(&self.snapshots) }
    }

    async fn install_snapshot(&mut self, meta: &SnapshotMeta, snapshot: Snapshot) -> io::Result<()> {
        let (state, snapshots) = (Arc::clone(&self.state), Arc::clone(&self.snapshots));
        let position = AppliedPosition { applied: meta.last_log_id, membership: meta.last_membership.clone() };
        let bytes = serde_json::to_vec(&position)?;
        let installed = spawn_blocking(move || {
            // Persist the snapshot first, so that the state can be rebuilt from it after a crash.
            let snapshot = snapshots.persist(snapshot)?;
            state.replace(bytes, snapshot.records()?)
        });
        installed.await.map_err(io::Error::other)??;
        self.position = position;
        *self.touched.lock() = ChangedMaterials::all();
        self.publish_applied();
        Ok(())
    }

    async fn get_current_snapshot(&mut self) -> io::Result<Option<SnapshotOf<TypeConfig, Snapshot>>> {
        self.snapshots.newest().map(with_meta).transpose()
    }
}

/// Takes one snapshot.
pub(crate) struct StateSnapshotBuilder {
    state: Arc<State>,
    snapshots: Arc<Snapshots>,
}

impl RaftSnapshotBuilder<TypeConfig> for StateSnapshotBuilder {
    type SnapshotData = Snapshot;

    async fn build_snapshot(&mut self) -> io::Result<SnapshotOf<TypeConfig, Snapshot>> {
        let (state, snapshots) = (Arc::clone(&self.state), Arc::clone(&self.snapshots));
        let built = spawn_blocking(move || {
            let mut frozen = state.freeze();
            let position = match frozen.position() {
                b"" => serde_json::to_string(&AppliedPosition::default())?,
                position => String::from_utf8(position.to_vec()).map_err(io::Error::other)?,
            };
            let applied = serde_json::from_str::<AppliedPosition>(&position)?.applied;
            let header = SnapshotHeader::new(applied.map_or(0, |applied| applied.index), frozen.records(), position);
            match snapshots.write(&header, || frozen.next()) {
                // A snapshot from the leader replaced the state meanwhile, and is newer than this one.
                Err(error) if error.kind() == io::ErrorKind::Interrupted => snapshots.newest().ok_or(error),
                written => written,
            }
        });
        with_meta(built.await.map_err(io::Error::other)??)
    }
}

/// Pairs a snapshot with the openraft metadata from its header.
pub(crate) fn with_meta(snapshot: Snapshot) -> io::Result<SnapshotOf<TypeConfig, Snapshot>> {
    let meta = serde_json::from_str::<AppliedPosition>(&snapshot.header().stamp)?.meta();
    Ok(SnapshotOf::<TypeConfig, Snapshot> { meta, snapshot })
}

/// Applies an entry. The applied position advances even if nothing changes.
pub(super) fn apply_one(
    state: &State,
    (touched, broadcast): (&Mutex<ChangedMaterials>, &ChangeBroadcast),
    position: &mut AppliedPosition,
    entry: &Entry,
) -> io::Result<Outcome> {
    position.applied = Some(entry.log_id);
    if let EntryPayload::Membership(membership) = &entry.payload {
        position.membership = StoredMembership::new(Some(entry.log_id), membership.clone());
    }
    let bytes = serde_json::to_vec(position)?;
    let mut written = Vec::new();
    let outcome = state.apply(bytes, |view| match &entry.payload {
        EntryPayload::Normal(proposal) => apply(view, proposal).inspect(|(changes, _)| {
            touched.lock().note(changes);
            written = broadcast.affected_objects(changes);
        }),
        EntryPayload::Blank | EntryPayload::Membership(_) => Ok((Vec::new(), Outcome::Done)),
    });
    let outcome = outcome.map_err(|error: StateError| io::Error::new(io::ErrorKind::InvalidData, error))?;
    // Publish after the write, so that listeners can read the change.
    broadcast.publish(written);
    Ok(outcome)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_large_state_is_snapshotted_less_often_but_within_the_retained_log() {
        assert!(is_worth_a_snapshot(5_000, 100_000));
        assert!(!is_worth_a_snapshot(5_000, 1_000_000));
        assert!(is_worth_a_snapshot(20_000, 1_000_000));
        assert!(!is_worth_a_snapshot(45_000, 1_000_000_000));
        assert!(is_worth_a_snapshot(50_000, 1_000_000_000));
        let settings = super::super::RaftSettings::default();
        assert!(settings.kept_entries > 2 * (UNSAVED_ENTRIES_MAX + settings.snapshot_every));
    }
}
