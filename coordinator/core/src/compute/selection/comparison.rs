//! Compares one cell with what a condition asks for.

use super::columns::Field;
use crate::laboratory::attributes::values::{begins_with_date, is_local_date, natural_order, number};
use microtome_proto::{
    attributes::comparable,
    case_number::number_key,
    columns::{ColumnDescription, ValueType, quantity, truth},
};
use std::{
    cmp::Ordering,
    collections::BTreeSet,
    ops::{Bound, RangeBounds as _},
};
use unicode_normalization::UnicodeNormalization as _;

#[derive(Debug, Clone, Default)]
pub(super) struct Literal {
    pub(super) text: String,
    /// `"1.10"` is not `1.1`.
    pub(super) is_quoted: bool,
}

/// A condition as it was written.
#[derive(Debug, Clone)]
pub(super) enum Test {
    OneOf(Vec<Literal>),
    Range(Bound<String>, Bound<String>),
    Contains(String),
    Starts(String),
    Ends(String),
    /// The meaning of `where`, for which letter case counts.
    Exactly(String),
}

type Bounds<T> = (Bound<T>, Bound<T>);

/// A test that is prepared for many cells.
pub(super) enum Comparison {
    OneOf(Choices),
    Numbers(Bounds<f64>),
    Dates(Bounds<String>),
    Texts(Bounds<String>),
    Part(String, fn(&str, &str) -> bool),
    Exactly(String),
}

/// The values of `=` and `in`, as each type of column reads them.
pub(super) struct Choices {
    texts: BTreeSet<String>,
    form: fn(&str) -> String,
    /// Without what looks like an id.
    numbers: BTreeSet<u64>,
    quantities: BTreeSet<u64>,
    truths: BTreeSet<bool>,
}

impl Choices {
    fn have(&self, cell: &str, column: Option<&ColumnDescription>) -> bool {
        if self.texts.contains(&(self.form)(cell)) {
            return true;
        }
        match column {
            Some(column) if column.value_type == ValueType::Number => has_number(&self.quantities, quantity(cell)),
            Some(column) if column.value_type == ValueType::Truth => {
                truth(cell).is_some_and(|it| self.truths.contains(&it))
            }
            // `1.10` is another code than `1.1`.
            Some(column) if column.value_type == ValueType::Text => false,
            _ => {
                has_number(&self.numbers, number(cell))
                    || (begins_with_date(cell)
                        && cell[10..].starts_with([' ', 'T'])
                        && self.texts.contains(&cell[..10]))
            }
        }
    }
}

/// `-0` is `0`.
fn bits(number: f64) -> u64 {
    (number + 0.0).to_bits()
}

fn has_number(numbers: &BTreeSet<u64>, cell: Option<f64>) -> bool {
    cell.is_some_and(|value| numbers.contains(&bits(value)))
}

impl Comparison {
    pub(super) fn new(test: &Test, field: Option<Field>) -> Result<Self, String> {
        Ok(match test {
            Test::OneOf(values) => Self::one_of(values, field)?,
            Test::Range(from, to) => Self::range(from.as_ref(), to.as_ref())?,
            Test::Contains(part) => Self::Part(comparable(part), |cell, part| cell.contains(part)),
            Test::Starts(part) => Self::Part(comparable(part), |cell, part| cell.starts_with(part)),
            Test::Ends(part) => Self::Part(comparable(part), |cell, part| cell.ends_with(part)),
            Test::Exactly(text) => Self::Exactly(text.nfc().collect()),
        })
    }

    fn one_of(values: &[Literal], field: Option<Field>) -> Result<Self, String> {
        if values.iter().any(|value| !value.is_quoted && value.text.eq_ignore_ascii_case("null")) {
            return Err("null is no value: write 'is empty' or 'is not empty', or put it in quotes".to_owned());
        }
        let form: fn(&str) -> String = match field {
            Some(Field::Case) => number_key,
            Some(Field::Stain) => |stain| comparable(stain).replace(['&', '-', ' ', '_'], ""),
            _ => comparable,
        };
        let texts: BTreeSet<_> = values.iter().map(|value| form(&value.text)).collect();
        let possible: &[&str] = match field {
            Some(Field::Kind) => &["slide", "output", "other"],
            Some(Field::Verdict) => &["good", "look"],
            _ => &[],
        };
        if !possible.is_empty()
            && let Some(wrong) = texts.iter().find(|text| !text.is_empty() && !possible.contains(&text.as_str()))
        {
            return Err(format!("'{wrong:.40}' never occurs: the values of its column are {}", possible.join(", ")));
        }
        let unquoted = || values.iter().filter(|value| !value.is_quoted).map(|value| value.text.as_str());
        Ok(Self::OneOf(Choices {
            texts,
            form,
            numbers: unquoted().filter_map(number).map(bits).collect(),
            quantities: unquoted().filter_map(quantity).map(bits).collect(),
            truths: values.iter().filter_map(|value| truth(&value.text)).collect(),
        }))
    }

    fn range(from: Bound<&String>, to: Bound<&String>) -> Result<Self, String> {
        let mut ends = Vec::new();
        for bound in [from, to] {
            if let Bound::Included(text) | Bound::Excluded(text) = bound {
                ends.push(text.as_str());
            }
        }
        if ends.iter().all(|end| quantity(end).is_some()) {
            let value = |text: &String| quantity(text).unwrap_or_default();
            return Ok(Self::Numbers((from.map(value), to.map(value))));
        }
        if ends.iter().all(|end| begins_with_date(end)) {
            return Ok(Self::Dates((from.map(|text| moment(text)), to.map(|text| moment(text)))));
        }
        // As text, these would be ordered in a way that nobody means.
        if let Some(end) = ends.iter().find(|end| is_local_date(end) || !end.contains(char::is_alphabetic)) {
            return Err(format!(
                "'{end:.40}' cannot be an end of this range: write numbers like 2.5, and dates like 2026-01-31"
            ));
        }
        Ok(Self::Texts((from.map(|text| comparable(text)), to.map(|text| comparable(text)))))
    }

    /// Returns `None` if a range needs a number or a date, and the cell has something else.
    pub(super) fn holds(&self, cell: &str, column: Option<&ColumnDescription>) -> Option<bool> {
        Some(match self {
            Self::Exactly(text) => cell.nfc().eq(text.chars()),
            Self::OneOf(choices) => choices.have(cell, column),
            _ if cell.is_empty() => false,
            Self::Numbers(bounds) => bounds.contains(&quantity(cell)?),
            Self::Dates(_) if !begins_with_date(cell) => return None,
            // A day includes all its times.
            Self::Dates(bounds) => is_within(bounds, |end| moment(cell).bytes().take(end.len()).cmp(end.bytes())),
            Self::Texts(bounds) => is_within(bounds, |end| natural_order(&comparable(cell), end)),
            Self::Part(part, has) => has(&comparable(cell), part),
        })
    }
}

fn moment(text: &str) -> String {
    text.replace('T', " ")
}

fn is_within((from, to): &Bounds<String>, compare_cell: impl Fn(&str) -> Ordering) -> bool {
    let is_inside = |bound: &Bound<String>, side: Ordering| match bound {
        Bound::Included(end) => compare_cell(end) != side.reverse(),
        Bound::Excluded(end) => compare_cell(end) == side,
        Bound::Unbounded => true,
    };
    is_inside(from, Ordering::Greater) && is_inside(to, Ordering::Less)
}
