//! Finds the header of a sheet, below any title.

use crate::grid::{Grid, MARGIN, Row, too_long, too_wide};
use microtome_proto::{
    attributes::comparable,
    limits::{SHEET_COLUMNS_MAX, SHEET_ROWS_MAX},
    sheet::AttachOptions,
};

pub(crate) struct Table {
    /// The rows below the header.
    pub(crate) grid: Grid,
    pub(crate) header: Row,
    /// The rows above it.
    pub(crate) titles: Vec<Row>,
    /// Empty for a column without one.
    pub(crate) names: Vec<String>,
}

impl Table {
    pub(crate) fn new(mut grid: Grid, options: &AttachOptions) -> Result<Self, String> {
        let position = header_position(&grid.rows, options)?;
        check_fields(&mut grid, position)?;
        let header = grid.rows.remove(position);
        let titles: Vec<_> = grid.rows.drain(..position).collect();
        skip_descriptions(&mut grid);
        if grid.rows.len() > SHEET_ROWS_MAX {
            return Err(too_long());
        }
        if header.filled().count() > SHEET_COLUMNS_MAX {
            return Err(too_wide());
        }
        let width = grid.rows.iter().map(Row::width).fold(header.width(), usize::max);
        let mut names: Vec<_> = (0..width).map(|column| one_line(header.cell(column))).collect();
        if let Some(above) = titles.last()
            && above.number + 1 == header.number
        {
            add_groups(&mut names, above, &grid);
        }
        Ok(Self { grid, header, titles, names })
    }

    /// A visible column goes before a hidden one of the same name.
    pub(crate) fn column(&self, name: &str) -> Result<usize, String> {
        let named = (0..self.names.len()).filter(|column| is_same_name(&self.names[*column], name));
        named.min_by_key(|column| self.grid.hidden.contains(*column)).ok_or_else(|| {
            format!(
                "there is no column '{name:.60}' in row {}, which has {:.500}",
                self.header.number,
                self.names.join(", ")
            )
        })
    }

    /// Takes `COLUMN=VALUE`.
    pub(crate) fn keep_rows(&mut self, condition: &str) -> Result<(), String> {
        let (name, value) = condition.split_once('=').ok_or("write --rows as COLUMN=VALUE, such as reader=A")?;
        let column = self.column(name)?;
        let count = self.grid.rows.len();
        self.grid.rows.retain(|row| is_same_name(row.cell(column), value));
        if self.grid.rows.is_empty() {
            return Err(format!("no row has '{value:.60}' in '{name:.60}': correct --rows"));
        }
        self.grid.notes.push(format!("rows with another '{name:.60}' are left out: {}", count - self.grid.rows.len()));
        Ok(())
    }

    /// Finds the columns that an option lists.
    pub(crate) fn columns(&self, names: Option<&str>) -> Result<Vec<usize>, String> {
        names.unwrap_or_default().lines().map(|name| self.column(name)).collect()
    }
}

/// TCGA's clinical tables have other names and the ids of their definitions in two rows below the header.
fn skip_descriptions(grid: &mut Grid) {
    let has_definitions = |row: &Row| row.filled().all(|cell| cell.starts_with("CDE_ID:"));
    if let Some(last) = grid.rows.iter().take(2).position(has_definitions) {
        grid.notes
            .push(format!("the rows up to row {} describe the columns, and are left out", grid.rows[last].number));
        grid.rows.drain(..=last);
    }
}

/// cBioPortal's files describe their columns in rows that begin with `#`, one of which has the types.
fn header_after_comments(rows: &[Row]) -> Option<usize> {
    let position = rows.iter().position(|row| !row.cell(0).starts_with('#'))?;
    let is_type = |cell: &str| matches!(cell.trim_start_matches('#'), "STRING" | "NUMBER" | "BOOLEAN");
    if rows[..position].iter().any(|row| row.filled().all(is_type)) { Some(position) } else { None }
}

/// `ER`, merged above `percent` and `score`, belongs to both names. A cell that covers the first column is a title.
fn add_groups(names: &mut [String], above: &Row, grid: &Grid) {
    let first = names.iter().position(|name| !name.is_empty()).unwrap_or(0);
    for (_, columns) in
        grid.spans.iter().filter(|(row, columns)| *row == above.number && *columns.start() > first).take(names.len())
    {
        let group = one_line(above.cell(*columns.start()));
        for (column, name) in names.iter_mut().enumerate() {
            if columns.contains(&column) && !name.is_empty() && *name != group {
                *name = one_line(&format!("{group:.100} {name}"));
            }
        }
    }
}

fn one_line(name: &str) -> String {
    name.split_whitespace().collect::<Vec<_>>().join(" ")
}

pub(crate) fn is_same_name(one: &str, other: &str) -> bool {
    comparable(&one_line(one)) == comparable(&one_line(other))
}

/// The header is the first row that is nearly as full as the fullest, mostly with words.
fn header_position(rows: &[Row], options: &AttachOptions) -> Result<usize, String> {
    if let Some(number) = options.header_row {
        return rows
            .iter()
            .position(|row| row.number == number)
            .ok_or_else(|| format!("row {number} is empty: correct --header-row"));
    }
    let first = &rows[..rows.len().min(MARGIN)];
    if let Some(position) = header_after_comments(first) {
        return Ok(position);
    }
    let widest = first.iter().map(|row| row.filled().count()).max().ok_or("the sheet is empty")?;
    let is_header = |row: &Row| {
        // OMERO's files state the types of their columns first.
        if row.cell(0).starts_with("# header ") {
            return false;
        }
        let words = row.filled().filter(|cell| cell.contains(char::is_alphabetic) && !cell.ends_with(':')).count();
        // pandas and R give their first column no name.
        let width = row.filled().count() + usize::from(row.cell(0).is_empty() && row.width() == widest);
        3 * width > 2 * widest && (words > 1 || widest != 2 || row.cell(0).is_empty() || first.len() == 1)
    };
    let names_key = |row: &Row| row.filled().any(|cell| options.by.as_ref().is_some_and(|by| is_same_name(cell, by)));
    let position = first.iter().position(|row| names_key(row) && is_header(row));
    Ok(position.or_else(|| first.iter().position(names_key)).or_else(|| first.iter().position(is_header)).unwrap_or(0))
}

/// After a stray separator or quote, values would stand under the wrong names.
fn check_fields(grid: &mut Grid, header: usize) -> Result<(), String> {
    let Some(separator) = grid.separator else { return Ok(()) };
    let fields = grid.field_counts[header];
    for row in &grid.rows[header..] {
        if row.width() > fields {
            let sign = char::from(separator);
            return Err(format!(
                "row {} has more cells than the header in row {}: put values with {sign:?} in quotes, or give --header-row",
                row.number, grid.rows[header].number
            ));
        }
    }
    let mut short = (header..grid.rows.len()).filter(|row| grid.field_counts[*row] < grid.rows[header].width());
    if let Some(first) = short.next() {
        let number = grid.rows[first].number;
        if grid.has_open_end && first + 1 == grid.rows.len() {
            return Err(format!("the file ends in the middle of row {number}: copy it again, or complete that row"));
        }
        let count = short.count() + 1;
        grid.notes
            .push(format!("rows that end early, such as row {number}, and whose other cells count as empty: {count}"));
    }
    Ok(())
}
