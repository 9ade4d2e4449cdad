//! API representation of batches.

use crate::{
    answers::scopes::page_of_merged,
    compute::runs::lookup::state_only,
    data::{
        encoding::{
            key_encoding,
            stored_records::{StateError, Table},
        },
        records::{
            batches::{BatchRecord, Batches, RunsByBatch},
            listing::ListScope,
            materials::Materials,
            runs::Runs,
        },
        state::{
            pagination::{PresentError, after, filtered_page},
            reader::TableReader as _,
        },
    },
    people::access::{
        question::{Action, Resource},
        subject::Subject,
    },
    storage::nodes::snapshot::ClusterSnapshot,
};
use microtome_proto::{
    BatchId, RunId,
    batch::{Batch, BatchFailure},
    limits::BATCH_FAILURES_LISTED_MAX,
    page::{Page, PageQuery},
    run::{Run, RunState},
};

impl ClusterSnapshot<'_> {
    /// Returns a batch, including its failures.
    ///
    /// # Errors
    /// Fails if the state cannot be read.
    pub fn batch(&self, caller: &Subject, id: &BatchId) -> Result<Option<Batch>, StateError> {
        let Some(record) = self.view.get_record::<Batches>(id)? else { return Ok(None) };
        let known = record.backlog.as_ref().map(|backlog| backlog.first_failures.clone());
        let mut batch = present_batch(id.clone(), record);
        if let Some(runs) = known {
            batch.failures = self.failures(caller, runs.into_iter().map(Ok))?.0;
        } else if batch.runs.failed > 0 {
            let prefix = key_encoding::numbered(id.as_str());
            let runs = self.view.scan_keys::<RunsByBatch>(&prefix, None).map(|key| Ok(key?.1));
            (batch.failures, batch.reason) = self.failures(caller, runs)?;
        }
        Ok(Some(batch))
    }

    /// Returns the first failed runs, and the failure reason of a run without inputs.
    fn failures(
        &self,
        caller: &Subject,
        runs: impl Iterator<Item = Result<RunId, StateError>>,
    ) -> Result<(Vec<BatchFailure>, Option<String>), StateError> {
        let (mut failures, mut reason) = (Vec::new(), None);
        for run in runs {
            let run = run?;
            let Some(record) = self.view.get_record::<Runs>(&run)?.filter(|record| record.state == RunState::Error)
            else {
                continue;
            };
            let is_readable = caller.may(self.view, Action::Read, Resource::Run(&record))?;
            let record = if is_readable { record } else { state_only(record) };
            let own_reason = record.reason_with_last_error();
            let Some(input) = record.inputs.into_iter().next() else {
                reason = own_reason;
                continue;
            };
            let name = self
                .view
                .get_record::<Materials>(&input)?
                .filter(|_| is_readable)
                .map(|input| input.spec.name)
                .unwrap_or_default();
            failures.push(BatchFailure { run, input, name, reason: own_reason.unwrap_or_default() });
            if failures.len() >= BATCH_FAILURES_LISTED_MAX {
                break;
            }
        }
        Ok((failures, reason))
    }

    /// Lists batches without their failures, newest first. Administrators see all, others their own.
    ///
    /// # Errors
    /// Fails if the state cannot be read or the query is invalid.
    pub fn batches(&self, caller: &Subject, query: &PageQuery) -> Result<Page<Batch>, PresentError> {
        if !caller.sees_everything() && self.has_scopes()? {
            let present =
                |id: BatchId| Ok(self.view.get_record::<Batches>(&id)?.map(|record| present_batch(id, record)));
            return self.own_batches(caller, query, present);
        }
        let is_visible = |_: &BatchId, batch: &BatchRecord| caller.may(self.view, Action::See, Resource::Batch(batch));
        let (entries, next_cursor) = filtered_page::<Batches>(self.view, &[], query, is_visible)?;
        let items = entries.into_iter().map(|(id, record)| present_batch(id, record)).collect();
        Ok(Page { items, next_cursor })
    }

    /// Lists the runs of a batch, oldest first, including previous runs whose results it reused.
    ///
    /// # Errors
    /// Fails if the state cannot be read or the query is invalid.
    pub fn runs_of(&self, caller: &Subject, batch: &BatchId, query: &PageQuery) -> Result<Page<Run>, PresentError> {
        let prefix = key_encoding::numbered(batch.as_str());
        let (entries, next_cursor) = filtered_page::<RunsByBatch>(self.view, &prefix, query, |_, ()| Ok(true))?;
        let items = self.runs_by_id(caller, entries.into_iter().map(|((_, run), ())| run))?;
        Ok(Page { items, next_cursor })
    }
}

fn present_batch(id: BatchId, record: BatchRecord) -> Batch {
    let seconds_left = seconds_left(&record);
    let BatchRecord { name, pipeline, parameters, state, runs, schedule, created_at, ended_at, backlog, .. } = record;
    let backlog = backlog.unwrap_or_default();
    let reason = backlog.stopped;
    Batch {
        id,
        name,
        pipeline,
        parameters,
        state,
        runs,
        failures: Vec::new(),
        reason,
        schedule,
        created_at,
        ended_at,
        skipped: backlog.skipped,
        seconds_left,
        notes: Vec::new(),
    }
}

pub(crate) fn seconds_left(BatchRecord { runs, created_at, last_end_at, backlog, .. }: &BatchRecord) -> Option<u64> {
    let awaited = backlog.as_ref().map_or(0, |backlog| backlog.awaited);
    let ended = (runs.done + runs.failed + awaited).saturating_sub(runs.earlier);
    if runs.open() == 0 || ended == 0 {
        return None;
    }
    Some((last_end_at.as_ref()?.millis_since(*created_at) * u64::from(runs.open())).div_ceil(1_000 * u64::from(ended)))
}

impl<'a> ClusterSnapshot<'a> {
    /// Lists the caller's batches.
    pub(crate) fn own_batches(
        &self,
        caller: &Subject,
        query: &PageQuery,
        present: impl Fn(BatchId) -> Result<Option<Batch>, StateError>,
    ) -> Result<Page<Batch>, PresentError> {
        let after = after::<Batches>(&[], query)?.map(|id| Batches::encode(&id));
        let owner = caller.owner();
        let ranges = owner.iter().map(|owner| self.in_scope(ListScope::BatchesOf(owner), after.clone())).collect();
        let (ids, next_cursor) = page_of_merged(ranges, query, |_: &BatchId| Ok(true))?;
        let mut items = Vec::with_capacity(ids.len());
        for id in ids {
            items.extend(present(id)?);
        }
        Ok(Page { items, next_cursor })
    }
}
