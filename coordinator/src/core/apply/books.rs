//! Writes material and run records, and derives indexes and totals from their old and new values.

pub(super) mod listing;

use super::{Stop, accounts, concat, deleted, meta, spaces};
use crate::core::{
    draft::Draft,
    tables::{
        Arriving, ArrivingRecord, ByHash, Concat, Damaged, Ends, HeldRuns, InCase, InSpace, Joining, Leaving,
        MaterialRecord, Materials, MaterialsByAge, Meta, OnNode, RequestRecord, Requests, RunRecord, Runs, RunsOnNode,
        Totals, TotalsRecord, Unsettled, WaitingRuns,
    },
    view::{Table, Typed, ViewError, stored_key, stored_record},
};
use microtome_proto::{MaterialId, NodeId, RunId, Timestamp, material::ReplicaState, protocol, run::RunState};
use std::collections::{BTreeMap, BTreeSet};

/// Writes a material and enforces these rules:
///
/// - An upload that loses its only node is deleted. A pending concatenation is not, because its parts still exist.
/// - All replicas of a deleted material are marked for deletion. The record is removed with the last one.
/// - `replaces` is cleared once the replaced replica is gone.
/// - A deleted upload that never completed releases its idempotency key, so that a retry creates a new material.
/// - The parts of a concatenation are deleted once it is complete or deleted.
pub(super) fn store_material(
    draft: &mut Draft<'_>,
    at: Timestamp,
    id: &MaterialId,
    before: Option<&MaterialRecord>,
    mut after: MaterialRecord,
) -> Result<(), Stop> {
    let is_lost = after.blake3.is_none() && after.receiving().is_none() && after.joining().is_none();
    if is_lost && !after.is_deleted() {
        after.deleted_at = Some(at);
    }
    if after.is_deleted() {
        if after.blake3.is_none() {
            after.request = None;
        }
        for replica in &mut after.replicas {
            replica.state = ReplicaState::Dropping;
        }
    }
    note_arrival(at, before, &mut after);
    let places: BTreeSet<_> = after.replicas.iter().map(|replica| replica.node.clone()).collect();
    for replica in &mut after.replicas {
        replica.replaces = replica.replaces.take().filter(|from| places.contains(from));
    }
    let ended = before.and_then(MaterialRecord::joining).filter(|_| after.joining().is_none());
    if let (Some(_), Some(Concat::Final { parts, .. })) = (ended, &mut after.concat) {
        parts.clear();
    }
    deleted::remember(draft, at, id, before, &after)?;
    let after = (!after.is_deleted() || !after.replicas.is_empty()).then_some(after);
    if before == after.as_ref() {
        return Ok(());
    }
    match &after {
        Some(record) => draft.put::<Materials>(id, record)?,
        None => draft.remove::<Materials>(id),
    }
    match (before.and_then(|record| record.request.as_ref()), after.as_ref().and_then(|record| record.request.as_ref()))
    {
        (None, Some(request)) => draft.put::<Requests>(request, &RequestRecord::Material(id.clone()))?,
        (Some(request), None) => draft.remove::<Requests>(request),
        _ => {}
    }
    if let Some(before) = before.filter(|_| after.as_ref().is_none_or(MaterialRecord::is_deleted)) {
        spaces::depart(draft, id, before)?;
    }
    // Older coordinators do not maintain this index, and all must reach the same state.
    let belongs = meta(draft)?.protocol() >= protocol::BELONGING;
    reindex(draft, &material_index(id, before, belongs)?, material_index(id, after.as_ref(), belongs)?);
    listing::index_material(draft, id, before, after.as_ref())?;
    sum(draft, before, after.as_ref())?;
    spaces::sum(draft, before, after.as_ref())?;
    if let Some(case) = before.and_then(|record| record.terms.case.as_ref()) {
        accounts::empty(draft, case)?;
    }
    concat::end_parts(draft, at, id, ended.unwrap_or_default())
}

/// Restarts the idle timer when the upload completes or the idle timeout changes.
fn note_arrival(at: Timestamp, before: Option<&MaterialRecord>, after: &mut MaterialRecord) {
    let counts = |record: &MaterialRecord| record.terms.idle_s.filter(|_| record.blake3.is_some());
    match counts(after) {
        None => after.used_at = None,
        idle_s if before.and_then(counts) != idle_s => after.used_at = after.used_at.max(Some(at)),
        Some(_) => {}
    }
}

/// Writes a run.
pub(super) fn store_run(
    draft: &mut Draft<'_>,
    id: &RunId,
    before: Option<&RunRecord>,
    after: &RunRecord,
) -> Result<(), Stop> {
    if before == Some(after) {
        return Ok(());
    }
    draft.put::<Runs>(id, after)?;
    if before.is_none() {
        listing::index_new_run(draft, id, after)?;
    }
    if before.is_none()
        && let Some(request) = &after.request
    {
        draft.put::<Requests>(request, &RequestRecord::Run(id.clone()))?;
    }
    reindex(draft, &run_index(id, before)?, run_index(id, Some(after))?);
    Ok(())
}

/// Index entries in their stored form.
#[derive(Default)]
struct Index(BTreeMap<Vec<u8>, Vec<u8>>);

impl Index {
    fn add<T: Table>(&mut self, key: &T::Key, record: &T::Record) -> Result<(), ViewError> {
        let key = stored_key::<T>(key);
        let record = stored_record::<T>(&key, record)?;
        self.0.insert(key, record);
        Ok(())
    }
}

fn reindex(draft: &mut Draft<'_>, before: &Index, after: Index) {
    for key in before.0.keys().filter(|key| !after.0.contains_key(*key)) {
        draft.set_stored(key.clone(), None);
    }
    for (key, record) in after.0 {
        if before.0.get(&key) != Some(&record) {
            draft.set_stored(key, Some(record));
        }
    }
}

fn material_index(id: &MaterialId, record: Option<&MaterialRecord>, belongs: bool) -> Result<Index, ViewError> {
    let mut index = Index::default();
    let Some(record) = record else { return Ok(index) };
    if !record.is_partial() {
        index.add::<MaterialsByAge>(&record.sequence, id)?;
        if let Some(space) = &record.terms.space {
            index.add::<InSpace>(&(space.clone(), record.sequence), id)?;
        }
    }
    if let Some(place) = spaces::by_hash(id, record).filter(|_| belongs) {
        index.add::<ByHash>(&place, &())?;
    }
    if let Some(case) = record.terms.case.as_ref().filter(|_| !record.is_deleted()) {
        index.add::<InCase>(&(case.clone(), record.sequence), id)?;
    }
    if record.joining().is_some() {
        index.add::<Joining>(id, &())?;
    }
    if !record.is_settled() {
        index.add::<Unsettled>(id, &())?;
    }
    if let Some(at) = record.ends_at() {
        index.add::<Ends>(&(at, id.clone()), &())?;
    }
    for replica in &record.replicas {
        let place = (replica.node.clone(), id.clone());
        index.add::<OnNode>(&place, &())?;
        let arriving = |copying| ArrivingRecord { generation: replica.generation, size: record.size, copying };
        match replica.state {
            ReplicaState::Receiving => index.add::<Arriving>(&place, &arriving(false))?,
            ReplicaState::Copying => index.add::<Arriving>(&place, &arriving(true))?,
            ReplicaState::Verified => {}
            ReplicaState::Damaged => index.add::<Damaged>(&place, &replica.generation)?,
            ReplicaState::Dropping => index.add::<Leaving>(&place, &replica.generation)?,
        }
    }
    Ok(index)
}

fn run_index(id: &RunId, record: Option<&RunRecord>) -> Result<Index, ViewError> {
    let mut index = Index::default();
    let Some(record) = record else { return Ok(index) };
    match (record.state, &record.node) {
        (state, _) if state.is_final() => {}
        (RunState::Waiting, _) => index.add::<WaitingRuns>(&(record.urgency(), id.clone()), &())?,
        (_, Some(node)) => index.add::<RunsOnNode>(&(node.clone(), id.clone()), &record.attempt)?,
        (_, None) => index.add::<HeldRuns>(id, &())?,
    }
    Ok(index)
}

fn sum(
    draft: &mut Draft<'_>,
    before: Option<&MaterialRecord>,
    after: Option<&MaterialRecord>,
) -> Result<(), ViewError> {
    let living = |record: Option<&MaterialRecord>| {
        let shown = record.filter(|record| !record.is_deleted() && !record.is_partial());
        shown.map_or((0, 0), |record| (1, record.size))
    };
    let (old, new) = (living(before), living(after));
    if old != new {
        let mut meta = meta(draft)?;
        meta.materials = (meta.materials + new.0).saturating_sub(old.0);
        meta.bytes = (meta.bytes + new.1).saturating_sub(old.1);
        draft.put::<Meta>(&(), &meta)?;
    }
    let holders = |record: Option<&MaterialRecord>| -> BTreeSet<NodeId> {
        record.into_iter().flat_map(MaterialRecord::verified).map(|replica| replica.node.clone()).collect()
    };
    let size = |record: Option<&MaterialRecord>| record.map_or(0, |record| record.size);
    let (old, new) = (holders(before), holders(after));
    for node in old.symmetric_difference(&new) {
        let totals = draft.get_record::<Totals>(node)?.unwrap_or_default();
        let totals = if new.contains(node) {
            TotalsRecord { replicas: totals.replicas + 1, bytes: totals.bytes + size(after) }
        } else {
            TotalsRecord {
                replicas: totals.replicas.saturating_sub(1),
                bytes: totals.bytes.saturating_sub(size(before)),
            }
        };
        if totals == TotalsRecord::default() {
            draft.remove::<Totals>(node);
        } else {
            draft.put::<Totals>(node, &totals)?;
        }
    }
    Ok(())
}
