//! API representations of pipelines, batches and schedules.

use super::{ClusterSnapshot, PresentError, page::filtered_page};
use crate::core::{
    access::Principal,
    key_encoding,
    pipelines::{expand_schema, no_parameters},
    state_reader::{StateError, TableReader},
    tables::{
        BatchRecord, Batches, Materials, PipelineRecord, Pipelines, Runs, RunsByBatch, ScheduleRecord, Schedules,
    },
};
use microtome_proto::{
    BatchId, PipelineId, ScheduleId,
    batch::{Batch, BatchFailure, Schedule},
    limits::BATCH_FAILURES_LISTED_MAX,
    page::{Page, PageQuery},
    pipeline::{BUILT_IN, Pipeline, PipelineState},
    run::{Run, RunState},
};

impl ClusterSnapshot<'_> {
    /// Lists all pipelines, built-in ones first.
    ///
    /// # Errors
    /// Fails if the state cannot be read.
    pub fn pipelines(&self) -> Result<Vec<Pipeline>, StateError> {
        let mut all: Vec<_> = BUILT_IN.iter().map(|(name, description)| built_in(name, description)).collect();
        for entry in self.view.scan_records::<Pipelines>(&[], None) {
            let (id, record) = entry?;
            all.push(self.present_pipeline(&id, record)?);
        }
        Ok(all)
    }

    fn present_pipeline(&self, id: &PipelineId, record: PipelineRecord) -> Result<Pipeline, StateError> {
        let run = self.view.get_record::<Runs>(&record.run)?;
        let run = run.map(|run| self.present_run(record.run.clone(), run)).transpose()?;
        let state = match run.as_ref().map(|run| run.state) {
            _ if record.installed.is_some() => PipelineState::Ready,
            Some(RunState::Waiting) => PipelineState::Initializing,
            Some(state) if !state.is_final() => PipelineState::Installing,
            _ => PipelineState::Error,
        };
        let reason = run.as_ref().and_then(|run| run.reason.clone()).filter(|_| state != PipelineState::Ready);
        let progress = if state == PipelineState::Ready { 1.0 } else { run.map_or(0.0, |run| run.progress.value) };
        let pipeline = Pipeline {
            id: id.to_string(),
            name: String::new(),
            version: String::new(),
            description: String::new(),
            built_in: false,
            state,
            progress,
            reason,
            manifest: None,
            form: no_parameters(),
            package: Some(record.package),
            created_at: Some(record.created_at),
        };
        let Some(installed) = record.installed else { return Ok(pipeline) };
        let manifest = installed.manifest;
        Ok(Pipeline {
            name: manifest.title(),
            version: manifest.version.to_string(),
            description: manifest.description.clone(),
            form: expand_schema(self.view, installed.form, &[])?,
            manifest: Some(manifest),
            ..pipeline
        })
    }

    /// Returns a batch, including its failures.
    ///
    /// # Errors
    /// Fails if the state cannot be read.
    pub fn batch(&self, id: &BatchId) -> Result<Option<Batch>, StateError> {
        let Some(record) = self.view.get_record::<Batches>(id)? else { return Ok(None) };
        let mut batch = present_batch(id.clone(), record);
        if batch.runs.failed > 0 {
            (batch.failures, batch.reason) = self.failures(id)?;
        }
        Ok(Some(batch))
    }

    /// Returns the first failed runs, and the failure reason of a run without inputs.
    fn failures(&self, id: &BatchId) -> Result<(Vec<BatchFailure>, Option<String>), StateError> {
        let (mut failures, mut reason) = (Vec::new(), None);
        for entry in self.view.scan_keys::<RunsByBatch>(&key_encoding::numbered(id.as_str()), None) {
            let (_, run) = entry?;
            let Some(record) = self.view.get_record::<Runs>(&run)?.filter(|record| record.state == RunState::Error)
            else {
                continue;
            };
            let Some(input) = record.inputs.into_iter().next() else {
                reason = record.reason;
                continue;
            };
            let name = self.view.get_record::<Materials>(&input)?.map(|input| input.name).unwrap_or_default();
            failures.push(BatchFailure { run, input, name, reason: record.reason.unwrap_or_default() });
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
    pub fn batches(&self, caller: &Principal, query: &PageQuery) -> Result<Page<Batch>, PresentError> {
        let is_admin = caller.is_administrator(self.view)?;
        if !is_admin && self.has_scopes()? {
            let present =
                |id: BatchId| Ok(self.view.get_record::<Batches>(&id)?.map(|record| present_batch(id, record)));
            return self.own_batches(caller, query, present);
        }
        let is_visible = |_: &BatchId, batch: &BatchRecord| Ok(is_admin || caller.owns(batch.owner.as_ref()));
        let (entries, next_cursor) = filtered_page::<Batches>(self.view, &[], query, is_visible)?;
        let items = entries.into_iter().map(|(id, record)| present_batch(id, record)).collect();
        Ok(Page { items, next_cursor })
    }

    /// Lists the runs of a batch, oldest first, including previous runs whose results it reused.
    ///
    /// # Errors
    /// Fails if the state cannot be read or the query is invalid.
    pub fn runs_of(&self, batch: &BatchId, query: &PageQuery) -> Result<Page<Run>, PresentError> {
        let prefix = key_encoding::numbered(batch.as_str());
        let (entries, next_cursor) = filtered_page::<RunsByBatch>(self.view, &prefix, query, |_, ()| Ok(true))?;
        let mut items = Vec::new();
        for ((_, run), ()) in entries {
            items.extend(self.run(&run)?);
        }
        Ok(Page { items, next_cursor })
    }

    /// Lists schedules, oldest first. Administrators see all, others their own.
    ///
    /// # Errors
    /// Fails if the state cannot be read.
    pub fn schedules(&self, caller: &Principal) -> Result<Vec<Schedule>, StateError> {
        let is_admin = caller.is_administrator(self.view)?;
        let mut all = Vec::new();
        for entry in self.view.scan_records::<Schedules>(&[], None) {
            let (id, record) = entry?;
            if is_admin || caller.owns(record.owner.as_ref()) {
                all.push(present_schedule(id, record));
            }
        }
        Ok(all)
    }

    /// Returns a schedule.
    ///
    /// # Errors
    /// Fails if the state cannot be read.
    pub fn schedule(&self, id: &ScheduleId) -> Result<Option<Schedule>, StateError> {
        Ok(self.view.get_record::<Schedules>(id)?.map(|record| present_schedule(id.clone(), record)))
    }
}

fn built_in(name: &str, description: &str) -> Pipeline {
    Pipeline {
        id: name.to_owned(),
        name: name.to_owned(),
        version: env!("CARGO_PKG_VERSION").to_owned(),
        description: description.to_owned(),
        built_in: true,
        state: PipelineState::Ready,
        progress: 1.0,
        reason: None,
        manifest: None,
        form: no_parameters(),
        package: None,
        created_at: None,
    }
}

fn present_batch(id: BatchId, record: BatchRecord) -> Batch {
    let BatchRecord { name, pipeline, parameters, state, runs, schedule, created_at, ended_at, .. } = record;
    let (failures, reason) = (Vec::new(), None);
    Batch { id, name, pipeline, parameters, state, runs, failures, reason, schedule, created_at, ended_at }
}

fn present_schedule(id: ScheduleId, record: ScheduleRecord) -> Schedule {
    let definition = record.definition;
    Schedule {
        id,
        name: definition.name,
        cron: definition.cron,
        on_arrival: definition.on_arrival,
        after: definition.after,
        batch: definition.batch,
        overlap: definition.overlap,
        missed: definition.missed,
        enabled: !record.disabled,
        next_at: record.next_at.filter(|_| !record.disabled),
        last_batch: record.last_batch,
        reason: record.reason,
        created_at: record.created_at,
    }
}
