//! API representation of runs.

use super::{
    needs::RunNeeds,
    records::{RunOptions, RunRecord, Runs},
};
use crate::core::{
    access::{Action, Resource, Subject},
    listing::pagination::{PresentError, filtered_page},
    materials::records::Materials,
    nodes::status::NodeStatuses,
    state::reader::{StateError, TableReader as _},
    view_context::ClusterSnapshot,
};
use microtome_proto::{
    RunId,
    internal::RunBeat,
    page::{Page, PageQuery},
    run::{Progress, Run, RunState, Tails},
};

impl ClusterSnapshot<'_> {
    /// Returns a run, with only its state unless the caller may read it.
    ///
    /// # Errors
    /// Fails if the state cannot be read.
    pub fn run(&self, caller: &Subject, id: &RunId) -> Result<Option<Run>, StateError> {
        self.view.get_record::<Runs>(id)?.map(|record| self.present_run_to(caller, id.clone(), record)).transpose()
    }

    fn present_run_to(&self, caller: &Subject, id: RunId, record: RunRecord) -> Result<Run, StateError> {
        match caller.may(self.view, Action::Read, Resource::Run(&record))? {
            true => self.present_run(id, record),
            // The program writes the label of its progress.
            false => Ok(Run { progress: Progress::default(), ..self.present_run(id, state_only(record))? }),
        }
    }

    /// Lists the runs that the caller submitted or whose inputs the caller may all read, newest first. Omits shards.
    ///
    /// # Errors
    /// Fails if the state cannot be read or the query is invalid.
    pub fn runs(&self, caller: &Subject, query: &PageQuery) -> Result<Page<Run>, PresentError> {
        if !caller.sees_everything() && self.has_scopes()? {
            return self.readable_runs(caller, query);
        }
        let is_visible = |_: &RunId, run: &RunRecord| {
            Ok(run.shard_of().is_none() && caller.may(self.view, Action::See, Resource::Run(run))?)
        };
        let (entries, next_cursor) = filtered_page::<Runs>(self.view, &[], query, is_visible)?;
        let items = entries
            .into_iter()
            .map(|(id, record)| self.present_run_to(caller, id, record))
            .collect::<Result<_, _>>()?;
        Ok(Page { items, next_cursor })
    }

    pub(crate) fn present_run(&self, id: RunId, record: RunRecord) -> Result<Run, StateError> {
        let beat = self.heartbeat_of(&id, &record);
        let progress = match record.state {
            RunState::Done => Progress { value: 1.0, label: "done".to_owned() },
            state if state.is_final() => Progress::default(),
            _ => match beat {
                Some(beat) => beat.progress.clone(),
                None => self.shard_progress(&record)?,
            },
        };
        let part_of = record.shard_of().map(|(parent, _)| parent.clone());
        let parts = record.shards().to_vec();
        let reason = match record.state {
            RunState::Waiting => Some(self.wait_reason(&record)?),
            _ => record.reason,
        };
        Ok(Run {
            id,
            pipeline: record.pipeline,
            name: record.name,
            inputs: record.inputs,
            parameters: record.parameters,
            state: record.state,
            progress,
            node: record.node,
            attempt: record.attempt,
            attempts: record.attempts,
            outputs: record.outputs,
            result: record.result,
            reason,
            logs: record.logs,
            priority: record.options.priority,
            parts,
            part_of,
            batch: record.options.batch,
            bytes_moved: beat.map_or(record.bytes_moved, |beat| beat.bytes_moved),
            created_at: record.created_at,
            started_at: record.started_at,
            ended_at: record.ended_at,
        })
    }

    /// Returns the latest heartbeat data for the current attempt.
    fn heartbeat_of(&self, id: &RunId, record: &RunRecord) -> Option<&RunBeat> {
        if record.state.is_final() {
            return None;
        }
        let beat = self.observations.observation(record.node.as_ref()?)?.runs.get(id)?;
        (beat.attempt == record.attempt).then_some(beat)
    }

    /// Returns the average progress of a split run's shards.
    fn shard_progress(&self, parent: &RunRecord) -> Result<Progress, StateError> {
        let mut sum = 0.0;
        for shard in parent.shards() {
            let Some(record) = self.view.get_record::<Runs>(shard)? else { continue };
            let beat = self.heartbeat_of(shard, &record).map_or(0.0, |beat| beat.progress.value);
            sum += if record.state == RunState::Done { 1.0 } else { beat };
        }
        let count = parent.shards().len();
        if count == 0 {
            return Ok(Progress::default());
        }
        Ok(Progress { value: sum / count as f64, label: format!("on {count} nodes at once") })
    }

    fn wait_reason(&self, record: &RunRecord) -> Result<String, StateError> {
        for input in &record.inputs {
            let material = self.view.get_record::<Materials>(input)?;
            if material.is_none_or(|material| material.blake3.is_none()) {
                return Ok(format!("waiting for input {input}, which is still being uploaded"));
            }
        }
        let mut waits = "waiting for a free slot on a node that holds its inputs".to_owned();
        if record.options.package.is_some() {
            let needs = RunNeeds::of(self.view, &record.options)?;
            waits = match needs.missing_node(&self.all_statuses()?) {
                Some(node) => format!("waiting for {node}"),
                None => format!("{waits}, with {}", needs.amounts),
            };
        }
        Ok(match &record.reason {
            Some(reason) => format!("{waits}; attempt {} ended: {reason}", record.attempts),
            None => waits,
        })
    }

    /// Returns why no node can ever execute a run with these options, if that is known.
    ///
    /// # Errors
    /// Fails if the state cannot be read.
    pub fn too_large_reason(&self, options: &RunOptions) -> Result<Option<String>, StateError> {
        if options.package.is_none() {
            return Ok(None);
        }
        Ok(RunNeeds::of(self.view, options)?.too_large_for(&self.all_statuses()?))
    }

    fn all_statuses(&self) -> Result<NodeStatuses<'_>, StateError> {
        NodeStatuses::all(self.view, self.observations, self.now_ms, self.timing)
    }
}

/// Removes all that may come from a run's inputs. A run of a batch is named after its input.
pub(crate) fn state_only(run: RunRecord) -> RunRecord {
    let withheld = || "its results are withheld, because you may no longer read all its inputs".to_owned();
    RunRecord {
        name: run.pipeline.clone(),
        parameters: serde_json::json!({}),
        outputs: Vec::new(),
        result: None,
        logs: Tails::default(),
        reason: if run.was_stopped() { run.reason.clone() } else { run.state.is_final().then(withheld) },
        ..run
    }
}
