//! Decides how each column writes its numbers or dates. A cell that can be read in two ways follows the sure ones.

use crate::{dates, grid::Row, numbers, table::Table};
use microtome_proto::sheet::{AttachOptions, DateOrder, DecimalSign};
use std::collections::BTreeMap;

/// The readings of a cell under two conventions, such as a decimal point and a decimal comma.
pub(crate) type Readings = [Option<String>; 2];

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Kind {
    Number,
    Date,
}

#[derive(Clone, Copy)]
pub(crate) struct Notation {
    kind: Kind,
    /// The position of the preferred reading.
    convention: usize,
}

impl Kind {
    fn read(self, cell: &str) -> Readings {
        match self {
            Self::Number => numbers::readings(cell),
            Self::Date => dates::readings(cell),
        }
    }
}

impl Notation {
    /// Returns the cell with a decimal point, or like 2026-01-31.
    pub(crate) fn convert(self, cell: &str) -> Option<String> {
        let mut readings = self.kind.read(cell);
        readings[self.convention].take().or(readings[1 - self.convention].take())
    }
}

/// What the cells of one column say.
struct Survey<'a> {
    kind: Kind,
    /// For each convention, whether some cell fits only that.
    is_proven: [bool; 2],
    ambiguous: Option<(&'a Row, [String; 2])>,
}

fn only(is_proven: [bool; 2]) -> Option<usize> {
    if is_proven[0] == is_proven[1] { None } else { Some(usize::from(is_proven[1])) }
}

/// Words such as "n/a" say nothing about the notation.
fn figures(table: &Table, column: usize) -> impl Iterator<Item = &Row> {
    table
        .grid
        .rows
        .iter()
        .filter(move |row| !row.is_typed(column) && row.cell(column).bytes().any(|byte| byte.is_ascii_digit()))
}

/// Returns `None` unless half of the column's figures are of this kind.
fn survey(table: &Table, column: usize, kind: Kind) -> Option<Survey<'_>> {
    let mut survey = Survey { kind, is_proven: [false; 2], ambiguous: None };
    let mut readable = 0;
    let mut others = 0;
    for row in figures(table, column) {
        match kind.read(row.cell(column)) {
            [None, None] if numbers::is_list(row.cell(column)) => return None,
            [None, None] => {
                others += 1;
                continue;
            }
            [Some(one), Some(other)] if one == other || survey.ambiguous.is_some() => {}
            [Some(one), Some(other)] => survey.ambiguous = Some((row, [one, other])),
            [_, second] => survey.is_proven[usize::from(second.is_some())] = true,
        }
        readable += 1;
    }
    if readable > 0 && readable >= others { Some(survey) } else { None }
}

/// Returns the notation of each of `columns` that has numbers or dates.
pub(crate) fn find(
    table: &Table,
    columns: &[usize],
    options: &AttachOptions,
    notes: &mut Vec<String>,
) -> Result<BTreeMap<usize, Notation>, String> {
    let mut surveys = BTreeMap::new();
    for &column in columns {
        if let Some(found) = survey(table, column, Kind::Number).or_else(|| survey(table, column, Kind::Date)) {
            surveys.insert(column, found);
        }
        if let Some(cell) = dates::without_century(figures(table, column), column) {
            notes.push(format!(
                "'{}' stays text, because {cell} has no century. For dates, save the years with four digits or as XLSX",
                table.names[column]
            ));
        }
    }
    let mut notations = BTreeMap::new();
    for (&column, own) in &surveys {
        let proves =
            |convention: usize| surveys.values().any(|other| other.kind == own.kind && other.is_proven[convention]);
        let convention = own.convention(table, column, options, [proves(0), proves(1)])?;
        let notation = Notation { kind: own.kind, convention };
        for row in own.ambiguous.iter().map(|(row, _)| *row).chain(figures(table, column)) {
            if let Some(converted) = notation.convert(row.cell(column))
                && converted != row.cell(column)
            {
                notes.push(format!("in '{}', {} is read as {converted}", table.names[column], row.cell(column)));
                notations.insert(column, notation);
                break;
            }
        }
    }
    Ok(notations)
}

impl Survey<'_> {
    fn convention(
        &self,
        table: &Table,
        column: usize,
        options: &AttachOptions,
        in_sheet: [bool; 2],
    ) -> Result<usize, String> {
        let Some((row, readings)) = &self.ambiguous else { return Ok(0) };
        let cell = row.cell(column);
        let (stated, choices) = match self.kind {
            Kind::Number => {
                (options.decimal.map(|sign| sign == DecimalSign::Comma), "--decimal point or --decimal comma")
            }
            Kind::Date => (options.dates.map(|order| order == DateOrder::Mdy), "--dates dmy or --dates mdy"),
        };
        if let Some(convention) = only(self.is_proven).or(stated.map(usize::from)) {
            return Ok(convention);
        }
        if self.kind == Kind::Number {
            // Other columns can confirm a fraction, but they do not make 12.345 a thousand times larger.
            if cell.contains(',') && only(in_sheet) == Some(1) {
                return Ok(1);
            }
            if cell.contains('.') && !in_sheet[1] && (in_sheet[0] || matches!(table.grid.separator, None | Some(b',')))
            {
                return Ok(0);
            }
        }
        let [one, other] = readings;
        Err(format!(
            "cell {} has {cell}, which can be {one} or {other}: give {choices}, or keep it with --text '{}'",
            row.address(column),
            table.names[column]
        ))
    }
}
