//! Fills a table's cells, and finds the order, title and type of its columns.

use super::{
    Line,
    described::{self, DescribedAttributes},
};
use crate::{
    compute::{
        results::{
            figures::{flattened, only_figures, warnings_of},
            regions::RegionName,
        },
        selection::columns::{ATTRIBUTE_PREFIX, Field},
    },
    data::{
        records::runs::RunRecord,
        state::pagination::{PresentError, bad_query},
    },
    laboratory::{
        attributes::values::{natural_order, number},
        search::rows::SelectedFile,
    },
};
use indexmap::IndexMap;
use microtome_proto::{
    MaterialId, RunId,
    attributes::comparable,
    limits::TABLE_COLUMNS_MAX,
    pipeline::BUILT_IN,
    run::RunState,
    table::{ColumnKind, TableColumn, TableEnd, TableRow},
};
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};

pub(super) enum Layout {
    /// `expected` is a pipeline that gets a column even if it has never run.
    Study { expected: Option<String> },
    /// Begins with the columns that `batches table` has always had, because scripts may count them.
    Batches,
}

/// The parts of a table, from left to right.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
enum Section {
    Front(usize),
    BatchResults(usize),
    Fields,
    /// Described ones have their position, and the others follow by name.
    Attributes(usize, String),
    Results(String),
    Back,
    /// What released versions lacked, so that no other column moves.
    Later,
}

pub(super) struct Columns {
    layout: Layout,
    /// By key. One that has no value yet has no kind.
    all: IndexMap<String, (Section, Option<ColumnKind>)>,
    /// For each prefix, the number of rows in each state.
    states: IndexMap<String, BTreeMap<String, usize>>,
    /// For each prefix, the number of results that are outdated.
    outdated: BTreeMap<String, usize>,
    /// For each prefix with finished runs, whether one has values.
    has_values: BTreeMap<String, bool>,
    /// By the key of an attribute.
    decimals: BTreeMap<String, Decimals>,
    /// `None` for a program that gets the table of released versions.
    described: Option<DescribedAttributes>,
    rows: usize,
}

/// Counts of digits after the point. `1.10` beside `1.1` is a code, and as numbers the two would become one.
struct Decimals {
    fewest: usize,
    /// Among those that end with a zero.
    longest_padded: usize,
}

impl Columns {
    pub(super) fn new(layout: Layout, described: Option<DescribedAttributes>) -> Self {
        let mut columns = Self {
            layout,
            all: IndexMap::new(),
            states: IndexMap::new(),
            outdated: BTreeMap::new(),
            has_values: BTreeMap::new(),
            decimals: BTreeMap::new(),
            described: None,
            rows: 0,
        };
        // A table without rows has these too.
        for key in ["input", "name", "path", "case"] {
            columns.set_label(&mut TableRow::new(), key, Value::Null);
        }
        // Whatever rows are selected, it has the same attributes.
        let attributes = described.iter().flat_map(|it| it.columns.iter().enumerate());
        for (position, (_, column)) in attributes.filter(|(_, (form, _))| *form != "stain") {
            let section = Section::Attributes(position, String::new());
            columns.add_kind(section, format!("{ATTRIBUTE_PREFIX}{}", column.name), Some(described::kind_of(column)));
        }
        columns.described = described;
        columns
    }

    fn set(&mut self, row: &mut TableRow, section: Section, key: String, value: Value) {
        let kind = kind_of(&value, matches!(section, Section::Attributes(..)));
        if kind == Some(ColumnKind::Number)
            && let Some((_, digits)) = value.as_str().and_then(|text| text.split_once('.'))
        {
            let decimals =
                self.decimals.entry(key.clone()).or_insert(Decimals { fewest: digits.len(), longest_padded: 0 });
            decimals.fewest = decimals.fewest.min(digits.len());
            if digits.ends_with('0') && !digits.contains(['e', 'E']) {
                decimals.longest_padded = decimals.longest_padded.max(digits.len());
            }
        }
        self.add_kind(section, key.clone(), kind);
        row.insert(key, value);
    }

    fn add_kind(&mut self, section: Section, key: String, kind: Option<ColumnKind>) {
        let (_, so_far) = self.all.entry(key).or_insert((section, kind));
        *so_far = match (*so_far, kind) {
            (None, only) | (only, None) => only,
            (one, other) if one == other => one,
            (Some(ColumnKind::Integer | ColumnKind::Number), Some(ColumnKind::Integer | ColumnKind::Number)) => {
                Some(ColumnKind::Number)
            }
            _ => Some(ColumnKind::Text),
        };
    }

    fn set_label(&mut self, row: &mut TableRow, key: &str, value: Value) {
        let front: &[&str] = match self.layout {
            Layout::Study { .. } => &["path", "name", "case", "region"],
            Layout::Batches => &["input", "name", "region"],
        };
        let otherwise = if key == "input" { Section::Back } else { Section::Fields };
        let section = front.iter().position(|own| *own == key).map_or(otherwise, Section::Front);
        self.set(row, section, key.to_owned(), value);
    }

    pub(super) fn add_file(&mut self, row: &mut TableRow, line: &Line, region: &RegionName) {
        self.rows += 1;
        if let Some(file) = &line.file {
            self.add_cells(row, file);
        }
        let inputs: Vec<_> = line.inputs.iter().map(MaterialId::as_str).collect();
        self.set_label(row, "input", inputs.join(" ").into());
        self.set_label(row, "name", json!(line.name));
        if !region.name.is_empty() {
            self.all["case"].0 = Section::Front(2);
            self.set_label(row, "region", json!(region.name));
        }
        if !region.class.is_empty() {
            self.set(row, Section::Later, "region_class".to_owned(), json!(region.class));
        }
    }

    fn add_cells(&mut self, row: &mut TableRow, file: &SelectedFile) {
        for (name, value) in file.cells() {
            if Field::named(&name).is_some() {
                let column = if self.described.is_some() { file.description_of_cell(&name) } else { None };
                if !column.is_some_and(|column| column.is_missing(&value)) {
                    self.set_label(row, &name, value.into());
                }
                continue;
            }
            let name = name.strip_prefix(ATTRIBUTE_PREFIX).unwrap_or(&name);
            if let Some(described) = &mut self.described
                && let Some(cell) = described.cell(file, name, &value)
            {
                let key = format!("{ATTRIBUTE_PREFIX}{}", described.columns[cell.position].name);
                self.add_kind(Section::Attributes(cell.position, String::new()), key.clone(), Some(cell.kind));
                if !cell.text.is_empty() {
                    row.insert(key, cell.text.into());
                }
            } else {
                let section = Section::Attributes(usize::MAX, comparable(name));
                self.set(row, section, format!("{ATTRIBUTE_PREFIX}{name}"), value.into());
            }
        }
    }

    pub(super) fn add_mark<'a>(&mut self, row: &mut TableRow, values: impl Iterator<Item = (&'a str, Value)>) {
        for (name, value) in values {
            self.set(row, Section::Results("mark.".to_owned()), format!("mark.{name}"), value);
        }
    }

    fn section_of(&self, prefix: &str) -> Section {
        match self.layout {
            Layout::Study { .. } => Section::Results(prefix.to_owned()),
            Layout::Batches => Section::BatchResults(self.states.get_index_of(prefix).unwrap_or_default()),
        }
    }

    /// Gives an analysis its place before any row has it.
    pub(super) fn reserve(&mut self, prefix: &str) {
        self.states.entry(prefix.to_owned()).or_default();
        for name in ["run", "state", "reason"] {
            self.set(&mut TableRow::new(), self.section_of(prefix), format!("{prefix}{name}"), Value::Null);
        }
    }

    pub(super) fn add_state(
        &mut self,
        row: &mut TableRow,
        prefix: &str,
        run: Option<&RunId>,
        state: Value,
        reason: Option<&str>,
    ) {
        let counts = self.states.entry(prefix.to_owned()).or_default();
        *counts.entry(state.as_str().unwrap_or_default().to_owned()).or_default() += 1;
        for (name, value) in [("run", json!(run)), ("state", state), ("reason", json!(reason))] {
            self.set(row, self.section_of(prefix), format!("{prefix}{name}"), value);
        }
    }

    pub(super) fn add_run(&mut self, row: &mut TableRow, prefix: &str, id: &RunId, run: &RunRecord, is_outdated: bool) {
        self.add_state(row, prefix, Some(id), json!(run.state), run.reason_with_last_error().as_deref());
        if is_outdated && run.result.is_some() {
            *self.outdated.entry(prefix.to_owned()).or_default() += 1;
            self.set(row, Section::Later, format!("{prefix}outdated"), true.into());
        }
        for (name, value) in [("warnings", warnings_of(run)), ("computed_at", json!(run.ended_at))] {
            self.set(row, Section::Results(prefix.to_owned()), format!("{prefix}{name}"), value);
        }
        if run.state == RunState::Done {
            let has_values = run.result.clone().is_some_and(|result| only_figures(result) != json!({}));
            *self.has_values.entry(prefix.to_owned()).or_default() |= has_values;
        }
        let Some(mut result) = run.result.clone() else { return };
        if matches!(self.layout, Layout::Study { .. }) {
            result = only_figures(result);
        }
        let mut figures = flattened(format!("{prefix}result"), result);
        if self.has_steady_name(prefix) {
            figures.sort_by(|(one, _), (other, _)| natural_order(one, other));
        }
        for (key, value) in figures {
            self.set(row, self.section_of(prefix), key, value);
        }
    }

    /// Other columns keep the order of released versions, in which `f10` comes before `f2`.
    fn has_steady_name(&self, prefix: &str) -> bool {
        let name = prefix.split(['(', '.']).next().unwrap_or_default();
        matches!(self.layout, Layout::Study { .. })
            && !prefix.contains('@')
            && BUILT_IN.iter().all(|(own, _)| *own != name)
    }

    pub(super) fn add_companions(&mut self, row: &mut TableRow, prefix: &str, names: &[String]) {
        self.set(row, Section::Later, format!("{prefix}other_inputs"), names.join(", ").into());
    }

    pub(super) fn check_count(&self) -> Result<(), PresentError> {
        if self.all.len() > TABLE_COLUMNS_MAX {
            return Err(bad_query(format!(
                "the table has more than {TABLE_COLUMNS_MAX} columns: choose one pipeline, or fewer files"
            )));
        }
        Ok(())
    }

    pub(super) fn end(&mut self, mut notes: Vec<String>) -> TableEnd {
        if let Layout::Study { expected: Some(pipeline) } = &self.layout
            && self.states.is_empty()
        {
            notes.push(format!("no selected file has a run of '{pipeline:.100}': check that name, or run it"));
            self.reserve(&format!("{pipeline}."));
        }
        let mut end = TableEnd::default();
        end.notes = notes;
        end.notes.extend(self.described.iter().flat_map(DescribedAttributes::notes));
        end.notes.extend(self.states.iter().filter_map(|(prefix, counts)| self.note_on(prefix, counts)));
        for (prefix, count) in &self.outdated {
            end.notes
                .push(format!("outdated results: {count}. {prefix}outdated marks them, and {prefix}warnings says why"));
        }
        for (prefix, _) in self.has_values.iter().filter(|(_, has_values)| !**has_values && self.described.is_some()) {
            end.notes.push(format!(
                "{prefix}state is done, but has no values: a pipeline gives them as a JSON object in /outputs/result.json"
            ));
        }
        self.all.sort_by(|_, one, _, other| one.0.cmp(&other.0));
        let mut taken: BTreeSet<_> = self.all.keys().cloned().collect();
        // From the right, so that no attribute takes the title of a result.
        for (key, (section, kind)) in self.all.iter().rev() {
            let short = match section {
                Section::Attributes(..) => key.replacen(ATTRIBUTE_PREFIX, "", 1),
                Section::Results(prefix) => key.replacen(&format!("{prefix}result."), prefix, 1),
                _ => key.clone(),
            };
            let mut column = TableColumn::default();
            column.title =
                if Field::named(&short).is_none() && taken.insert(short.clone()) { short } else { key.clone() };
            column.key.clone_from(key);
            column.kind = kind.unwrap_or_default();
            if let Section::Attributes(position, _) = section
                && let Some((_, described)) = self.described.as_ref().and_then(|it| it.columns.get_index(*position))
            {
                column.is_percent = described.is_percent;
            }
            if self.decimals.get(key).is_some_and(|decimals| decimals.longest_padded > decimals.fewest) {
                column.kind = ColumnKind::Text;
            }
            if key.strip_suffix("state").is_some_and(|prefix| self.states.contains_key(prefix)) {
                column.otherwise = "missing".into();
            }
            if key.strip_suffix("outdated").is_some_and(|prefix| self.outdated.contains_key(prefix)) {
                column.otherwise = false.into();
            }
            end.columns.push(column);
        }
        end.columns.reverse();
        end
    }

    fn note_on(&self, prefix: &str, counts: &BTreeMap<String, usize>) -> Option<String> {
        if counts.get("done").unwrap_or(&0) >= &self.rows {
            return None;
        }
        let mut parts: Vec<_> = counts.iter().map(|(state, count)| format!("{count} {state}")).collect();
        let missing = self.rows.saturating_sub(counts.values().sum());
        if missing > 0 {
            parts.push(format!("{missing} missing"));
        }
        Some(format!("not every row has a result: {prefix}state has {}", parts.join(", ")))
    }
}

fn kind_of(value: &Value, is_attribute: bool) -> Option<ColumnKind> {
    Some(match value {
        Value::Null => return None,
        Value::Bool(_) => ColumnKind::Boolean,
        Value::Number(_) if value.is_i64() => ColumnKind::Integer,
        Value::Number(_) => ColumnKind::Number,
        Value::String(text) if is_attribute && number(text).is_some() => {
            if text.parse::<i64>().is_ok() {
                ColumnKind::Integer
            } else {
                ColumnKind::Number
            }
        }
        _ => ColumnKind::Text,
    })
}
