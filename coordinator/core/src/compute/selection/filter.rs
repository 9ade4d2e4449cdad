//! A filter, and its use on the rows of one selection.

use super::{
    columns::{ATTRIBUTE_PREFIX, Column, FIELD_PREFIX, Field, KnownColumns},
    comparison::{Comparison, Test},
    slips::{impossible_value, require_dates},
    words::Words,
};
use crate::laboratory::search::rows::SelectedFile;
use microtome_proto::{attributes::ATTACHED_MARK, columns::ValueType, search::MaterialKind};
use std::{collections::BTreeSet, ops::Bound};

#[derive(Debug)]
pub(super) enum Logic {
    All(Vec<Self>),
    Any(Vec<Self>),
    Not(Box<Self>),
    /// Its position among the filter's conditions.
    Condition(usize),
    Words(Words),
}

/// The default takes every file.
#[derive(Debug)]
pub struct Filter {
    pub(super) logic: Logic,
    /// Each with the name of its column.
    pub(super) conditions: Vec<(String, Test)>,
    /// The values that have letters and no quotes, each after the position of its condition.
    pub(super) bare_words: Vec<(usize, String)>,
    /// For a schedule of version 0.9.0 or older: `!=` and `not` take the files without a value.
    pub(crate) negation_takes_missing: bool,
}

impl Default for Filter {
    fn default() -> Self {
        Self::exactly(Vec::new())
    }
}

impl Filter {
    /// The filter that `where` spells: all these entries, letter for letter.
    pub fn exactly(entries: Vec<(String, String)>) -> Self {
        Self {
            logic: Logic::All((0..entries.len()).map(Logic::Condition).collect()),
            conditions: entries.into_iter().map(|(name, value)| (name, Test::Exactly(value))).collect(),
            bare_words: Vec::new(),
            negation_takes_missing: false,
        }
    }

    /// Those of `where` are always attributes.
    pub(super) fn column_names(&self) -> impl Iterator<Item = &str> {
        self.conditions.iter().filter(|(_, test)| !matches!(test, Test::Exactly(_))).map(|(name, _)| name.as_str())
    }

    pub(super) fn names_outputs(&self) -> bool {
        self.conditions.iter().any(|(name, test)| {
            let Test::OneOf(values) = test else { return false };
            name.trim_start_matches(FIELD_PREFIX).eq_ignore_ascii_case("kind")
                && values.iter().any(|value| value.text.eq_ignore_ascii_case("output"))
        })
    }

    pub(super) fn names_column(&self, column: &str) -> bool {
        self.conditions.iter().any(|(name, _)| name.eq_ignore_ascii_case(column))
    }

    pub(super) fn bind(&self, known: &KnownColumns, allows_unknown: bool) -> Result<BoundFilter<'_>, String> {
        let mut bound = BoundFilter { filter: self, conditions: Vec::new(), notes: BTreeSet::new() };
        for (name, test) in &self.conditions {
            let column = if matches!(test, Test::Exactly(_)) {
                Column { spellings: vec![format!("{ATTACHED_MARK}{name}"), name.clone()], ..Column::default() }
            } else if allows_unknown {
                known.lookup(name).unwrap_or_default()
            } else {
                known.find(name)?
            };
            if column.field.is_some() && column.spellings.is_empty() && !known.spellings(name).is_empty() {
                return Err(format!(
                    "'{name}' is both an attribute and Microtome's own column: write {ATTRIBUTE_PREFIX}{name} or {FIELD_PREFIX}{name}"
                ));
            }
            let comparison = Comparison::new(test, column.field)?;
            // Only stored schedules allow unknown columns, and they keep their meaning.
            if !allows_unknown {
                let is_own_date = matches!(column.field, Some(Field::Created | Field::Modified));
                let is_date = known.described.get(&column.form).is_some_and(|it| it.value_type == ValueType::Date);
                // A sheet's column may also have marks for missing values, which `=` finds.
                if is_own_date || (is_date && matches!(test, Test::Range(..))) {
                    require_dates(name, test)?;
                }
            }
            if matches!(comparison, Comparison::Texts(_)) {
                bound
                    .notes
                    .insert(format!("'{name}' is compared as text, because its range is not one of numbers or dates"));
            }
            let description = known.described.get(&column.form);
            if has_percent_sign(test) && !description.is_some_and(|it| it.is_percent) {
                bound.notes.insert(format!("'{name}' is compared with the number before %, so 20% is 20 and not 0.2"));
            }
            if let Some(described) = description {
                if described.value_type == ValueType::Date && matches!(comparison, Comparison::Numbers(_)) {
                    return Err(format!("'{name}' has dates: write the ends of its range like 2026-01-31"));
                }
                bound.notes.extend(impossible_value(name, test, described));
            }
            bound.conditions.push(BoundCondition {
                name,
                column,
                comparison,
                unreadable: 0,
                example: String::new(),
                guessed: 0,
                lacking: 0,
            });
        }
        Ok(bound)
    }
}

fn has_percent_sign(test: &Test) -> bool {
    let Test::Range(from, to) = test else { return false };
    [from, to].iter().any(|end| matches!(end, Bound::Included(text) | Bound::Excluded(text) if text.ends_with('%')))
}

pub(super) struct BoundFilter<'a> {
    filter: &'a Filter,
    conditions: Vec<BoundCondition<'a>>,
    notes: BTreeSet<String>,
}

struct BoundCondition<'a> {
    name: &'a str,
    column: Column,
    comparison: Comparison,
    /// Cells such as `>90` or `unknown`, which lie in no range.
    unreadable: u64,
    example: String,
    /// Files that meet it only by the stain in their name.
    guessed: u64,
    /// Slides without a value, in a place that has the column. They may have arrived after the sheet.
    lacking: u64,
}

impl BoundFilter<'_> {
    pub(super) fn matches(&mut self, file: &SelectedFile) -> bool {
        let filter = self.filter;
        self.comes_out(&filter.logic, true, file)
    }

    /// Whether `logic` is known to be `wanted`. A comparison with a missing value is neither true nor false, as in SQL.
    fn comes_out(&mut self, logic: &Logic, wanted: bool, file: &SelectedFile) -> bool {
        match (logic, wanted) {
            (Logic::All(parts), true) | (Logic::Any(parts), false) => {
                parts.iter().all(|part| self.comes_out(part, wanted, file))
            }
            (Logic::Any(parts), true) | (Logic::All(parts), false) => {
                parts.iter().any(|part| self.comes_out(part, wanted, file))
            }
            (Logic::Not(part), _) => self.comes_out(part, !wanted, file),
            (Logic::Condition(position), _) => match self.conditions[*position].holds(file) {
                Some(holds) => holds == wanted,
                None => !wanted && self.filter.negation_takes_missing,
            },
            (Logic::Words(words), _) => words.are_in(file) == wanted,
        }
    }

    pub(super) fn notes(mut self) -> Vec<String> {
        for BoundCondition { name, comparison, unreadable, example, guessed, lacking, .. } in self.conditions {
            if lacking > 0 {
                self.notes.insert(format!("slides that have no '{name}': {lacking}"));
            }
            if guessed > 0 {
                self.notes.insert(format!(
                    "files that have this stain only by their name or label, and not in the sheet: {guessed}"
                ));
            }
            if unreadable > 0 {
                let kind = if matches!(comparison, Comparison::Dates(_)) { "date" } else { "number" };
                self.notes.insert(format!(
                    "files whose '{name}' is no {kind}, such as '{example:.40}', and so lies in no range: {unreadable}"
                ));
            }
        }
        self.notes.into_iter().collect()
    }
}

impl BoundCondition<'_> {
    /// Returns `None` if the file has no value to compare.
    fn holds(&mut self, file: &SelectedFile) -> Option<bool> {
        let holds_for = |text: &str| self.comparison.holds(text, None) == Some(true);
        if matches!(self.comparison, Comparison::Exactly(_)) {
            return Some(file.attribute(&self.column.spellings).is_some_and(holds_for));
        }
        if self.column.field == Some(Field::Barcode) && file.barcodes.iter().any(|code| holds_for(code)) {
            return Some(true);
        }
        let cell = self.column.of(file);
        if cell.is_empty() && self.comparison.holds("", None) != Some(true) {
            let typed = file.attribute(&self.column.spellings).map(str::trim);
            if typed.is_none() && self.column.field == Some(Field::Stain) && holds_for(&file.stain) {
                self.guessed += 1;
                return Some(true);
            }
            // `= NA` finds the files with that very mark.
            if matches!(self.comparison, Comparison::OneOf(_)) && typed.is_some_and(holds_for) {
                return Some(true);
            }
            self.lacking += u64::from(file.kind == MaterialKind::Slide && self.column.description(file).is_some());
            return None;
        }
        if let Some(holds) = self.comparison.holds(&cell, self.column.description(file)) {
            return Some(holds);
        }
        self.unreadable += 1;
        if self.example.is_empty() {
            self.example = cell.into_owned();
        }
        Some(false)
    }
}
