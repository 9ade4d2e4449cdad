//! Sheets whose columns are lists of slides, such as CLAM's `train`, `val` and `test`. Their rows mean nothing.

use crate::{
    grid::{Grid, Row},
    key_column::KeyColumn,
    slides::Slides,
    table::Table,
};
use std::collections::HashSet;

/// The title of the one column in which the slides then stand.
pub(crate) const KEY_TITLE: &str = "name";
pub(crate) const ADVICE: &str =
    "If each column lists the slides of one group, give --lists with a name for the groups, such as split";

/// Returns a table with a row for each listed slide, and the title of its list in the column `attribute`.
pub(crate) fn unfolded(table: &Table, attribute: &str, omitted: &[usize]) -> Result<Table, String> {
    let mut grid = Grid::default();
    grid.name.clone_from(&table.grid.name);
    // pandas and R number the rows in a column without a title.
    let lists = table.names.iter().enumerate().filter(|(column, name)| !name.is_empty() && !omitted.contains(column));
    for (column, name) in lists {
        for row in table.grid.rows.iter().filter(|row| !row.cell(column).is_empty()) {
            grid.push(pair(row.number, row.cell(column), name)?)?;
        }
    }
    let header = pair(table.header.number, KEY_TITLE, attribute)?;
    Ok(Table { grid, header, titles: Vec::new(), names: vec![KEY_TITLE.to_owned(), attribute.trim().to_owned()] })
}

fn pair(number: u32, first: &str, second: &str) -> Result<Row, String> {
    let mut row = Row::new(number);
    row.set(0, first, false)?;
    row.set(1, second, false)?;
    Ok(row)
}

/// Asks if another column is full of slides that have no row of their own.
pub(crate) fn check(table: &Table, key: KeyColumn, slides: &Slides<'_>) -> Result<(), String> {
    let rows = &table.grid.rows;
    let own: HashSet<_> = rows.iter().filter_map(|row| key.hit(slides, row)).map(std::ptr::from_ref).collect();
    for (column, name) in
        table.names.iter().enumerate().filter(|(column, name)| *column != key.column && !name.is_empty())
    {
        let mut other = key;
        other.column = column;
        let mut filled = rows.iter().filter(|row| !row.cell(column).is_empty()).peekable();
        let is_another = |row: &Row| other.hit(slides, row).is_some_and(|hit| !own.contains(&std::ptr::from_ref(hit)));
        if filled.peek().is_some() && filled.all(is_another) {
            let title = &table.names[key.column];
            return Err(format!(
                "'{title:.60}' and '{name:.60}' name different slides. {ADVICE}. Otherwise choose one with --by"
            ));
        }
    }
    Ok(())
}
