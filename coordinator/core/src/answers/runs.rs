//! API representation of runs.

use crate::{
    answers::scopes::page_of_merged,
    compute::{
        results::{of_slide::ResultFinder, outdated::Judge},
        runs::{
            large_regions::without_large_regions,
            lookup::state_only,
            needs::{NeedsCache, RunNeeds},
            readiness::{NotReady, eligible_nodes},
            slots::RunSlots,
        },
    },
    data::{
        encoding::stored_records::{StateError, Table},
        records::{
            listing::ListScope,
            runs::{RunOptions, RunRecord, Runs},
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
    storage::{
        nodes::{plan_context::PlanContext, snapshot::ClusterSnapshot},
        placement::room::Room,
    },
};
use microtome_proto::{
    MaterialId, RunId,
    internal::RunBeat,
    page::{Page, PageQuery},
    run::{Progress, Run, RunState, SlideResult},
};

impl ClusterSnapshot<'_> {
    /// Returns a run, with only its state unless the caller may read it.
    ///
    /// # Errors
    /// Fails if the state cannot be read.
    pub fn run(&self, caller: &Subject, id: &RunId) -> Result<Option<Run>, StateError> {
        let Some(record) = self.view.get_record::<Runs>(id)? else { return Ok(None) };
        let mut run = self.present_run_to(caller, &mut Judge::default(), id.clone(), record)?;
        self.explain_waits(std::slice::from_mut(&mut run))?;
        Ok(Some(run))
    }

    /// Like [`Self::run`], for a list. Skips those that do not exist.
    pub fn runs_by_id(&self, caller: &Subject, ids: impl IntoIterator<Item = RunId>) -> Result<Vec<Run>, StateError> {
        let mut runs = Vec::new();
        let mut judge = Judge::default();
        for id in ids {
            runs.extend(
                self.view
                    .get_record::<Runs>(&id)?
                    .map(|record| self.present_in_list(caller, &mut judge, id, record))
                    .transpose()?,
            );
        }
        self.explain_waits(&mut runs)?;
        Ok(runs)
    }

    /// A slide's result of each analysis, for each region.
    pub fn results_of(&self, caller: &Subject, slide: &MaterialId) -> Result<Vec<SlideResult>, StateError> {
        let mut results = Vec::new();
        for mut found in ResultFinder::default().results_of(self.view, caller, slide)? {
            found.run.warn_of(&found.outdated);
            let mut run = self.present_run(found.id, for_list(found.run))?;
            if run.state == RunState::Waiting {
                self.explain_waits(std::slice::from_mut(&mut run))?;
            }
            results.push(SlideResult::new(
                found.analysis,
                found.outdated.iter().map(ToString::to_string).collect(),
                run,
            ));
        }
        Ok(results)
    }

    fn present_in_list(
        &self,
        caller: &Subject,
        judge: &mut Judge,
        id: RunId,
        record: RunRecord,
    ) -> Result<Run, StateError> {
        self.present_run_to(caller, judge, id, for_list(record))
    }

    fn present_run_to(
        &self,
        caller: &Subject,
        judge: &mut Judge,
        id: RunId,
        mut record: RunRecord,
    ) -> Result<Run, StateError> {
        if !caller.may(self.view, Action::Read, Resource::Run(&record))? {
            // The program writes the label of its progress.
            return Ok(Run { progress: Progress::default(), ..self.present_run(id, state_only(record))? });
        }
        if record.result.is_some() {
            let reasons = judge.reasons(self.view, &record)?;
            record.warn_of(&reasons);
        }
        self.present_run(id, record)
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
        let mut judge = Judge::default();
        let mut items: Vec<_> = entries
            .into_iter()
            .map(|(id, record)| self.present_in_list(caller, &mut judge, id, record))
            .collect::<Result<_, _>>()?;
        self.explain_waits(&mut items)?;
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
            reason: record.reason,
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

    /// Sets the reason of the runs that wait, which is what the planner finds for them.
    pub(crate) fn explain_waits(&self, runs: &mut [Run]) -> Result<(), StateError> {
        let mut waiting = runs.iter_mut().filter(|run| run.state == RunState::Waiting).peekable();
        if waiting.peek().is_none() {
            return Ok(());
        }
        let (statuses, mut needs_cache) = (self.statuses()?, NeedsCache::default());
        let ctx = PlanContext::of(self, &statuses)?;
        let room = Room::load_with_trash(self.view, &statuses)?;
        let slots = RunSlots::count(&ctx, &mut needs_cache)?;
        for run in waiting {
            let Some(record) = self.view.get_record::<Runs>(&run.id)? else { continue };
            let needs = needs_cache.get(self.view, &record.options)?;
            let waits = match eligible_nodes(&ctx, &room, &run.id, &record, &needs)? {
                Err(NotReady::Never(reason)) => reason,
                Err(NotReady::WaitsFor(cause)) => format!("waiting for {cause}"),
                Ok(_) if slots.is_at_limit(&record) => {
                    "waiting for another run of the same user to end (runs_per_user_max)".to_owned()
                }
                Ok(nodes) if nodes.iter().all(|node| slots.is_held_by_paused_runs(node.id, &needs)) => {
                    format!("waiting for {}, which paused runs hold: resume or cancel them", needs.amounts)
                }
                Ok(nodes) => {
                    let is_local = nodes.iter().any(|node| node.inputs_missing < record.inputs.len());
                    let place = if is_local { " on a node that holds its inputs" } else { "" };
                    let amounts =
                        record.options.package.map(|_| format!(", with {}", needs.amounts)).unwrap_or_default();
                    format!("waiting for a free slot{place}{amounts}")
                }
            };
            run.reason = Some(match &run.reason {
                Some(reason) => format!("{waits}; attempt {} ended: {reason}", run.attempts),
                None => waits,
            });
        }
        Ok(())
    }

    /// Returns why no node can ever execute a run with these options, if that is known.
    ///
    /// # Errors
    /// Fails if the state cannot be read.
    pub fn too_large_reason(&self, options: &RunOptions) -> Result<Option<String>, StateError> {
        if options.package.is_none() {
            return Ok(None);
        }
        Ok(RunNeeds::of(self.view, options)?.too_large_for(&self.statuses()?))
    }
}

fn for_list(record: RunRecord) -> RunRecord {
    let reason = record.reason_with_last_error();
    RunRecord { reason, parameters: without_large_regions(record.parameters), ..record }
}

impl<'a> ClusterSnapshot<'a> {
    /// Lists the runs that the caller submitted or whose inputs the caller may all read.
    pub(crate) fn readable_runs(&self, caller: &Subject, query: &PageQuery) -> Result<Page<Run>, PresentError> {
        let after = after::<Runs>(&[], query)?.map(|id| Runs::encode(&id));
        let mut ranges = Vec::new();
        if let Some(owner) = caller.owner() {
            ranges.push(self.in_scope(ListScope::RunsOf(&owner), after.clone()));
            ranges.push(self.in_scope(ListScope::RunsOnMaterialsOf(&owner), after.clone()));
        }
        for space in self.readable_spaces(caller)? {
            ranges.push(self.in_scope(ListScope::RunsInSpace(&space), after.clone()));
        }
        for team in self.teams_of(caller)? {
            ranges.push(self.in_scope(ListScope::RunsOfTeam(&team), after.clone()));
        }
        let (ids, next_cursor) = page_of_merged(ranges, query, |id: &RunId| {
            let record = self.view.get_record::<Runs>(id)?;
            record.map_or(Ok(false), |record| caller.may(self.view, Action::See, Resource::Run(&record)))
        })?;
        let items = self.runs_by_id(caller, ids)?;
        Ok(Page { items, next_cursor })
    }
}
