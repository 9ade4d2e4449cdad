//! Mirrors pipelines, runs, batches and schedules.

use super::{Mirrored, forget_request, merge_without_conflicts, mirror_as_stored};
use crate::{
    changes::{
        set_aside::Import,
        standby::{kinds, merge::Versions},
        writing::run::{run_index, store_run},
    },
    compute::{batches::backlog, runs::lookup::require_run, schedules},
    data::{
        commands::apply_error::ApplyError,
        encoding::stored_records::{StateError, stored_key},
        records::{
            batches::{BatchRecord, Batches},
            listing::InScope,
            materials::Materials,
            pipelines::{PipelineRecord, Pipelines},
            runs::{NO_ATTEMPT, RunRecord, Runs, RunsOnNode},
            schedules::{ScheduleRecord, Schedules},
            standby::CommonRecords,
        },
        state::{
            index_updates::reindex,
            reader::{StateReader, TableReader as _},
            transaction::StateTransaction,
        },
    },
    laboratory::listing::scope_index,
};
use microtome_proto::{BatchId, PipelineId, RunId, ScheduleId, run::RunState};

mirror_as_stored!(DeletedInputs, |id| "The deleted input {id}", merge_without_conflicts!(););
mirror_as_stored!(RemovedVersions, |title| "The removed pipeline {title}");
mirror_as_stored!(RunProvenances, |run| "The provenance of {run}", merge_without_conflicts!(););
mirror_as_stored!(
    RunsByBatch,
    |(batch, _)| "A run of {batch}",
    fn merge(
        txn: &mut StateTransaction<'_>,
        _: &Import,
        (batch, run): &(BatchId, RunId),
        versions: &mut Versions<()>,
    ) -> Result<Option<()>, ApplyError> {
        if has_diverged(txn, batch)? {
            return Ok(versions.ours);
        }
        if versions.ours.is_none() && uncount_repeated_run(txn, batch, run)? {
            versions.remarks.push(format!("the standby has repeated {run}, so this batch no longer counts it"));
            return Ok(None);
        }
        Ok(versions.merged(txn))
    }
);
mirror_as_stored!(RunsByDedupKey, |key| "The earlier result {key}", merge_without_conflicts!(););
mirror_as_stored!(BacklogPages, |(batch, _)| "The files of {batch}", merge_without_conflicts!(););
mirror_as_stored!(Submitters, |id| "The submitter of {id}");
mirror_as_stored!(OwedArrivals, |(schedule, _)| "A file that waits for {schedule}");

fn has_diverged(view: &dyn StateReader, batch: &BatchId) -> Result<bool, StateError> {
    Ok(view.get_record::<Batches>(batch)?.and_then(|batch| batch.backlog).is_some_and(|backlog| backlog.has_diverged))
}

/// A batch of the first site may have reused a run that has another state here. Returns whether it had.
fn uncount_repeated_run(txn: &mut StateTransaction<'_>, batch: &BatchId, run: &RunId) -> Result<bool, ApplyError> {
    // Runs are merged earlier, so this is the other site's version.
    let theirs = txn.get_record::<CommonRecords>(&stored_key::<Runs>(run))?.flatten();
    let Some(theirs): Option<RunRecord> = kinds::parse(theirs.as_deref())? else { return Ok(false) };
    let Some(ours) = txn.get_record::<Runs>(run)? else { return Ok(false) };
    let Some(mut record) = txn.get_record::<Batches>(batch)? else { return Ok(false) };
    if ours.state == theirs.state || ours.options.batch.as_ref() == Some(batch) {
        return Ok(false);
    }
    let tally = &mut record.runs;
    let outcome = if theirs.state == RunState::Done { &mut tally.done } else { &mut tally.failed };
    for count in [outcome, &mut tally.earlier, &mut tally.total] {
        *count = count.saturating_sub(1);
    }
    txn.put::<Batches>(batch, &record)?;
    Ok(true)
}

/// An attempt belongs to one cluster's node. The next one deletes the files that it has made.
fn off_its_node(run: RunRecord) -> RunRecord {
    if run.state.is_final() || run.node.is_none() {
        return run;
    }
    let state = if run.state == RunState::Paused { RunState::Paused } else { RunState::Waiting };
    RunRecord { state, started_before_pause: false, node: None, attempt: NO_ATTEMPT, started_at: None, ..run }
}

pub(crate) fn take_runs_off_nodes(txn: &mut StateTransaction<'_>) -> Result<(), ApplyError> {
    for (_, id) in txn.scan_keys::<RunsOnNode>(&[], None).collect::<Result<Vec<_>, _>>()? {
        let run = require_run(txn, &id)?;
        store_run(txn, &id, Some(&run), &off_its_node(run.clone()))?;
    }
    Ok(())
}

impl Mirrored for Runs {
    type Portable = RunRecord;

    fn export(_: &dyn StateReader, _: &RunId, run: RunRecord) -> Result<Option<RunRecord>, StateError> {
        Ok(Some(RunRecord { request: None, ..off_its_node(run) }))
    }

    fn import(
        txn: &mut StateTransaction<'_>,
        _: &Import,
        id: &RunId,
        after: Option<RunRecord>,
    ) -> Result<(), ApplyError> {
        let before = txn.get_record::<Self>(id)?;
        forget_request(txn, before.as_ref().and_then(|run| run.request.as_ref()));
        scope_index::index_run(txn, id, before.as_ref(), after.as_ref())?;
        reindex(txn, &run_index(id, before.as_ref())?, run_index(id, after.as_ref())?);
        Ok(txn.set::<Self>(id, after.as_ref())?)
    }

    fn title(_: &dyn StateReader, id: &RunId, _: &RunRecord) -> String {
        format!("The run {id}")
    }

    fn merge(
        txn: &mut StateTransaction<'_>,
        _: &Import,
        id: &RunId,
        versions: &mut Versions<RunRecord>,
    ) -> Result<Option<RunRecord>, ApplyError> {
        // What was unfinished at the take-over is done here again, with shards of its own.
        let mut is_ours = versions.common.as_ref().is_some_and(|run| !run.state.is_final());
        if let Some((parent, _)) = versions.theirs.as_ref().and_then(RunRecord::shard_of) {
            is_ours |= txn.get_record::<Self>(parent)?.is_some_and(|parent| !parent.shards().contains(id));
        }
        if versions.ours.is_none()
            && let Some(run) = &mut versions.theirs
            && let Some(batch) = &run.options.batch
            && has_diverged(txn, batch)?
        {
            run.options.batch = None;
        }
        Ok(if is_ours { versions.ours.clone() } else { versions.merged(txn) })
    }
}

impl Mirrored for Batches {
    type Portable = BatchRecord;
    // Sites that have come equally far have still made different runs.
    const MERGES_EQUAL_CHANGES: bool = true;

    fn export(_: &dyn StateReader, _: &BatchId, batch: BatchRecord) -> Result<Option<BatchRecord>, StateError> {
        Ok(Some(BatchRecord { request: None, ..batch }))
    }

    fn import(
        txn: &mut StateTransaction<'_>,
        _: &Import,
        id: &BatchId,
        after: Option<BatchRecord>,
    ) -> Result<(), ApplyError> {
        if let Some(before) = txn.get_record::<Self>(id)? {
            forget_request(txn, before.request.as_ref());
            if let Some(entry) = scope_index::entry_of_batch(id, &before) {
                txn.remove::<InScope>(&entry);
            }
        }
        if let Some(batch) = &after {
            scope_index::index_new_batch(txn, id, batch)?;
        }
        backlog::update_index(txn, id, after.as_ref())?;
        Ok(txn.set::<Self>(id, after.as_ref())?)
    }

    fn title(_: &dyn StateReader, id: &BatchId, _: &BatchRecord) -> String {
        format!("The batch {id}")
    }

    fn merge(
        _: &mut StateTransaction<'_>,
        _: &Import,
        _: &BatchId,
        versions: &mut Versions<BatchRecord>,
    ) -> Result<Option<BatchRecord>, ApplyError> {
        // One that both sites know counts the runs of this one.
        let Some(mut ours) = versions.ours.clone() else { return Ok(versions.theirs.take()) };
        if let Some(backlog) = &mut ours.backlog {
            backlog.has_diverged = true;
        }
        Ok(Some(ours))
    }
}

impl Mirrored for Pipelines {
    type Portable = PipelineRecord;

    fn export(
        _: &dyn StateReader,
        _: &PipelineId,
        pipeline: PipelineRecord,
    ) -> Result<Option<PipelineRecord>, StateError> {
        Ok(Some(PipelineRecord { request: None, ..pipeline }))
    }

    fn import(
        txn: &mut StateTransaction<'_>,
        _: &Import,
        id: &PipelineId,
        after: Option<PipelineRecord>,
    ) -> Result<(), ApplyError> {
        if let Some(before) = txn.get_record::<Self>(id)? {
            forget_request(txn, before.request.as_ref());
        }
        Ok(txn.set::<Self>(id, after.as_ref())?)
    }

    fn title(_: &dyn StateReader, id: &PipelineId, pipeline: &PipelineRecord) -> String {
        format!("The pipeline {} [{id}]", pipeline.title().unwrap_or_default())
    }

    fn merge(
        txn: &mut StateTransaction<'_>,
        _: &Import,
        id: &PipelineId,
        versions: &mut Versions<PipelineRecord>,
    ) -> Result<Option<PipelineRecord>, ApplyError> {
        if versions.common.as_ref().is_some_and(|pipeline| pipeline.installed.is_none()) {
            return Ok(versions.ours.clone());
        }
        let merged = versions.merged_without_deletion(txn);
        if versions.ours.is_none()
            && let Some(pipeline) = &merged
            && txn
                .get_record::<Materials>(&pipeline.package)?
                .is_none_or(|file| file.is_deleted() || file.package_of.as_ref() != Some(id))
        {
            versions
                .remarks
                .push("its package was deleted or used otherwise at the standby: install it again".to_owned());
            return Ok(None);
        }
        if let Some(title) = merged.as_ref().and_then(PipelineRecord::title) {
            for entry in txn.scan_records::<Self>(&[], None) {
                let (other, pipeline) = entry?;
                if other != *id && pipeline.title().as_ref() == Some(&title) {
                    versions.remarks.push(format!("both sites installed that version: remove this one or {other}"));
                }
            }
        }
        Ok(merged)
    }
}

impl Mirrored for Schedules {
    type Portable = ScheduleRecord;

    fn export(
        _: &dyn StateReader,
        _: &ScheduleId,
        schedule: ScheduleRecord,
    ) -> Result<Option<ScheduleRecord>, StateError> {
        Ok(Some(ScheduleRecord { request: None, ..schedule }))
    }

    fn import(
        txn: &mut StateTransaction<'_>,
        _: &Import,
        id: &ScheduleId,
        after: Option<ScheduleRecord>,
    ) -> Result<(), ApplyError> {
        let before = txn.get_record::<Self>(id)?;
        forget_request(txn, before.as_ref().and_then(|schedule| schedule.request.as_ref()));
        schedules::write_record::store(txn, id, before.as_ref(), after.as_ref())
    }

    fn title(_: &dyn StateReader, id: &ScheduleId, _: &ScheduleRecord) -> String {
        format!("The schedule {id}")
    }
}
