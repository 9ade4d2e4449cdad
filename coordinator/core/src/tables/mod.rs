//! Joins files with their attributes and results, a few rows at a time.

mod batch_lines;
mod columns;

use self::{
    batch_lines::BatchLines,
    columns::{Columns, Layout},
};
use crate::{
    access::Subject,
    batches::records::BatchRecord,
    listing::pagination::PresentError,
    materials::records::Materials,
    results::{of_slide::ResultFinder, outdated::Outdated, regions::RegionName},
    runs::records::RunRecord,
    selection::{Selected, rows::SelectedFile},
    state::reader::{SharedState, StateError, StateReader, TableReader as _},
};
use microtome_proto::{
    BatchId, MaterialId, RunId,
    table::{TableLine, TableRow},
};
use serde_json::json;
use std::collections::BTreeMap;

/// Files per step.
const STEP: usize = 200;

pub struct ResultTable {
    source: Source,
    columns: Columns,
    /// Files that have their rows.
    done: usize,
    notes: Vec<String>,
}

enum Source {
    Selection(Vec<SelectedFile>, ResultFinder),
    Batches(BatchLines),
}

/// A file, or a group of inputs, with what each analysis has found.
#[derive(Default)]
struct Line {
    inputs: Vec<MaterialId>,
    name: String,
    /// The first input, unless it is gone or hidden.
    file: Option<SelectedFile>,
    /// Each with the prefix of its columns.
    findings: Vec<(String, Finding)>,
}

enum Finding {
    Run(RunId, Box<RunRecord>, Vec<Outdated>),
    NoRun { state: &'static str, reason: Option<String> },
}

impl ResultTable {
    pub fn of_selection(mut selected: Selected, pipeline: Option<String>) -> Self {
        selected.sort_by_path();
        let columns = Columns::new(Layout::Study { expected: pipeline.clone() });
        Self {
            source: Source::Selection(selected.files, ResultFinder::new(pipeline)),
            columns,
            done: 0,
            notes: selected.notes,
        }
    }

    pub fn of_batches(batches: Vec<(BatchId, BatchRecord)>) -> Self {
        let count = batches.len();
        let lines = BatchLines::new(batches);
        let mut columns = Columns::new(Layout::Batches);
        (0..count).for_each(|batch| columns.reserve(&lines.prefix(batch)));
        Self { notes: lines.notes(), source: Source::Batches(lines), columns, done: 0 }
    }

    /// Returns the next lines of the response. The last call returns the end.
    pub fn step(&mut self, state: &impl SharedState, caller: &Subject) -> Result<Vec<TableLine>, PresentError> {
        let total = match &mut self.source {
            Source::Selection(files, _) => files.len(),
            Source::Batches(lines) => match lines.gather(state)? {
                Some(total) => total,
                None => return Ok(vec![TableLine::Progress(0.0)]),
            },
        };
        let mut lines = Vec::new();
        for _ in 0..STEP.min(total - self.done) {
            lines.extend(state.briefly(|view| self.next_rows(view, caller))?.into_iter().map(TableLine::Row));
            self.columns.check_count()?;
        }
        if self.done < total {
            lines.push(TableLine::Progress(self.done as f64 / total as f64));
        } else {
            if let Source::Selection(_, finder) = &self.source
                && !finder.of_several_slides.is_empty()
            {
                let count = finder.of_several_slides.len();
                self.notes.push(format!(
                    "runs that belong to no single slide are left out: {count}. 'batches table' has them"
                ));
            }
            lines.push(TableLine::End(self.columns.end(std::mem::take(&mut self.notes))));
        }
        Ok(lines)
    }

    fn next_rows(&mut self, view: &dyn StateReader, caller: &Subject) -> Result<Vec<TableRow>, StateError> {
        let mut line = match &mut self.source {
            Source::Selection(files, finder) => line_of_file(view, caller, finder, &files[self.done])?,
            Source::Batches(lines) => lines.line(view, caller, self.done)?,
        };
        self.done += 1;
        let mut rows = BTreeMap::<String, (RegionName, TableRow)>::new();
        for (prefix, finding) in std::mem::take(&mut line.findings) {
            let region = match &finding {
                Finding::Run(_, run, _) => RegionName::of(run),
                Finding::NoRun { .. } => RegionName::default(),
            };
            let (shown, row) = rows.entry(region.identity()).or_default();
            match finding {
                Finding::Run(id, mut run, outdated) => {
                    // A current result has the region's present name and class.
                    if shown.name.is_empty() || (outdated.is_empty() && !region.class.is_empty()) {
                        *shown = region;
                    }
                    run.warn_of(&outdated);
                    self.columns.add_run(row, &prefix, &id, &run, !outdated.is_empty());
                    if line.inputs.len() < run.inputs.len() {
                        self.columns.add_companions(row, &prefix, &names_of_others(view, &run, &line.inputs)?);
                    }
                }
                Finding::NoRun { state, reason } => {
                    self.columns.add_state(row, &prefix, None, json!(state), reason.as_deref());
                }
            }
        }
        let mut rows: Vec<_> = rows.into_values().collect();
        if rows.is_empty() {
            rows.push(Default::default());
        }
        rows.sort_by(|(one, _), (other, _)| one.cmp(other));
        for (region, row) in &mut rows {
            self.columns.add_file(row, &line, region);
        }
        Ok(rows.into_iter().map(|(_, row)| row).collect())
    }
}

fn line_of_file(
    view: &dyn StateReader,
    caller: &Subject,
    finder: &mut ResultFinder,
    file: &SelectedFile,
) -> Result<Line, StateError> {
    let mut findings = Vec::new();
    for result in finder.results_of(view, caller, &file.id)? {
        findings
            .push((format!("{}.", result.analysis), Finding::Run(result.id, Box::new(result.run), result.outdated)));
    }
    Ok(Line { inputs: vec![file.id.clone()], name: file.name.clone(), file: Some(file.clone()), findings })
}

fn names_of_others(view: &dyn StateReader, run: &RunRecord, own: &[MaterialId]) -> Result<Vec<String>, StateError> {
    let mut names = Vec::new();
    for input in run.inputs.iter().filter(|input| !own.contains(input)) {
        names.extend(view.get_record::<Materials>(input)?.map(|file| file.spec.name));
    }
    Ok(names)
}
