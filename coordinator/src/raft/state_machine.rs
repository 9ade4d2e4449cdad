//! openraft's state machine. Applies the core's commands to the state and builds snapshots.

use super::types::{AppliedPosition, Entry, LogId, SnapshotMeta, StoredMembership, TypeConfig};
use crate::{
    change_broadcast::{ChangeBroadcast, affected_objects},
    core::{apply::apply, data::commands::outcome::Outcome, storage::replicas::survey::ChangedMaterials},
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
const INLINE_LEN: usize = 64;

/// A snapshot is due after one new log entry per this many records.
const RECORDS_PER_ENTRY: u64 = 16;
/// Number of entries after which a snapshot is always taken. The retained log must reach back to the previous snapshot
/// ([`RaftSettings::kept_entries`](super::RaftSettings::kept_entries)).
const UNSAVED_ENTRIES_MAX: u64 = 50_000;
/// Memory for changes at which a snapshot is always taken.
pub(super) const CHANGED_BYTES_MAX: usize = 64 << 20;
/// The snapshot of a smaller state is cheap, and changes take several times their size while sled saves them.
const CHANGED_BYTES_MIN: usize = 12 << 20;
const CHANGED_BYTES_PER_RECORD: usize = 12;

/// Whether the changes take enough memory for a snapshot.
pub(super) fn has_many_changes(state: &State, snapshots: &Snapshots) -> bool {
    if snapshots.is_resting() {
        return state.changed_bytes() >= CHANGED_BYTES_MAX;
    }
    let in_proportion = state.records() as usize * CHANGED_BYTES_PER_RECORD;
    state.changed_bytes() >= in_proportion.clamp(CHANGED_BYTES_MIN, CHANGED_BYTES_MAX)
}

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
        // The first planning round examines all materials anyway, so a follower need not collect their ids.
        let touched = Arc::new(Mutex::new(ChangedMaterials::all()));
        let broadcast = ChangeBroadcast::default();
        if let Some(applied) = position.applied {
            broadcast.begin_after(applied.index);
        }
        Self { state, snapshots, position, touched, broadcast, applied }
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
            let (entries, responders): (Vec<_>, Vec<_>) = chunk.into_iter().collect::<io::Result<_>>()?;
            let (state, mut position) = (Arc::clone(&self.state), self.position.clone());
            let (touched, broadcast) = (Arc::clone(&self.touched), self.broadcast.clone());
            let is_inline = entries.len() <= INLINE_LEN && state.is_idle();
            let apply = move || {
                apply_entries(&state, &touched, &broadcast, &mut position, &entries)
                    .map(|outcomes| (outcomes, position))
            };
            let outcomes;
            (outcomes, self.position) =
                if is_inline { apply() } else { spawn_blocking(apply).await.map_err(io::Error::other)? }?;
            self.publish_applied();
            for (responder, outcome) in responders.into_iter().zip(outcomes) {
                if let Some(responder) = responder {
                    responder.send(outcome);
                }
            }
        }
        Ok(())
    }

    async fn try_create_snapshot_builder(&mut self, force: bool) -> Option<StateSnapshotBuilder> {
        let newest = self.snapshots.newest().map_or(0, |snapshot| snapshot.header().index);
        let entries = self.position.applied.map_or(0, |applied| applied.index).saturating_sub(newest);
        let has_many_entries = if self.snapshots.is_resting() {
            entries >= UNSAVED_ENTRIES_MAX
        } else {
            is_worth_a_snapshot(entries, self.state.records())
        };
        let is_due = has_many_entries || has_many_changes(&self.state, &self.snapshots);
        if !force && !is_due && !self.snapshots.is_wanted() {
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
        let installed = spawn_blocking(move || snapshots.persist(snapshot).map(|snapshot| state.replace(snapshot)));
        installed.await.map_err(io::Error::other)??;
        self.position = position;
        *self.touched.lock() = ChangedMaterials::all();
        self.broadcast.begin_after(meta.last_log_id.map_or(0, |last| last.index));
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
        let built = spawn_blocking(move || state.take_snapshot(&snapshots, snapshot_header));
        with_meta(built.await.map_err(io::Error::other)??)
    }
}

/// Pairs a snapshot with the openraft metadata from its header.
pub(crate) fn with_meta(snapshot: Snapshot) -> io::Result<SnapshotOf<TypeConfig, Snapshot>> {
    let meta = serde_json::from_str::<AppliedPosition>(&snapshot.header().stamp)?.meta();
    Ok(SnapshotOf::<TypeConfig, Snapshot> { meta, snapshot })
}

/// `position` is that of the state, and empty before the first entry.
pub(crate) fn snapshot_header(position: &[u8], records: u64) -> io::Result<SnapshotHeader> {
    let position: AppliedPosition =
        if position.is_empty() { AppliedPosition::default() } else { serde_json::from_slice(position)? };
    let index = position.applied.map_or(0, |applied| applied.index);
    Ok(SnapshotHeader::new(index, records, serde_json::to_string(&position)?))
}

/// Applies entries and returns their outcomes. The applied position advances even if nothing changes.
pub(super) fn apply_entries(
    state: &State,
    touched: &Mutex<ChangedMaterials>,
    broadcast: &ChangeBroadcast,
    position: &mut AppliedPosition,
    entries: &[Entry],
) -> io::Result<Vec<Outcome>> {
    let mut outcomes = Vec::with_capacity(entries.len());
    let mut written = Vec::with_capacity(entries.len());
    state.write(|writer| {
        for entry in entries {
            position.applied = Some(entry.log_id);
            let mut changed = Vec::new();
            outcomes.push(match &entry.payload {
                EntryPayload::Normal(proposal) => writer.apply(|view| {
                    apply(view, proposal).inspect(|(changes, _)| {
                        touched.lock().note(view, changes);
                        changed.extend(affected_objects(changes));
                    })
                })?,
                EntryPayload::Membership(membership) => {
                    position.membership = StoredMembership::new(Some(entry.log_id), membership.clone());
                    Outcome::Done
                }
                EntryPayload::Blank => Outcome::Done,
            });
            written.push((entry.log_id.index, changed));
        }
        Ok(serde_json::to_vec(position)?)
    })?;
    // Publish after the write, so that listeners can read the change.
    broadcast.publish_entries(written);
    Ok(outcomes)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_large_state_is_snapshotted_less_often_but_within_the_retained_log() {
        assert!(is_worth_a_snapshot(5_000, 50_000));
        assert!(!is_worth_a_snapshot(5_000, 300_000));
        assert!(is_worth_a_snapshot(20_000, 300_000));
        assert!(!is_worth_a_snapshot(45_000, 1_000_000_000));
        assert!(is_worth_a_snapshot(50_000, 1_000_000_000));
        let settings = super::super::RaftSettings::default();
        assert!(settings.kept_entries > 2 * (UNSAVED_ENTRIES_MAX + settings.snapshot_every));
    }
}
