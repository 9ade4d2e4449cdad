//! Decides which file gets which row. All of a sheet is read and checked before anything is stored.

use crate::{
    claims::{self, Claim},
    columns, doubts,
    grid::Row,
    key_column::KeyColumn,
    lists,
    notation::{self, Notation},
    returned_table,
    search::Search,
    slides::{Attributes, Slides, Target},
    table::Table,
    titles,
};
use microtome_proto::{
    attributes::comparable,
    columns::{is_score, is_sure_mark},
    sheet::{AttachOptions, AttachReport, MatchKind},
};
use std::{
    borrow::Cow,
    collections::{BTreeMap, HashMap},
    io::{BufRead, Seek},
};

pub struct Plan {
    /// Without the changes, which depend on the stored attributes.
    pub report: AttachReport,
    pub assignments: Vec<Assignment>,
    /// For each of the report's columns, whether the person has said that it is text.
    pub is_text: Vec<bool>,
    /// Those of the sheet, and then those that stand for several.
    pub(crate) rows: Vec<Row>,
    /// The position of each of the report's columns.
    pub(crate) columns: Vec<(usize, Option<Notation>)>,
    /// Stored values that stay in place of a cell, by target and by the position among the report's columns.
    pub(crate) kept: HashMap<(usize, usize), String>,
}

/// The positions of a target and of its row.
#[derive(Clone, Copy)]
pub struct Assignment {
    pub target: usize,
    pub(crate) row: usize,
}

/// Reads a CSV, TSV or XLSX file, whatever its name.
///
/// # Errors
/// Returns a message for the user.
pub fn plan(
    file: impl BufRead + Seek,
    targets: &[Target<'_>],
    attributes: &dyn Attributes,
    options: &AttachOptions,
) -> Result<Plan, String> {
    let example = targets
        .iter()
        .find(|target| target.is_slide)
        .or(targets.first())
        .ok_or("no file is selected: upload the slides first")?;
    let slides = Slides::new(targets, attributes);
    let (mut table, key) = Search { slides: &slides, options, example: example.path }.in_file(file)?;
    if options.header_row.is_none() {
        doubts::check_header(&table, key, &slides)?;
    }
    doubts::check_quotes(&table, key, &slides)?;
    doubts::check_later_headers(&table, key, &slides)?;
    if options.lists.is_none() && options.by.is_none() {
        lists::check(&table, key, &slides)?;
    }
    let mut report = AttachReport::default();
    report.sheet = std::mem::take(&mut table.grid.name);
    report.notes = std::mem::take(&mut table.grid.notes);
    report.header_row = table.header.number;
    report.by.clone_from(&table.names[key.column]);
    report.match_kind = key.way.kind;
    report.attribute = key.way.attribute.map(|position| slides.attribute_names[position].clone());
    let columns = columns::attached(&table, &slides, key, options, &mut report.notes)?;
    // A table of results has this prefix where a title is taken.
    report.columns =
        columns.iter().map(|column| table.names[*column].trim_start_matches("attribute.").to_owned()).collect();
    doubts::note_formula_errors(&table, &columns, &mut report.notes);
    let has_returned = returned_table::is_one(&table.names);
    // With lists, the options name columns that have become rows.
    let mut texts = if options.lists.is_some() { Vec::new() } else { table.columns(options.text.as_deref())? };
    let is_text = columns.iter().map(|column| texts.contains(column)).collect();
    texts.extend(if options.lists.is_some() { columns.clone() } else { table.columns(options.verbatim.as_deref())? });
    // Its text cells were written as text on purpose.
    if has_returned && table.grid.separator.is_none() {
        texts.extend(
            columns.iter().zip(&report.columns).filter(|(_, name)| slides.have_attribute(name)).map(|it| *it.0),
        );
    }
    let figures: Vec<_> =
        columns.iter().copied().filter(|column| *column != key.column && !texts.contains(column)).collect();
    let mut notations = notation::find(&table, &figures, options, &mut report.notes)?;
    let columns = columns.into_iter().map(|column| (column, notations.remove(&column))).collect();
    let claims = claims::of(&table.grid.rows, key, &slides, has_rows_of_subjects(&table, key, options));
    let mut plan =
        Plan { report, assignments: Vec::new(), is_text, rows: table.grid.rows, columns, kept: HashMap::new() };
    plan.assign(&claims, key, targets)?;
    columns::drop_unused(&mut plan, &slides)?;
    if has_returned {
        returned_table::keep_values(&mut plan, &slides);
    }
    Ok(plan)
}

/// Whether several rows with one key are about one patient, rather than a mistake or a sign of the wrong key.
fn has_rows_of_subjects(table: &Table, key: KeyColumn, options: &AttachOptions) -> bool {
    let title = &table.names[key.column];
    if !key.names_groups() || titles::is_of_slides(title) {
        return false;
    }
    if options.by.is_some() {
        return true;
    }
    let is_named_so = key.way.kind != MatchKind::Folder || titles::is_of_subjects(title);
    is_named_so && !table.names.iter().any(|other| titles::is_of_slides(other))
}

impl Plan {
    /// Returns a value for each of the report's columns.
    pub fn values(&self, assignment: Assignment) -> Vec<String> {
        (0..self.columns.len()).map(|position| self.value(assignment, position).into_owned()).collect()
    }

    /// Takes the position among the report's columns.
    pub fn value(&self, assignment: Assignment, position: usize) -> Cow<'_, str> {
        match self.kept.get(&(assignment.target, position)) {
            Some(stored) => Cow::Borrowed(stored),
            None => self.cell(assignment.row, position),
        }
    }

    fn cell(&self, row: usize, position: usize) -> Cow<'_, str> {
        let row = &self.rows[row];
        let (column, notation) = self.columns[position];
        if let Some(notation) = notation
            && !row.is_typed(column)
            && let Some(converted) = notation.convert(row.cell(column))
        {
            return Cow::Owned(converted);
        }
        Cow::Borrowed(row.cell(column))
    }

    fn assign(&mut self, claims: &[Claim<'_>], key: KeyColumn, targets: &[Target<'_>]) -> Result<(), String> {
        let joined = self.join_rows(claims, key)?;
        let rivals = self.rivals(claims, &joined, targets.len());
        let mut rows = vec![None; targets.len()];
        for (claim, &position) in claims.iter().zip(&joined) {
            let paths = describe(&claim.targets, targets);
            let (findings, text) = if claim.targets.is_empty() {
                (&mut self.report.unmatched, String::new())
            } else if claim.is_ambiguous {
                (&mut self.report.ambiguous, format!(" matches {paths}"))
            } else if let Some(pair) = claim.targets.iter().find_map(|target| rivals[*target]) {
                let other = self.rows[if pair[0] == position { pair[1] } else { pair[0] }].number;
                let text = format!(" names the same as row {other}, and the rows for it have different values");
                (&mut self.report.ambiguous, text)
            } else {
                claim.targets.iter().for_each(|target| rows[*target] = Some(position));
                (&mut self.report.matched, format!(" is {paths}"))
            };
            for row in claim.rows.iter().map(|row| &self.rows[*row]) {
                findings.add(format!("row {}: '{:.200}'{text}", row.number, row.cell(key.column)));
            }
        }
        for (position, target) in targets.iter().enumerate() {
            if let Some(row) = rows[position] {
                self.assignments.push(Assignment { target: position, row });
            } else if target.is_slide {
                self.report.slides_without_row.add(target.path.to_owned());
            }
        }
        Ok(())
    }

    /// Returns the position of one row for each claim. For several rows, that is a new one with the values on which they agree.
    fn join_rows(&mut self, claims: &[Claim<'_>], key: KeyColumn) -> Result<Vec<usize>, String> {
        let mut joined = Vec::new();
        // For a column, the first rows of the claims whose rows differ in it.
        let mut differing = BTreeMap::<usize, Vec<usize>>::new();
        let has_scores: Vec<_> =
            self.columns.iter().map(|&(column, _)| self.rows.iter().any(|row| is_score(row.cell(column)))).collect();
        for claim in claims {
            if claim.rows.len() == 1 || claim.is_ambiguous || claim.targets.is_empty() {
                joined.push(claim.rows[0]);
                continue;
            }
            let mut row = Row::new(self.rows[claim.rows[0]].number);
            for (position, &(column, _)) in self.columns.iter().enumerate() {
                let written = || claim.rows.iter().copied().filter(|row| !self.rows[*row].cell(column).is_empty());
                // A row without a value contradicts none.
                let mut filled =
                    written().filter(|row| !is_sure_mark(self.rows[*row].cell(column), has_scores[position]));
                let Some(first) = filled.next().or_else(|| written().next()) else { continue };
                let value = comparable(&self.cell(first, position));
                if column == key.column || filled.all(|other| comparable(&self.cell(other, position)) == value) {
                    row.set(column, self.rows[first].cell(column), self.rows[first].is_typed(column))?;
                } else {
                    differing.entry(position).or_default().push(claim.rows[0]);
                }
            }
            joined.push(self.rows.len());
            self.rows.push(row);
        }
        if !differing.is_empty() {
            let names = &self.report.columns;
            let describe = |(at, rows): (&usize, &Vec<usize>)| {
                let subject = self.rows[rows[0]].cell(key.column).trim();
                match rows.len() - 1 {
                    0 => format!("{} for '{subject:.100}'", names[*at]),
                    others => format!("{} for '{subject:.100}' and {others} more", names[*at]),
                }
            };
            let counts: Vec<_> = differing.iter().map(describe).collect();
            self.report.notes.push(format!(
                "where rows with the same '{}' differ, their slides get no value: {}. Keep one row for each, or choose with --rows",
                self.report.by,
                counts.join(", ")
            ));
        }
        Ok(joined)
    }

    /// Returns for each target two rows that would give it different values, if there are such.
    fn rivals(&self, claims: &[Claim<'_>], joined: &[usize], count: usize) -> Vec<Option<[usize; 2]>> {
        let mut firsts = vec![None; count];
        let mut rivals = vec![None; count];
        // All slides of a case compare the same two rows.
        let mut agreeing = [0; 2];
        for (claim, &row) in claims.iter().zip(joined).filter(|(claim, _)| !claim.is_ambiguous) {
            for &target in claim.targets.iter() {
                let pair = [*firsts[target].get_or_insert(row), row];
                if pair[0] == row || pair == agreeing || rivals[target].is_some() {
                    continue;
                }
                if (0..self.columns.len()).all(|position| self.cell(pair[0], position) == self.cell(row, position)) {
                    agreeing = pair;
                } else {
                    rivals[target] = Some(pair);
                }
            }
        }
        rivals
    }
}

fn describe(positions: &[usize], targets: &[Target<'_>]) -> String {
    match positions {
        [] => String::new(),
        [only] => targets[*only].path.to_owned(),
        [first, last] => format!("{} and {}", targets[*first].path, targets[*last].path),
        [first, others @ .., last] => {
            format!("{}, {} and {} more", targets[*first].path, targets[*last].path, others.len())
        }
    }
}
