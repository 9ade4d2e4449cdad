//! Results as columns of a selection, such as `tissue.fraction`.

use super::columns::unknown;
use crate::{
    compute::{
        pipelines::resolve::resolve_pipeline,
        results::{
            figures::RUN_COLUMNS,
            of_slide::{ResultFinder, SlideResult},
            regions::region_in,
        },
    },
    data::{
        encoding::stored_records::StateError,
        state::{
            pagination::{PresentError, bad_query},
            reader::{SharedState, StateReader},
        },
    },
    laboratory::search::{result_cache::ResultCell, rows::SelectedFile, visible::VisibleIndex},
    people::access::Subject,
};
use microtome_proto::search::MaterialKind;
use serde_json::Value;
use std::sync::Arc;

/// A space's name and a version have dots too, so this many are tried as the end of a pipeline's name.
const DOTS_TRIED: usize = 8;

/// A cell for each file of a selection, before its filter.
#[derive(Debug)]
pub(crate) struct ResultColumn {
    cells: Vec<ResultCell>,
    /// The version that a name without one means.
    meant: Option<String>,
}

/// What the name of a column asks for.
struct Question {
    /// With its version and parameters.
    analysis: String,
    figure: String,
    /// Has all that the answer depends on, besides the slide with its runs and annotations.
    cache_key: String,
}

impl Question {
    fn read(
        view: &dyn StateReader,
        index: &VisibleIndex<'_>,
        space: Option<&str>,
        name: &str,
    ) -> Result<Option<Self>, StateError> {
        let mut splits = Vec::new();
        if let Some((pipeline, rest)) = name.split_once('(')
            && let Some((parameters, figure)) = rest.rsplit_once(").")
        {
            splits.push((pipeline, format!("({parameters})"), figure));
        }
        let dots = name.match_indices('.').take(DOTS_TRIED);
        splits.extend(dots.map(|(dot, _)| (&name[..dot], String::new(), &name[dot + 1..])));
        for (pipeline, parameters, figure) in splits {
            let mut references = vec![pipeline.to_owned(), pipeline.to_lowercase()];
            references.extend(space.map(|space| format!("{space}/{}", pipeline.to_lowercase())));
            for reference in references {
                let Some(found) = resolve_pipeline(view, index.caller, &reference)? else { continue };
                let analysis = found.title() + &parameters;
                let cache_key = format!("{} {analysis}.{figure}", index.results_epoch());
                return Ok(Some(Self { analysis, figure: figure.to_owned(), cache_key }));
            }
        }
        Ok(None)
    }

    fn results(
        &self,
        view: &dyn StateReader,
        caller: &Subject,
        finder: &mut ResultFinder,
        file: &SelectedFile,
    ) -> Result<Vec<SlideResult>, StateError> {
        let mut results = finder.results_of(view, caller, &file.id)?;
        results.retain(|result| result.analysis == self.analysis);
        Ok(results)
    }

    fn cell(&self, results: Vec<SlideResult>) -> ResultCell {
        if results.is_empty() {
            return match self.figure.as_str() {
                "state" => ResultCell::Value { text: Some("missing".into()), is_outdated: false },
                _ => ResultCell::NoResult,
            };
        }
        let Some(result) = of_whole_file(results) else { return ResultCell::SeveralRegions };
        let is_outdated = !result.outdated.is_empty();
        let mut values = result.into_figures();
        let exact = values.iter().position(|(name, _)| *name == self.figure);
        let position = exact.or_else(|| values.iter().position(|(name, _)| name.eq_ignore_ascii_case(&self.figure)));
        ResultCell::Value { text: position.map(|at| text_of(values.swap_remove(at).1).into()), is_outdated }
    }
}

/// Of a file's results of one analysis, returns that of the whole slide, or else that of its only region.
pub(super) fn of_whole_file(mut results: Vec<SlideResult>) -> Option<SlideResult> {
    if results.len() > 1 {
        results.retain(|result| region_in(&result.run).is_none());
    }
    results.pop()
}

pub(super) fn text_of(value: Value) -> String {
    match value {
        Value::Null => String::new(),
        Value::String(text) => text,
        other => other.to_string(),
    }
}

impl ResultColumn {
    /// Returns `None` if the name begins with no pipeline's.
    pub(super) fn load(
        name: &str,
        space: Option<&str>,
        files: &[SelectedFile],
        index: &VisibleIndex<'_>,
        state: &impl SharedState,
    ) -> Result<Option<Self>, PresentError> {
        let Some(question) = state.briefly(|view| Question::read(view, index, space, name))? else { return Ok(None) };
        let caller = index.caller;
        // Whoever reads an upload with a login reads the runs on it alone, so such callers can share their answers.
        let shares_answers = caller.has_full_login();
        let mut finder = ResultFinder::new(Some(question.analysis.clone()));
        let mut cells = Vec::with_capacity(files.len());
        for neighbours in files.chunk_by(|one, other| Arc::ptr_eq(&one.block, &other.block)) {
            let block = &neighbours[0].block;
            block.results.with_column(&question.cache_key, block.rows.len(), |known| {
                for file in neighbours {
                    let is_shared = shares_answers && file.kind != MaterialKind::Output;
                    if is_shared && let Some(cell) = &known[file.position] {
                        cells.push(cell.clone());
                        continue;
                    }
                    let cell = question.cell(state.briefly(|view| question.results(view, caller, &mut finder, file))?);
                    if is_shared && !finder.has_met_companions {
                        known[file.position] = Some(cell.clone());
                    }
                    cells.push(cell);
                }
                Ok::<_, StateError>(())
            })?;
        }
        let is_known =
            |cell: &ResultCell| matches!(cell, ResultCell::Value { text: Some(_), .. } | ResultCell::SeveralRegions);
        if !RUN_COLUMNS.contains(&question.figure.as_str()) && !cells.iter().any(is_known) {
            return Err(bad_query(unknown_figure(name, &question, files, &cells, caller, state)?));
        }
        let meant = if question.analysis.contains('@') && !name.contains('@') { Some(question.analysis) } else { None };
        Ok(Some(Self { cells, meant }))
    }

    pub(super) fn of(&self, file: &SelectedFile) -> &ResultCell {
        &self.cells[file.nth as usize]
    }

    /// Counts the slides among `files` whose cell is empty or doubtful.
    pub(super) fn notes(&self, name: &str, files: &[SelectedFile]) -> Vec<String> {
        let mut lacking = 0;
        let mut outdated = 0;
        for file in files {
            match self.of(file) {
                ResultCell::NoResult | ResultCell::Value { text: None, .. } => {
                    lacking += u64::from(file.kind == MaterialKind::Slide);
                }
                ResultCell::Value { is_outdated, .. } => outdated += u64::from(*is_outdated),
                ResultCell::SeveralRegions => {}
            }
        }
        let mut notes = Vec::new();
        if lacking > 0 {
            let version = self.meant.as_ref().map(|analysis| format!(" from {analysis}")).unwrap_or_default();
            notes.push(format!("slides that have no '{name}'{version}: {lacking}"));
        }
        if outdated > 0 && !name.ends_with(".outdated") {
            notes.push(format!("files whose '{name}' is outdated: {outdated}"));
        }
        notes.extend(self.note_on_regions(name, files));
        notes
    }

    pub(super) fn note_on_regions(&self, name: &str, files: &[SelectedFile]) -> Option<String> {
        let count = files.iter().filter(|file| matches!(self.of(file), ResultCell::SeveralRegions)).count();
        if count == 0 {
            return None;
        }
        Some(format!("slides that have '{name}' only for each of several regions, and so no single value: {count}"))
    }
}

/// Names the figures that some file's result has.
fn unknown_figure(
    name: &str,
    question: &Question,
    files: &[SelectedFile],
    cells: &[ResultCell],
    caller: &Subject,
    state: &impl SharedState,
) -> Result<String, StateError> {
    let mut finder = ResultFinder::new(Some(question.analysis.clone()));
    let prefix = &name[..name.len() - question.figure.len()];
    for (file, _) in files.iter().zip(cells).filter(|(_, cell)| matches!(cell, ResultCell::Value { .. })) {
        let results = state.briefly(|view| question.results(view, caller, &mut finder, file))?;
        if let Some(result) = of_whole_file(results).filter(|result| result.run.result.is_some()) {
            let names = result.into_figures().into_iter().map(|(figure, _)| format!("{prefix}{figure}"));
            return Ok(unknown(name, names.collect()));
        }
    }
    Ok(format!(
        "there is no column '{name:.100}', because no file has a result of {:.100}: run it, or name the parameters and the \
         version as the table does",
        question.analysis
    ))
}
