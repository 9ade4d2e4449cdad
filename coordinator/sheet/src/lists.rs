//! Sheets whose columns are lists of slides, such as CLAM's `train`, `val` and `test`. Their rows mean nothing.

use crate::{
    grid::{Grid, Row},
    key_column::KeyColumn,
    numbers::is_digits,
    slides::Slides,
    table::Table,
};
use std::collections::HashSet;

/// The title of the one column in which the slides then stand.
pub(crate) const KEY_TITLE: &str = "name";
/// Their slides may all lie in one list, because only a part of the cohort has arrived.
const SPLITS: [&str; 5] = ["train", "training", "val", "validation", "test"];
pub(crate) const ADVICE: &str =
    "If each column lists the slides of one group, give --lists with a name for the groups, such as split";

/// Returns a table with a row for each listed slide, and the title of its list in the column `attribute`.
pub(crate) fn unfolded(table: &Table, attribute: &str, omitted: &[usize]) -> Result<Table, String> {
    let mut grid = Grid::default();
    grid.name.clone_from(&table.grid.name);
    // pandas and R number the rows in a column without a title.
    let lists = table.names.iter().enumerate().filter(|(column, name)| !name.is_empty() && !omitted.contains(column));
    let (hidden, visible): (Vec<_>, Vec<_>) = lists.partition(|(column, _)| table.grid.hidden.contains(*column));
    if !hidden.is_empty() {
        let names: Vec<_> = hidden.into_iter().map(|(_, name)| name.as_str()).collect();
        grid.notes.push(format!("hidden columns are left out: {:.500}. To attach one, unhide it", names.join(", ")));
    }
    for (column, name) in visible {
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

/// Asks if another column is a list of other slides.
pub(crate) fn check(table: &Table, key: KeyColumn, slides: &Slides<'_>) -> Result<(), String> {
    let hits = table.grid.rows.iter().filter_map(|row| key.hit(slides, row));
    let with_row: HashSet<_> = hits.flat_map(|hit| &hit.targets).collect();
    let is_split = |title: &str| SPLITS.iter().any(|split| split.eq_ignore_ascii_case(title));
    let title = &table.names[key.column];
    for (column, name) in table.names.iter().enumerate() {
        if column == key.column || name.is_empty() {
            continue;
        }
        if (is_split(title) && is_split(name)) || lists_others(table, key, column, slides, &with_row) {
            return Err(format!(
                "'{title:.60}' and '{name:.60}' name different slides. {ADVICE}. Otherwise choose one with --by"
            ));
        }
    }
    Ok(())
}

/// Whether the column names slides, each once, and none that has a row.
fn lists_others(table: &Table, key: KeyColumn, column: usize, slides: &Slides<'_>, with_row: &HashSet<&usize>) -> bool {
    let mut other = key;
    other.column = column;
    let mut seen = HashSet::new();
    let mut names_a_slide = false;
    for row in table.grid.rows.iter().filter(|row| !row.cell(column).is_empty()) {
        if !seen.insert(row.cell(column)) {
            return false;
        }
        let Some(hit) = other.hit(slides, row) else { continue };
        if hit.targets.iter().any(|target| with_row.contains(target)) {
            return false;
        }
        // An age can be a slide's name by chance.
        names_a_slide |= !is_digits(row.cell(column));
    }
    names_a_slide
}
