//! Collects the inputs of batches with their runs, also those that have no run.

use super::{Finding, Line};
use crate::{
    compute::{
        batches::steps::{NO_SLIDE, OWN_OUTPUT},
        results::{of_slide::slide_of, outdated::Judge},
        runs::lookup::state_only,
    },
    data::{
        encoding::{key_encoding, stored_records::StateError},
        records::{
            batches::{BacklogPage, BacklogPages, BatchRecord, RunsByBatch},
            materials::{Materials, MaterialsByAge},
            runs::Runs,
        },
        state::reader::{SharedState, StateReader, TableReader as _},
    },
    laboratory::search::rows::{DescriptionReader, SelectedFile},
    people::access::{Action, Resource, Subject},
};
use microtome_proto::{BatchId, MaterialId, RunId, batch::BatchState};
use std::collections::BTreeMap;

/// Runs per read of the state.
const STEP: usize = 1_000;

#[derive(Default)]
struct Gathered {
    name: String,
    /// Each with the position of its batch.
    runs: Vec<(usize, RunId)>,
    /// The batches that have no run for it, each with the reason if it has skipped it.
    without_run: Vec<(usize, Option<String>)>,
}

/// How far a batch has been read.
enum Stage {
    RunsAfter(Option<RunId>),
    Page(u32),
}

pub(super) struct BatchLines {
    batches: Vec<(BatchId, BatchRecord)>,
    current: usize,
    stage: Stage,
    by_inputs: BTreeMap<Vec<MaterialId>, Gathered>,
    sorted: Vec<(Vec<MaterialId>, Gathered)>,
    judge: Judge,
    places: DescriptionReader,
}

impl BatchLines {
    pub(super) fn new(batches: Vec<(BatchId, BatchRecord)>) -> Self {
        Self {
            batches,
            current: 0,
            stage: Stage::RunsAfter(None),
            by_inputs: BTreeMap::new(),
            sorted: Vec::new(),
            judge: Judge::default(),
            places: DescriptionReader::default(),
        }
    }

    pub(super) fn prefix(&self, batch: usize) -> String {
        if self.batches.len() > 1 { format!("{}.", self.batches[batch].0) } else { String::new() }
    }

    pub(super) fn notes(&self) -> Vec<String> {
        let mut notes = Vec::new();
        for (id, batch) in &self.batches {
            let skipped = batch.backlog.iter().flat_map(|backlog| &backlog.skipped);
            notes.extend(skipped.map(|(reason, count)| format!("{id} has skipped {count}: {reason}")));
        }
        notes
    }

    /// Reads some more. Returns the number of lines once all are known.
    pub(super) fn gather(&mut self, state: &impl SharedState) -> Result<Option<usize>, StateError> {
        if self.current < self.batches.len() {
            state.briefly(|view| self.read_more(view))?;
            return Ok(None);
        }
        if self.sorted.is_empty() {
            self.sorted.extend(std::mem::take(&mut self.by_inputs));
            self.sorted.sort_by(|one, other| one.1.name.cmp(&other.1.name));
        }
        Ok(Some(self.sorted.len()))
    }

    fn read_more(&mut self, view: &dyn StateReader) -> Result<(), StateError> {
        let batch = self.batches[self.current].0.clone();
        match std::mem::replace(&mut self.stage, Stage::Page(0)) {
            Stage::RunsAfter(after) => {
                let after = after.map(|run| (batch.clone(), run));
                for key in
                    view.scan_keys::<RunsByBatch>(&key_encoding::numbered(batch.as_str()), after.as_ref()).take(STEP)
                {
                    let (_, id) = key?;
                    if let Some(run) = view.get_record::<Runs>(&id)? {
                        let line = self.by_inputs.entry(run.inputs).or_default();
                        line.name = run.name;
                        line.runs.push((self.current, id.clone()));
                    }
                    self.stage = Stage::RunsAfter(Some(id));
                }
            }
            Stage::Page(number) => {
                if let Some(page) = view.get_record::<BacklogPages>(&(batch, number))? {
                    self.add_files_without_run(view, &page)?;
                    self.stage = Stage::Page(number + 1);
                } else {
                    self.current += 1;
                    self.stage = Stage::RunsAfter(None);
                }
            }
        }
        Ok(())
    }

    fn add_files_without_run(&mut self, view: &dyn StateReader, page: &BacklogPage) -> Result<(), StateError> {
        let size = self.batches[self.current].1.backlog.as_ref().map_or(1, |backlog| backlog.group_size as usize);
        for group in page.sequences.chunks(size) {
            let reason = page.skipped.get(&group[0]);
            let mut inputs = Vec::new();
            for sequence in group {
                inputs.extend(view.get_record::<MaterialsByAge>(sequence)?);
            }
            // The notes count these.
            if inputs.is_empty() || reason.is_some_and(|reason| reason == NO_SLIDE || reason == OWN_OUTPUT) {
                continue;
            }
            let line = self.by_inputs.entry(inputs.clone()).or_default();
            if line.runs.last().is_none_or(|(batch, _)| *batch != self.current) {
                line.name = view.get_record::<Materials>(&inputs[0])?.map(|file| file.spec.name).unwrap_or_default();
                line.without_run.push((self.current, reason.cloned()));
            }
        }
        Ok(())
    }

    pub(super) fn line(
        &mut self,
        view: &dyn StateReader,
        caller: &Subject,
        position: usize,
    ) -> Result<Line, StateError> {
        let (inputs, gathered) = &self.sorted[position];

        let mut line = Line { inputs: inputs.clone(), ..Line::default() };
        if let Some(first) = inputs.first() {
            line.file = SelectedFile::load(view, caller, first, &mut self.places)?;
            line.name = line.file.as_ref().map(|file| file.name.clone()).unwrap_or_default();
        }
        for (batch, id) in &gathered.runs {
            let Some(mut run) = view.get_record::<Runs>(id)? else { continue };
            let mut outdated = Vec::new();
            if caller.may(view, Action::Read, Resource::Run(&run))? {
                outdated = self.judge.reasons(view, &run)?;
            } else {
                run = state_only(run);
            }
            if run.options.input_folder.is_some() {
                line.file = None;
            } else if inputs.len() > 1 {
                // The attributes of one of several slides would pass for those of all.
                line.file = match slide_of(view, &run)? {
                    Some(slide) => SelectedFile::load(view, caller, slide, &mut self.places)?,
                    None => None,
                };
            }
            line.name.clone_from(&run.name);
            line.findings.push((self.prefix(*batch), Finding::Run(id.clone(), Box::new(run), outdated)));
        }
        for (batch, skipped) in &gathered.without_run {
            let record = &self.batches[*batch].1;
            let state = match record.state {
                _ if skipped.is_some() => "skipped",
                BatchState::Running => "waiting",
                BatchState::Canceled => "canceled",
                BatchState::Done => "error",
            };
            let reason = skipped.clone().or_else(|| record.backlog.as_ref()?.stopped.clone());
            line.findings.push((self.prefix(*batch), Finding::NoRun { state, reason }));
        }
        Ok(line)
    }
}
