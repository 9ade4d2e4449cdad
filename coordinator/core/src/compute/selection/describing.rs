//! Describes the columns of places from all their values, so that no description depends on one sheet.

use super::Selected;
use crate::{
    data::{commands::attributes::DescribeColumns, records::attributes::ColumnPlace},
    laboratory::{
        attributes::{
            entries::shown_name,
            survey::{self, Counts, Doubt},
        },
        search::rows::SelectedFile,
    },
};
use microtome_proto::{
    attributes::comparable,
    columns::{ColumnDescription, CorrectedColumns, ValueType},
};
use std::{
    borrow::Cow,
    collections::{BTreeMap, BTreeSet},
};

/// Columns that one note names.
const NAMED_MAX: usize = 12;

/// The values that a sheet is about to give one column, by the sequence numbers of the files.
pub type NewValues<'a> = BTreeMap<u64, Cow<'a, str>>;

/// One column in one place.
pub(super) struct PlacedColumn<'a> {
    pub(super) description: ColumnDescription,
    pub(super) counts: Counts<'a>,
    /// Whether the caller may change all files that have a value. A choice changes how each of them is read.
    pub(super) may_choose: bool,
}

/// Collects the commands that describe some columns, and what a person should know about them.
pub struct Describing<'a> {
    /// All that the caller reads in the places.
    pub(super) all: &'a Selected,
    pub(super) places: Vec<(DescribeColumns, Vec<&'a SelectedFile>)>,
    notes: Vec<String>,
    /// For a text that is kept as a word, the columns that have it.
    words: BTreeMap<&'static str, Vec<String>>,
}

impl<'a> Describing<'a> {
    /// Takes the places of the `chosen` files.
    pub fn new<'b>(all: &'a Selected, chosen: impl IntoIterator<Item = &'b SelectedFile>) -> Self {
        let wanted: BTreeSet<_> = chosen.into_iter().map(SelectedFile::place).collect();
        let mut places = BTreeMap::<_, Vec<_>>::new();
        for file in all.files.iter().filter(|file| wanted.contains(file.place())) {
            places.entry(file.place()).or_default().push(file);
        }
        let command = |place: &ColumnPlace| DescribeColumns { place: place.clone(), ..DescribeColumns::default() };
        let places = places.into_iter().map(|(place, files)| (command(place), files)).collect();
        Self { all, places, notes: Vec::new(), words: BTreeMap::new() }
    }

    /// Describes a column as it will be with the new values.
    pub fn add(&mut self, name: &str, new: &NewValues<'_>, is_text: bool) {
        for place in 0..self.places.len() {
            let mut column = self.column(place, name, new);
            if is_text && column.may_choose {
                column.description.value_type = ValueType::Text;
                column.description.is_chosen = true;
            }
            self.describe(place, column);
        }
    }

    pub(super) fn column<'b>(&self, place: usize, name: &str, new: &'b NewValues<'_>) -> PlacedColumn<'b>
    where
        'a: 'b,
    {
        let files = &self.places[place].1;
        let spellings = self.all.columns.spellings(name);
        let mut description = files[0].description(&comparable(name)).cloned().unwrap_or_default();
        if description.name.is_empty() {
            spellings.first().map_or(name, |stored| shown_name(stored)).clone_into(&mut description.name);
        }
        let mut column = PlacedColumn { description, counts: Counts::new(), may_choose: true };
        for &file in files {
            let value = new.get(&file.sequence).map(Cow::as_ref).or_else(|| file.attribute(&spellings));
            if let Some(text) = value.map(str::trim).filter(|text| !text.is_empty()) {
                *column.counts.entry(text).or_default() += 1;
                column.may_choose &= file.rights.may_change;
            }
        }
        column
    }

    pub(super) fn describe(&mut self, place: usize, column: PlacedColumn<'_>) {
        let PlacedColumn { mut description, counts, .. } = column;
        if counts.is_empty() {
            self.places[place].0.emptied.push(description.name);
            return;
        }
        for doubt in survey::describe(&mut description, counts) {
            self.note(&description, doubt);
        }
        self.places[place].0.columns.push(description);
    }

    fn note(&mut self, column: &ColumnDescription, doubt: Doubt) {
        let name = &column.name;
        self.notes.push(match doubt {
            Doubt::Word(word) => return self.words.entry(word).or_default().push(name.clone()),
            // Ids with and without a leading zero are text, as everybody expects.
            Doubt::Mixed(_, text) if text.bytes().all(|byte| byte.is_ascii_digit()) => return,
            Doubt::Mixed(usual, text) => format!(
                "'{name}' is text, because '{text:.40}' is no {}. 'materials columns' corrects that, with --missing or --type",
                usual.noun()
            ),
            Doubt::Codes(one, other) => format!(
                "'{name}' is text, because {one:.40} and {other:.40} would be the same number. 'materials columns' corrects that, with --type"
            ),
            Doubt::Misfits(count, text) => misfit_note(name, column.value_type, &text, count),
        });
    }

    /// Returns a command for each place, and a report without repetitions.
    pub fn finish(mut self) -> (Vec<DescribeColumns>, CorrectedColumns) {
        let mut report = CorrectedColumns::default();
        for (word, names) in &mut self.words {
            names.dedup();
            let others = names.len().saturating_sub(NAMED_MAX);
            names.truncate(NAMED_MAX);
            let rest = if others > 0 { format!(" and {others} more") } else { String::new() };
            self.notes.push(format!(
                "{word} counts as a word in {}{rest}. If it means a missing value there, give 'materials columns --missing={word}'",
                names.join(", ")
            ));
        }
        self.notes.dedup();
        report.notes = self.notes;
        let commands: Vec<_> = self.places.into_iter().map(|(command, _)| command).collect();
        for column in commands.iter().flat_map(|command| &command.columns) {
            if !report.descriptions.contains(column) {
                report.descriptions.push(column.clone());
            }
        }
        (commands, report)
    }
}

pub(crate) fn misfit_note(name: &str, value_type: ValueType, example: &str, count: usize) -> String {
    format!(
        "values of '{name}' that are no {}, such as '{example:.40}', and so are empty in Parquet and pandas: {count}",
        value_type.noun()
    )
}
