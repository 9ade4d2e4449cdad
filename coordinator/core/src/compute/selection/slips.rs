//! Notes on filters that are valid, but probably not what was meant.

use super::{
    columns::{Field, KnownColumns},
    comparison::{Comparison, Literal, Test},
    filter::Filter,
};
use crate::laboratory::search::rows::SelectedFile;
use microtome_proto::{
    attributes::comparable,
    columns::{ColumnDescription, ValueType},
};
use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Bound,
};

impl Filter {
    /// Says so if a value seems to mean another column, as in `er != pr`. In `stain = ER` it does not, if a file has that stain.
    pub(super) fn mistaken_column(&self, known: &KnownColumns, files: &[SelectedFile]) -> Option<String> {
        if self.bare_words.is_empty() {
            return None;
        }
        let names: BTreeSet<_> = known.names().iter().map(|name| comparable(name)).collect();
        let mut tried = BTreeSet::new();
        for (position, word) in &self.bare_words {
            if !names.contains(&comparable(word)) || !tried.insert((position, comparable(word))) {
                continue;
            }
            let (name, test) = &self.conditions[*position];
            let Some(column) = known.lookup(name) else { continue };
            let literal = Literal { text: word.clone(), is_quoted: true };
            let as_text = match test {
                Test::OneOf(_) | Test::Range(..) => Test::OneOf(vec![literal]),
                other => other.clone(),
            };
            let Ok(comparison) = Comparison::new(&as_text, column.field) else { continue };
            if column.field != Some(Field::Kind)
                && !files.iter().any(|it| comparison.holds(&column.of(it), None) == Some(true))
            {
                return Some(format!(
                    "'{word:.100}' is taken as text, although a column has that name: a filter cannot compare two columns. \
                     If the text is meant, put it in quotes"
                ));
            }
        }
        None
    }

    /// Names the texts that `=` or `in` asks for in vain, which are often slips.
    pub(super) fn absent_values(&self, known: &KnownColumns, files: &[SelectedFile]) -> Vec<String> {
        let mut notes = Vec::new();
        for (name, test) in &self.conditions {
            let Test::OneOf(values) = test else { continue };
            let Some(column) = known.lookup(name).filter(|column| column.field.is_none()) else { continue };
            if known.described.get(&column.form).is_none_or(|it| it.value_type != ValueType::Text) {
                continue;
            }
            let texts = values.iter().map(|value| &value.text).filter(|text| !text.is_empty());
            let mut absent: BTreeMap<_, _> = texts.map(|text| (comparable(text), text)).collect();
            for cell in files.iter().filter_map(|file| file.attribute(&column.spellings)) {
                if absent.is_empty() {
                    break;
                }
                absent.remove(&comparable(cell));
            }
            let Some(first) = absent.values().next() else { continue };
            let others =
                if absent.len() > 1 { format!(" or {} more of the list", absent.len() - 1) } else { String::new() };
            let advice = if first.contains(['&', '|']) { ". Conditions are joined by 'and' and 'or'" } else { "" };
            notes.push(format!("no file has '{first:.60}'{others} as its '{name}'{advice}"));
        }
        notes
    }
}

/// Says so if `=` or `in` asks for what a column of this type does not have.
pub(super) fn impossible_value(name: &str, test: &Test, column: &ColumnDescription) -> Option<String> {
    let Test::OneOf(values) = test else { return None };
    let value = values.iter().find(|it| !column.is_missing(&it.text) && !column.value_type.fits(&it.text))?;
    Some(format!("'{:.40}' is no {}, although the values of '{name}' are", value.text, column.value_type.noun()))
}

/// Refuses a comparison of dates with something else. `created > 30d` and `created != today` would select every file.
pub(super) fn require_dates(name: &str, test: &Test) -> Result<(), String> {
    let mut values = Vec::new();
    match test {
        Test::OneOf(literals) => values.extend(literals.iter().map(|literal| literal.text.as_str())),
        Test::Range(from, to) => {
            for end in [from, to] {
                if let Bound::Included(text) | Bound::Excluded(text) = end {
                    values.push(text.as_str());
                }
            }
        }
        Test::Contains(_) | Test::Starts(_) | Test::Ends(_) | Test::Exactly(_) => {}
    }
    let is_date =
        |text: &str| text.get(.."2026-01-31".len()).is_some_and(|day| day.parse::<jiff::civil::Date>().is_ok());
    match values.into_iter().find(|text| !text.is_empty() && !is_date(text)) {
        Some(wrong) => Err(format!("'{name}' has dates, and '{wrong:.40}' is none: write it like 2026-01-31")),
        None => Ok(()),
    }
}
