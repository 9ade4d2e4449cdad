//! Finds a column's type and its marks for missing values, from all its values in a place.

use super::values::number;
use microtome_proto::{
    columns::{ColumnDescription, MARKS_OF_PROGRAMS, ValueType, is_score, is_sure_mark, moment, quantity},
    limits::COLUMN_MARKS_MAX,
};
use std::collections::BTreeMap;

/// These are missing values among numbers, dates or truth values. Among words they are words.
/// A single `-` and `none` are not here, because pathologists write them for zero.
const LOOSE_MARKS: [&str; 17] = [
    "NA",
    "n.a.",
    "NaN",
    "NaT",
    "null",
    "?",
    ".",
    "ND",
    "n.d.",
    "k.A.",
    "missing",
    "unknown",
    "not available",
    "not applicable",
    "not reported",
    "not done",
    "not evaluated",
];
/// `yes` and `1` become truth values only if a person says so, because programs compare them with those very texts.
const SURE_TRUTH_WORDS: [&str; 6] = ["true", "false", "wahr", "falsch", "vrai", "faux"];

/// What a person should know about a description.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Doubt {
    /// It is text, although most values have the type.
    Mixed(ValueType, String),
    /// It is text, because these two would be the same number.
    Codes(String, String),
    /// This text is kept as a word.
    Word(&'static str),
    /// So many values, such as this one, do not have the chosen type.
    Misfits(usize, String),
}

/// Each different text with the number of its files.
pub(crate) type Counts<'a> = BTreeMap<&'a str, usize>;

fn has(texts: &[impl AsRef<str>], text: &str) -> bool {
    texts.iter().any(|own| own.as_ref().eq_ignore_ascii_case(text))
}

fn type_of(text: &str) -> ValueType {
    if number(text.strip_suffix('%').unwrap_or(text).trim_end()).is_some() {
        ValueType::Number
    } else if has(&SURE_TRUTH_WORDS, text) {
        ValueType::Truth
    } else if moment(text).is_some() {
        ValueType::Date
    } else {
        ValueType::Text
    }
}

/// Brings a description up to date. What a person has chosen stays, and so do its marks.
pub(crate) fn describe(column: &mut ColumnDescription, mut counts: Counts<'_>) -> Vec<Doubt> {
    let has_scores = counts.keys().any(|text| is_score(text));
    take_marks(column, &mut counts, &|text| is_sure_mark(text, has_scores));
    let is_loose = |text: &str| has(&LOOSE_MARKS, text);
    let usual = if column.is_chosen { Some(column.value_type) } else { usual_type(&counts, &is_loose) };
    match usual {
        Some(ValueType::Text) => {}
        Some(_) => take_marks(column, &mut counts, &is_loose),
        // A column of statuses may have nothing but `NOT DONE`.
        None => take_marks(column, &mut counts, &|text| has(&MARKS_OF_PROGRAMS, text)),
    }
    let usual = usual.unwrap_or_default();
    let mut doubts = Vec::new();
    if column.is_chosen {
        let misfits: Vec<_> = counts.iter().filter(|(text, _)| !usual.fits(text)).collect();
        if let Some((example, _)) = misfits.first() {
            doubts.push(Doubt::Misfits(misfits.iter().map(|(_, count)| **count).sum(), (**example).to_owned()));
        }
    } else {
        doubts.extend(reason_for_text(usual, &counts));
        column.value_type = if doubts.is_empty() { usual } else { ValueType::Text };
    }
    let is_unsettled = |mark: &&str| counts.contains_key(mark) && !has(&column.words, mark);
    doubts.extend(MARKS_OF_PROGRAMS.into_iter().filter(is_unsettled).map(Doubt::Word));
    let is_number = column.value_type == ValueType::Number;
    counts.retain(|text, _| is_number && quantity(text).is_some());
    column.is_whole = is_number && counts.keys().all(|text| column.shown(text).parse::<i64>().is_ok());
    column.is_percent = !counts.is_empty() && counts.keys().all(|text| text.ends_with('%'));
    doubts
}

/// Adds the marks that occur to the description, and leaves only values in `counts`.
fn take_marks(column: &mut ColumnDescription, counts: &mut Counts<'_>, is_mark: &dyn Fn(&str) -> bool) {
    for text in counts.keys().filter(|text| is_mark(text)) {
        if !column.is_missing(text) && !has(&column.words, text) && column.missing.len() < COLUMN_MARKS_MAX {
            column.missing.push((*text).to_owned());
        }
    }
    counts.retain(|text, _| !column.is_missing(text));
}

/// Returns the type of most values, or `None` if there are only marks.
fn usual_type(counts: &Counts<'_>, is_mark: &dyn Fn(&str) -> bool) -> Option<ValueType> {
    let typed: Vec<_> =
        counts.iter().filter(|(text, _)| !is_mark(text)).map(|(text, count)| (type_of(text), *count)).collect();
    if typed.is_empty() {
        return None;
    }
    let total: usize = typed.iter().map(|(_, count)| count).sum();
    let is_usual = |wanted: &ValueType| {
        let count: usize = typed.iter().filter(|(own, _)| own == wanted).map(|(_, count)| count).sum();
        2 * count > total
    };
    Some([ValueType::Number, ValueType::Truth, ValueType::Date].into_iter().find(is_usual).unwrap_or_default())
}

fn reason_for_text(usual: ValueType, counts: &Counts<'_>) -> Option<Doubt> {
    if usual == ValueType::Text {
        return None;
    }
    if let Some(other) = counts.keys().find(|text| type_of(text) != usual) {
        return Some(Doubt::Mixed(usual, (*other).to_owned()));
    }
    let mut spellings = BTreeMap::new();
    for text in counts.keys().filter(|text| text.contains('.')) {
        let Some(value) = number(text).filter(|value| value.fract() != 0.0) else { continue };
        if let Some(other) = spellings.insert(value.to_bits(), *text) {
            return Some(Doubt::Codes(other.to_owned(), (*text).to_owned()));
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    fn described(mut column: ColumnDescription, values: &str) -> (ColumnDescription, Vec<Doubt>) {
        let doubts = describe(&mut column, values.split('|').map(|text| (text, 1)).collect());
        (column, doubts)
    }

    #[test]
    fn types_and_marks_follow_the_values() {
        use ValueType::{Date, Number, Text, Truth};
        let mixed = |text: &str| vec![Doubt::Mixed(Number, text.to_owned())];
        for (values, value_type, missing, doubts) in [
            ("1|0|NA|#N/A", Number, "#N/A NA", vec![]),
            ("965|'--|[Not Available]|[Unknown]", Number, "'-- [Not Available] [Unknown]", vec![]),
            ("4.10|5.2|2|2.0", Number, "", vec![]),
            ("5%|12.5 %", Number, "", vec![]),
            ("True|FALSE|nan", Truth, "nan", vec![]),
            ("2026-01-31|2026-02-01 14:30:00|?", Date, "?", vec![]),
            ("2026-02-30|x", Text, "", vec![]),
            ("yes|no|unknown", Text, "", vec![]),
            ("NA", Text, "NA", vec![]),
            ("NOT DONE", Text, "", vec![]),
            ("Stage I|--", Text, "--", vec![]),
            ("++|+|--", Text, "", vec![]),
            ("EU|NA|[Not Available]", Text, "[Not Available]", vec![Doubt::Word("NA")]),
            ("0098|1001|1002", Text, "", mixed("0098")),
            ("45|61|>89|NA", Text, "NA", mixed(">89")),
            ("1|2|-", Text, "", mixed("-")),
            ("1.1|1.10|1.2", Text, "", vec![Doubt::Codes("1.1".to_owned(), "1.10".to_owned())]),
        ] {
            let (column, found) = described(ColumnDescription::default(), values);
            assert_eq!(
                (column.value_type, column.missing.join(" ").as_str(), found),
                (value_type, missing, doubts),
                "{values}"
            );
        }
    }

    #[test]
    fn what_a_person_has_chosen_stays() {
        let mut chosen = ColumnDescription::default();
        chosen.value_type = ValueType::Number;
        chosen.is_chosen = true;
        chosen.words.push("#n/a".to_owned());
        let (column, doubts) = described(chosen, "007|>89|NA|#N/A");
        assert_eq!(
            (column.value_type, column.is_whole, column.missing),
            (ValueType::Number, true, vec!["NA".to_owned()])
        );
        assert_eq!(doubts, [Doubt::Misfits(2, "#N/A".to_owned())]);
    }
}
