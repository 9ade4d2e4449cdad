//! Joins files with their attributes and results, a few rows at a time.

mod batch_lines;
mod columns;
mod described;
pub mod marks;
mod versions;

pub use marks::PixelSize;

use crate::{
    compute::{
        results::{of_slide::ResultFinder, outdated::Outdated, regions::RegionName},
        selection::Selected,
    },
    data::{
        encoding::stored_records::StateError,
        records::{batches::BatchRecord, materials::Materials, runs::RunRecord},
        state::{
            pagination::PresentError,
            reader::{SharedState, StateReader, TableReader as _},
        },
    },
    laboratory::search::rows::SelectedFile,
    people::access::Subject,
};
use batch_lines::BatchLines;
use columns::{Columns, Layout};
use described::DescribedAttributes;
use marks::MarkRows;
use microtome_proto::{
    BatchId, MaterialId, RunId,
    search::MaterialKind,
    table::{TableLine, TableQuery, TableRow},
};
use serde_json::{Value, json};
use std::collections::BTreeMap;
use versions::Versions;

/// Files per step.
const STEP: usize = 200;
/// A step ends after the file with which it has this many rows.
const STEP_ROWS: usize = 2_000;

pub struct ResultTable {
    source: Source,
    /// Empty for batches.
    files: Vec<SelectedFile>,
    columns: Columns,
    /// Files that have their rows.
    done: usize,
    notes: Vec<String>,
}

enum Source {
    Results(ResultFinder, Versions),
    Marks(MarkRows),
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
    pub fn of_selection(mut selected: Selected, query: &TableQuery) -> Self {
        selected.sort_by_path();
        let described = (query.described == Some(true)).then(|| DescribedAttributes::new(selected.columns.described));
        let mut columns = Columns::new(Layout::Study { expected: query.pipeline.clone() }, described);
        let source = if query.marks == Some(true) {
            columns.add_mark(&mut TableRow::new(), marks::COLUMNS.into_iter().map(|name| (name, Value::Null)));
            Source::Marks(MarkRows::default())
        } else {
            if query.described == Some(true) {
                selected.notes.extend(note_on_other_files(&selected.files));
            }
            Source::Results(ResultFinder::new(query.pipeline.clone()), Versions::new(query))
        };
        Self { source, files: selected.files, columns, done: 0, notes: selected.notes }
    }

    pub fn of_batches(batches: Vec<(BatchId, BatchRecord)>, query: &TableQuery) -> Self {
        let count = batches.len();
        let lines = BatchLines::new(batches);
        let mut columns =
            Columns::new(Layout::Batches, (query.described == Some(true)).then(DescribedAttributes::default));
        (0..count).for_each(|batch| columns.reserve(&lines.prefix(batch)));
        Self { notes: lines.notes(), source: Source::Batches(lines), files: Vec::new(), columns, done: 0 }
    }

    /// Returns the slides whose pixel size the next step needs.
    pub fn unknown_pixel_sizes(&self, state: &impl SharedState) -> Result<Vec<MaterialId>, StateError> {
        let Source::Marks(marks) = &self.source else { return Ok(Vec::new()) };
        let mut unknown = Vec::new();
        for file in self.files[self.done..].iter().take(STEP) {
            if !marks.pixel_sizes.contains_key(&file.id) && marks::has_annotations(state, file)? {
                unknown.push(file.id.clone());
            }
        }
        Ok(unknown)
    }

    pub fn set_pixel_sizes(&mut self, sizes: Vec<(MaterialId, PixelSize)>) {
        if let Source::Marks(marks) = &mut self.source {
            marks.pixel_sizes.extend(sizes);
        }
    }

    /// Returns the next lines of the response. The last call returns the end.
    pub fn step(&mut self, state: &impl SharedState, caller: &Subject) -> Result<Vec<TableLine>, PresentError> {
        let total = match &mut self.source {
            Source::Batches(lines) => match lines.gather(state)? {
                Some(total) => total,
                None => return Ok(vec![TableLine::Progress(0.0)]),
            },
            _ => self.files.len(),
        };
        let mut lines = Vec::new();
        let end = total.min(self.done + STEP);
        while self.done < end && lines.len() < STEP_ROWS {
            lines.extend(self.next_rows(state, caller)?.into_iter().map(TableLine::Row));
            self.done += 1;
            self.columns.check_count()?;
        }
        if self.done < total {
            lines.push(TableLine::Progress(self.done as f64 / total as f64));
        } else {
            let notes = self.take_notes();
            lines.push(TableLine::End(self.columns.end(notes)));
        }
        Ok(lines)
    }

    fn take_notes(&mut self) -> Vec<String> {
        let mut notes = std::mem::take(&mut self.notes);
        match &self.source {
            Source::Results(finder, versions) => {
                let count = finder.of_several_slides.len();
                if count > 0 {
                    notes.push(format!(
                        "runs that belong to no single slide are left out: {count}. 'batches table' has them"
                    ));
                }
                notes.extend(versions.note());
            }
            Source::Marks(marks) => notes.extend(marks.notes()),
            Source::Batches(_) => {}
        }
        notes
    }

    fn next_rows(&mut self, state: &impl SharedState, caller: &Subject) -> Result<Vec<TableRow>, StateError> {
        let line = match &mut self.source {
            Source::Batches(lines) => state.briefly(|view| lines.line(view, caller, self.done))?,
            Source::Results(finder, versions) => {
                let mut line = Line::of(&self.files[self.done]);
                state.briefly(|view| line.add_results(view, caller, finder, versions))?;
                line
            }
            Source::Marks(marks) => {
                let line = Line::of(&self.files[self.done]);
                let mut rows = Vec::new();
                for values in marks.of(state, caller, &self.files[self.done])? {
                    let mut row = TableRow::new();
                    self.columns.add_file(&mut row, &line, &RegionName::default());
                    self.columns.add_mark(&mut row, marks::COLUMNS.into_iter().zip(values));
                    rows.push(row);
                }
                return Ok(rows);
            }
        };
        state.briefly(|view| self.rows_of(view, line))
    }

    /// Returns a row for each region.
    fn rows_of(&mut self, view: &dyn StateReader, mut line: Line) -> Result<Vec<TableRow>, StateError> {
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

impl Line {
    fn of(file: &SelectedFile) -> Self {
        Self { inputs: vec![file.id.clone()], name: file.name.clone(), file: Some(file.clone()), findings: Vec::new() }
    }

    fn add_results(
        &mut self,
        view: &dyn StateReader,
        caller: &Subject,
        finder: &mut ResultFinder,
        versions: &mut Versions,
    ) -> Result<(), StateError> {
        for result in finder.results_of(view, caller, &self.inputs[0])? {
            if let Some(name) = versions.name(view, caller, finder, &result)? {
                self.findings
                    .push((format!("{name}."), Finding::Run(result.id, Box::new(result.run), result.outdated)));
            }
        }
        Ok(())
    }
}

/// A download from a portal has logs and checksums beside its slides, which would count as patients without values.
fn note_on_other_files(files: &[SelectedFile]) -> Option<String> {
    let others = files.iter().filter(|file| file.kind != MaterialKind::Slide).count();
    if others == 0 || others == files.len() {
        return None;
    }
    Some(format!("files that are no slides have rows too: {others}. The filter 'kind = slide' leaves them out"))
}

fn names_of_others(view: &dyn StateReader, run: &RunRecord, own: &[MaterialId]) -> Result<Vec<String>, StateError> {
    let mut names = Vec::new();
    for input in run.inputs.iter().filter(|input| !own.contains(input)) {
        names.extend(view.get_record::<Materials>(input)?.map(|file| file.spec.name));
    }
    Ok(names)
}
