//! Finds the column that names the slides, or asks for it.

use crate::{
    grid::Row,
    lists,
    numbers::is_digits,
    slides::{Hit, Slides, Way},
    subject_column,
    table::{Table, is_same_name},
    titles,
};
use microtome_proto::sheet::{AttachOptions, MatchKind};
use std::collections::BTreeMap;

/// Of equally good ones the first is taken.
const KINDS: [MatchKind; 4] = [MatchKind::Name, MatchKind::Barcode, MatchKind::Case, MatchKind::Folder];
/// About this many rows are tried first.
const SAMPLE_LEN: usize = 1_000;
/// An age or a row's number can equal a file's name by chance, so a column of plain numbers needs such a title.
const TITLES: [&str; 7] = ["slide", "file", "image", "scan", "barcode", "case", "accession"];
/// pandas writes whole numbers so if their column has a gap. The others are endings of a slide's file of features.
const ADDED_ENDINGS: [&str; 3] = [".0", ".h5", ".pt"];

#[derive(Clone, Copy)]
pub(crate) struct KeyColumn {
    pub(crate) column: usize,
    pub(crate) way: Way,
    /// Whether the column is known to have ids, and no measurements.
    has_ids: bool,
}

#[derive(Clone, Copy)]
pub(crate) struct Candidate {
    pub(crate) key: KeyColumn,
    /// The number of different values that name one thing.
    clear: usize,
    /// The number of different values that name anything.
    pub(crate) values: usize,
    /// The number of files that they name.
    pub(crate) files: usize,
    pub(crate) has_only_numbers: bool,
}

impl KeyColumn {
    pub(crate) fn new(table: &Table, column: usize, way: Way, options: &AttachOptions) -> Self {
        Self { column, way, has_ids: options.by.is_some() || titles::is_of_ids(&table.names[column]) }
    }

    pub(crate) fn kind_name(self) -> String {
        format!("{:?}", self.way.kind).to_lowercase()
    }

    /// The options that choose this key.
    pub(crate) fn options(self, table: &Table, slides: &Slides<'_>) -> String {
        let title = &table.names[self.column];
        match self.way.attribute {
            Some(attribute) => format!("--by '{title}' --attribute '{}'", slides.attribute_names[attribute]),
            None => format!("--by '{title}' --match {}", self.kind_name()),
        }
    }

    pub(crate) fn hit<'a>(self, slides: &'a Slides<'_>, row: &Row) -> Option<&'a Hit> {
        let cell = row.cell(self.column);
        let as_written = slides.find(self.way, cell);
        if as_written.is_some() || !self.has_ids {
            return as_written;
        }
        slides.find(self.way, ADDED_ENDINGS.iter().find_map(|ending| cell.strip_suffix(ending))?)
    }

    /// Whether a cell stands for a patient or the like, who may have several slides and several rows.
    pub(crate) const fn names_groups(self) -> bool {
        matches!(self.way.kind, MatchKind::Case | MatchKind::Folder | MatchKind::Start | MatchKind::Attribute)
    }

    pub(crate) const fn is_indirect(self) -> bool {
        matches!(self.way.kind, MatchKind::Start | MatchKind::Attribute)
    }

    /// A folder may be named after a kind of cancer, which any sheet can mention.
    pub(crate) fn may_be_chance(self, table: &Table) -> bool {
        self.way.kind == MatchKind::Folder && !titles::is_of_ids(&table.names[self.column])
    }

    /// Returns `None` if no cell names a slide.
    pub(crate) fn find(table: &Table, slides: &Slides<'_>, options: &AttachOptions) -> Result<Option<Self>, String> {
        if options.attribute.is_some() || matches!(options.match_kind, Some(MatchKind::Start | MatchKind::Attribute)) {
            return Ok(subject_column::find(table, slides, options)?.map(|found| found.key));
        }
        let direct = find_direct(table, slides, options);
        if options.any_key != Some(true) || options.match_kind.is_some() {
            return Ok(direct?.map(|found| found.key));
        }
        match direct {
            Ok(Some(direct)) => subject_column::or_direct(direct, table, slides, options).map(Some),
            Ok(None) => Ok(subject_column::find(table, slides, options)?.map(|found| found.key)),
            Err(Doubt::Chance(reason)) => match subject_column::find(table, slides, options) {
                Ok(Some(found)) => Ok(Some(found.key)),
                _ => Err(reason),
            },
            Err(Doubt::Contradiction(reason)) => Err(reason),
        }
    }

    /// A slide and its case, in two columns, do not contradict each other.
    pub(crate) fn contradicts(self, other: Self, slides: &Slides<'_>, row: &Row) -> bool {
        let Some(own) = self.hit(slides, row) else { return false };
        let Some(others) = other.hit(slides, row) else { return false };
        let is_shared = |target: &usize| others.targets.binary_search(target).is_ok();
        if self.column != other.column {
            !own.is_ambiguous && !own.targets.iter().all(is_shared)
        } else if self.is_indirect() {
            // Slides that have arrived since the last attachment lack the attribute.
            !own.targets.iter().any(is_shared)
        } else {
            own.targets != others.targets
        }
    }
}

enum Doubt {
    Chance(String),
    Contradiction(String),
}

impl From<Doubt> for String {
    fn from(doubt: Doubt) -> Self {
        let (Doubt::Chance(reason) | Doubt::Contradiction(reason)) = doubt;
        reason
    }
}

/// Tries what every file has: name, barcode, case and folder.
fn find_direct(table: &Table, slides: &Slides<'_>, options: &AttachOptions) -> Result<Option<Candidate>, Doubt> {
    let mut keys = Vec::new();
    for &kind in options.match_kind.as_ref().map_or(KINDS.as_slice(), std::slice::from_ref) {
        for column in allowed_columns(table, options) {
            keys.push(KeyColumn::new(table, column, Way { kind, attribute: None }, options));
        }
    }
    let (found, rows) = rank(table, &keys, slides);
    let Some((best, others)) = found.split_first() else { return Ok(None) };
    let title = &table.names[best.key.column];
    if options.by.is_none() && best.has_only_numbers && !TITLES.iter().any(|word| title.to_lowercase().contains(word)) {
        return Err(Doubt::Chance(format!(
            "the numbers in '{title}' match slides, perhaps by chance: name the right column with --by"
        )));
    }
    best.check_against(others, &rows, table, slides).map_err(Doubt::Contradiction)?;
    Ok(Some(*best))
}

pub(crate) fn allowed_columns(table: &Table, options: &AttachOptions) -> Vec<usize> {
    let is_allowed = |column: &usize| options.by.as_ref().is_none_or(|by| is_same_name(by, &table.names[*column]));
    (0..table.names.len()).filter(is_allowed).collect()
}

/// Returns the keys that match, the best first, and the rows on which they were tried.
pub(crate) fn rank<'a>(table: &'a Table, keys: &[KeyColumn], slides: &Slides<'_>) -> (Vec<Candidate>, Vec<&'a Row>) {
    let mut rows: Vec<_> = table.grid.rows.iter().step_by(table.grid.rows.len() / SAMPLE_LEN + 1).collect();
    let mut found = candidates(keys, &rows, slides);
    // A register of all patients may have only a few of these slides.
    if rows.len() < table.grid.rows.len() && found.first().is_none_or(|best| best.clear < rows.len() / 10) {
        rows = table.grid.rows.iter().collect();
        found = candidates(keys, &rows, slides);
    }
    (found, rows)
}

fn candidates(keys: &[KeyColumn], rows: &[&Row], slides: &Slides<'_>) -> Vec<Candidate> {
    let mut found: Vec<_> = keys.iter().filter_map(|key| Candidate::of(*key, rows, slides)).collect();
    found.sort_by_key(|candidate| std::cmp::Reverse((candidate.clear, candidate.values)));
    found
}

impl Candidate {
    pub(crate) fn of(key: KeyColumn, rows: &[&Row], slides: &Slides<'_>) -> Option<Self> {
        let hits: BTreeMap<_, _> =
            rows.iter().filter_map(|row| Some((row.cell(key.column), key.hit(slides, row)?))).collect();
        if hits.is_empty() {
            return None;
        }
        let is_number = |cell: &str| is_digits(cell) && (cell == "0" || !cell.starts_with('0'));
        Some(Self {
            key,
            clear: hits.values().filter(|hit| !hit.is_ambiguous).count(),
            values: hits.len(),
            files: hits.values().map(|hit| hit.targets.len()).sum(),
            has_only_numbers: hits.keys().all(|cell| is_number(cell.trim_end_matches(".0"))),
        })
    }

    /// Asks if a key that matches nearly as well would give a row to other slides.
    pub(crate) fn check_against(
        &self,
        others: &[Self],
        rows: &[&Row],
        table: &Table,
        slides: &Slides<'_>,
    ) -> Result<(), String> {
        for other in others.iter().filter(|other| 2 * other.values >= self.values) {
            if let Some(row) = rows.iter().find(|row| self.key.contradicts(other.key, slides, row)) {
                let [one, another] = [self, other].map(|it| it.key.options(table, slides));
                let may_be_lists = self.key.column != other.key.column && self.key.way.kind == other.key.way.kind;
                let advice = if may_be_lists { format!(". {}", lists::ADVICE) } else { String::new() };
                return Err(format!(
                    "row {} names other slides with {one} than with {another}: choose one{advice}",
                    row.number
                ));
            }
        }
        Ok(())
    }
}
