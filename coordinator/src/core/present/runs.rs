//! API representation of runs.

use super::{PresentError, Scene, page::page_of};
use crate::core::{
    access::Principal,
    tables::{Materials, RunRecord, Runs},
    view::{Typed, ViewError},
};
use microtome_proto::{
    RunId,
    internal::RunBeat,
    page::{Page, PageQuery},
    run::{Progress, Run, RunState},
};

impl Scene<'_> {
    /// Returns a run.
    ///
    /// # Errors
    /// Fails if the state cannot be read.
    pub fn run(&self, id: &RunId) -> Result<Option<Run>, ViewError> {
        self.view.get_record::<Runs>(id)?.map(|record| self.present_run(id.clone(), record)).transpose()
    }

    /// Lists the runs that the caller submitted or whose inputs the caller may all read, newest first. Omits shards.
    ///
    /// # Errors
    /// Fails if the state cannot be read or the query is invalid.
    pub fn runs(&self, asker: &Principal, query: &PageQuery) -> Result<Page<Run>, PresentError> {
        let everything = asker.is_administrator(self.view)?;
        if !everything && self.has_scopes()? {
            return self.readable_runs(asker, query);
        }
        let is_shown = |_: &RunId, run: &RunRecord| {
            Ok(run.part_of().is_none() && (everything || asker.rights_on_run(self.view, run)?.read))
        };
        let (entries, next_cursor) = page_of::<Runs>(self.view, &[], query, is_shown)?;
        let items = entries.into_iter().map(|(id, record)| self.present_run(id, record)).collect::<Result<_, _>>()?;
        Ok(Page { items, next_cursor })
    }

    pub(super) fn present_run(&self, id: RunId, record: RunRecord) -> Result<Run, ViewError> {
        let beat = self.beat_of(&id, &record);
        let progress = match record.state {
            RunState::Done => Progress { value: 1.0, label: "done".to_owned() },
            state if state.is_final() => Progress::default(),
            _ => match beat {
                Some(beat) => beat.progress.clone(),
                None => self.progress_of_parts(&record)?,
            },
        };
        let part_of = record.part_of().map(|(whole, _)| whole.clone());
        let parts = record.parts().to_vec();
        let reason = match record.state {
            RunState::Waiting => Some(self.waits_for(&record)?),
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
            priority: record.manner.priority,
            parts,
            part_of,
            batch: record.manner.batch,
            bytes_moved: beat.map_or(record.bytes_moved, |beat| beat.bytes_moved),
            created_at: record.created_at,
            started_at: record.started_at,
            ended_at: record.ended_at,
        })
    }

    /// Returns the latest heartbeat data for the current attempt.
    fn beat_of(&self, id: &RunId, record: &RunRecord) -> Option<&RunBeat> {
        if record.state.is_final() {
            return None;
        }
        let beat = self.observed.seen(record.node.as_ref()?)?.runs.get(id)?;
        (beat.attempt == record.attempt).then_some(beat)
    }

    /// Returns the average progress of a split run's shards.
    fn progress_of_parts(&self, whole: &RunRecord) -> Result<Progress, ViewError> {
        let mut sum = 0.0;
        for part in whole.parts() {
            let Some(record) = self.view.get_record::<Runs>(part)? else { continue };
            let beat = self.beat_of(part, &record).map_or(0.0, |beat| beat.progress.value);
            sum += if record.state == RunState::Done { 1.0 } else { beat };
        }
        let count = whole.parts().len();
        if count == 0 {
            return Ok(Progress::default());
        }
        Ok(Progress { value: sum / count as f64, label: format!("on {count} nodes at once") })
    }

    fn waits_for(&self, record: &RunRecord) -> Result<String, ViewError> {
        for input in &record.inputs {
            let material = self.view.get_record::<Materials>(input)?;
            if material.is_none_or(|material| material.blake3.is_none()) {
                return Ok(format!("waiting for input {input}, which is still being uploaded"));
            }
        }
        let waits = "waiting for a free slot on a node that holds its inputs";
        Ok(match &record.reason {
            Some(reason) => format!("{waits}; attempt {} ended: {reason}", record.attempts),
            None => waits.to_owned(),
        })
    }
}
