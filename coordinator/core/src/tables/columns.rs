//! Fills a table's cells, and finds the order, title and type of its columns.

use super::Line;
use crate::{
    listing::pagination::{PresentError, bad_query},
    results::regions::RegionName,
    runs::records::RunRecord,
    selection::{
        columns::{ATTRIBUTE_PREFIX, Field},
        rows::SelectedFile,
        values::number,
    },
};
use indexmap::IndexMap;
use microtome_proto::{
    MaterialId, RunId,
    attributes::comparable,
    limits::TABLE_COLUMNS_MAX,
    table::{ColumnKind, TableColumn, TableEnd, TableRow},
};
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};

/// What a result has for the viewer, or in a column of its own.
const NO_FIGURES: [&str; 4] = ["legend", "mask", "overlay", "warnings"];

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
    Attributes(String),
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
    /// By the key of an attribute.
    decimals: BTreeMap<String, Decimals>,
    rows: usize,
}

/// Counts of digits after the point. `1.10` beside `1.1` is a code, and as numbers the two would become one.
struct Decimals {
    fewest: usize,
    /// Among those that end with a zero.
    longest_padded: usize,
}

impl Columns {
    pub(super) fn new(layout: Layout) -> Self {
        let mut columns = Self {
            layout,
            all: IndexMap::new(),
            states: IndexMap::new(),
            outdated: BTreeMap::new(),
            decimals: BTreeMap::new(),
            rows: 0,
        };
        // A table without rows has these too.
        for key in ["input", "name", "path", "case"] {
            columns.set_label(&mut TableRow::new(), key, Value::Null);
        }
        columns
    }

    fn set(&mut self, row: &mut TableRow, section: Section, key: String, value: Value) {
        let kind = kind_of(&value, matches!(section, Section::Attributes(_)));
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
        let (_, so_far) = self.all.entry(key.clone()).or_insert((section, kind));
        *so_far = match (*so_far, kind) {
            (None, only) | (only, None) => only,
            (one, other) if one == other => one,
            (Some(ColumnKind::Integer | ColumnKind::Number), Some(ColumnKind::Integer | ColumnKind::Number)) => {
                Some(ColumnKind::Number)
            }
            _ => Some(ColumnKind::Text),
        };
        row.insert(key, value);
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
        for (name, value) in line.file.iter().flat_map(SelectedFile::cells) {
            if Field::named(&name).is_some() {
                self.set_label(row, &name, value.into());
            } else {
                let name = name.strip_prefix(ATTRIBUTE_PREFIX).unwrap_or(&name);
                self.set(row, Section::Attributes(comparable(name)), format!("{ATTRIBUTE_PREFIX}{name}"), value.into());
            }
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
        let Some(mut result) = run.result.clone() else { return };
        if matches!(self.layout, Layout::Study { .. })
            && let Some(fields) = result.as_object_mut()
        {
            fields.retain(|name, value| value.is_number() || !NO_FIGURES.contains(&name.as_str()));
        }
        self.add_figures(row, prefix, format!("{prefix}result"), result);
    }

    pub(super) fn add_companions(&mut self, row: &mut TableRow, prefix: &str, names: &[String]) {
        self.set(row, Section::Later, format!("{prefix}other_inputs"), names.join(", ").into());
    }

    /// Nested objects get dotted names.
    fn add_figures(&mut self, row: &mut TableRow, prefix: &str, key: String, value: Value) {
        let Value::Object(fields) = value else { return self.set(row, self.section_of(prefix), key, value) };
        for (name, value) in fields {
            self.add_figures(row, prefix, format!("{key}.{name}"), value);
        }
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
        end.notes.extend(self.states.iter().filter_map(|(prefix, counts)| self.note_on(prefix, counts)));
        for (prefix, count) in &self.outdated {
            end.notes
                .push(format!("outdated results: {count}. {prefix}outdated marks them, and {prefix}warnings says why"));
        }
        self.all.sort_by(|_, one, _, other| one.0.cmp(&other.0));
        let mut taken: BTreeSet<_> = self.all.keys().cloned().collect();
        // From the right, so that no attribute takes the title of a result.
        for (key, (section, kind)) in self.all.iter().rev() {
            let short = match section {
                Section::Attributes(_) => key.replacen(ATTRIBUTE_PREFIX, "", 1),
                Section::Results(prefix) => key.replacen(&format!("{prefix}result."), prefix, 1),
                _ => key.clone(),
            };
            let mut column = TableColumn::default();
            column.title =
                if Field::named(&short).is_none() && taken.insert(short.clone()) { short } else { key.clone() };
            column.key.clone_from(key);
            column.kind = kind.unwrap_or_default();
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

fn warnings_of(run: &RunRecord) -> Value {
    let Some(stated) = run.result.as_ref().and_then(|result| result.get("warnings")) else { return Value::Null };
    let mut texts = Vec::new();
    for one in stated.as_array().map_or(std::slice::from_ref(stated), Vec::as_slice) {
        texts.push(one.as_str().map_or_else(|| one.to_string(), str::to_owned));
    }
    if texts.is_empty() { Value::Null } else { texts.join(" ").into() }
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
