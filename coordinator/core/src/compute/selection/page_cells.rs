//! The cells of a page that people read: attributes as they are described, and the main figures of results.

use super::{
    Selected,
    result_columns::{of_whole_file, text_of},
};
use crate::{
    compute::results::{figures::RUN_COLUMNS, of_slide::ResultFinder},
    data::{
        encoding::stored_records::StateError,
        records::materials::Materials,
        state::reader::{StateReader, TableReader as _},
    },
    laboratory::search::rows::SelectedFile,
    people::access::Subject,
};
use indexmap::IndexSet;
use microtome_proto::{
    intake::{DefectKind, Verdict},
    pipeline::BUILT_IN,
    selection::SelectionPage,
};
use std::collections::BTreeMap;

/// Of each analysis. A filter or a sorting adds any other, and the table has all.
const FIGURES_MAX: usize = 12;
/// The built-in analyses state these, but they are no findings.
const CIRCUMSTANCES: [&str; 5] = ["intended_use", "height", "width", "level", "threshold"];

pub struct PageCells<'a> {
    selected: &'a Selected,
    finder: ResultFinder,
    /// Those of results, in the order in which they were met.
    columns: IndexSet<String>,
    /// The files whose cells have a result.
    pub with_results: Vec<&'a SelectedFile>,
}

impl<'a> PageCells<'a> {
    pub fn new(selected: &'a Selected) -> Self {
        let columns = selected.columns.results.keys().cloned().collect();
        Self { selected, finder: ResultFinder::new(None), columns, with_results: Vec::new() }
    }

    pub fn of(
        &mut self,
        view: &dyn StateReader,
        caller: &Subject,
        file: &'a SelectedFile,
    ) -> Result<BTreeMap<String, String>, StateError> {
        let mut results = BTreeMap::new();
        for (name, column) in &self.selected.columns.results {
            results.insert(name.clone(), column.of(file).text().to_owned());
        }
        for (name, text) in self.main_figures(view, caller, file)? {
            // An attribute of this name has the column.
            if self.selected.columns.spellings(&name).is_empty() {
                self.columns.insert(name.clone());
                results.insert(name, text);
            }
        }
        results.retain(|_, text| !text.is_empty());
        if !results.is_empty() {
            self.with_results.push(file);
        }
        let mut cells = file.cells();
        cells.retain(|name, text| !file.description_of_cell(name).is_some_and(|column| column.is_missing(text.trim())));
        cells.extend(results);
        Ok(cells)
    }

    fn main_figures(
        &mut self,
        view: &dyn StateReader,
        caller: &Subject,
        file: &SelectedFile,
    ) -> Result<Vec<(String, String)>, StateError> {
        let mut by_analysis = BTreeMap::<_, Vec<_>>::new();
        for result in self.finder.results_of(view, caller, &file.id)? {
            if let Some(name) = self.finder.steady_name(view, caller, &result)? {
                by_analysis.entry(name).or_default().push(result);
            }
        }
        let mut figures = Vec::new();
        for (analysis, results) in by_analysis {
            let Some(result) = of_whole_file(results) else {
                figures.push((format!("{analysis}.state"), "several regions".to_owned()));
                continue;
            };
            let is_built_in = BUILT_IN.iter().any(|(name, _)| *name == result.run.pipeline);
            let mut values = result.into_figures();
            values.retain(|(name, value)| match name.as_str() {
                "state" => true,
                "outdated" => *value == true,
                "reason" | "warnings" => !value.is_null(),
                name if is_built_in && CIRCUMSTANCES.contains(&name) => false,
                _ => !RUN_COLUMNS.contains(&name.as_str()) && !name.contains('.') && !value.is_array(),
            });
            let about_the_run = values.iter().filter(|(name, _)| RUN_COLUMNS.contains(&name.as_str())).count();
            values.truncate(about_the_run + FIGURES_MAX);
            figures.extend(values.into_iter().map(|(name, value)| (format!("{analysis}.{name}"), text_of(value))));
        }
        Ok(figures)
    }

    /// Adds the columns of the results that were met, and the descriptions.
    pub fn complete(&self, page: &mut SelectionPage) {
        page.columns.extend(self.columns.iter().cloned());
        page.result_columns = self.columns.iter().cloned().collect();
        page.descriptions = self.selected.columns.described.values().cloned().collect();
    }
}

impl SelectedFile {
    /// Returns why its scan should be looked at.
    pub fn defects(&self, view: &dyn StateReader) -> Result<Vec<DefectKind>, StateError> {
        if self.verdict != Some(Verdict::Look) {
            return Ok(Vec::new());
        }
        let Some(record) = view.get_record::<Materials>(&self.id)? else { return Ok(Vec::new()) };
        let Some(scan) = record.scan() else { return Ok(Vec::new()) };
        Ok(scan.defects.iter().map(|defect| defect.kind).collect())
    }
}
