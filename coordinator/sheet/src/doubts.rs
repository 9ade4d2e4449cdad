//! Signs that a sheet is damaged, or is not what its cells seem to say.

use crate::{
    key_column::KeyColumn,
    slides::Slides,
    table::{Table, is_same_name},
};
use microtome_proto::sheet::MatchKind;
use std::collections::HashSet;

/// So many cells tell a header from a row of values.
const HEADER_CELLS_TRIED: usize = 8;
const FORMULA_ERRORS: [&str; 7] = ["#N/A", "#REF!", "#VALUE!", "#DIV/0!", "#NAME?", "#NUM!", "#NULL!"];

/// A list without a header would lose its first row.
pub(crate) fn check_header(table: &Table, key: KeyColumn, slides: &Slides<'_>) -> Result<(), String> {
    for row in table.titles.iter().chain([&table.header]).filter(|row| key.hit(slides, row).is_some()) {
        let may_be_title = match key.way.kind {
            MatchKind::Folder => true,
            // `Mouse` is also the start of `mouse_1.svs`.
            MatchKind::Start => !row.cell(key.column).contains(char::is_numeric),
            _ => false,
        };
        if !may_be_title {
            return Err(format!(
                "cell {} names a slide, but no full header was found above it: name each column, or give --header-row",
                row.address(key.column)
            ));
        }
    }
    Ok(())
}

/// Two stray quotes make one cell of all that lies between them.
pub(crate) fn check_quotes(table: &Table, key: KeyColumn, slides: &Slides<'_>) -> Result<(), String> {
    let Some(separator) = table.grid.separator else { return Ok(()) };
    for (number, text) in &table.grid.rows_of_several_lines {
        let names = text.lines().filter_map(|line| line.split(char::from(separator)).nth(key.column));
        if let Some(name) = names.skip(1).find(|name| slides.find(key.way, name.trim()).is_some()) {
            return Err(format!(
                "a quote in row {number} is not closed before the row of '{name:.60}': remove it, or save the sheet as XLSX"
            ));
        }
    }
    Ok(())
}

/// Lists that were pasted together may have their columns in different orders.
pub(crate) fn check_later_headers(table: &Table, key: KeyColumn, slides: &Slides<'_>) -> Result<(), String> {
    let title = &table.names[key.column];
    let words: Vec<_> = table.names.iter().map(|name| first_word(name)).collect();
    let known: HashSet<_> = words.iter().filter(|word| word.contains(char::is_alphabetic)).collect();
    for row in table.grid.rows.iter().filter(|row| key.hit(slides, row).is_none()) {
        let is_repeated = || table.names.iter().enumerate().all(|(column, name)| is_same_name(row.cell(column), name));
        // Another author may write `File, PR %, ER %` for `slide, ER, PR`.
        let mut cells = (0..words.len())
            .filter(|column| *column != key.column)
            .map(|column| (first_word(row.cell(column)), &words[column]));
        let is_header = 2 * cells.clone().take(HEADER_CELLS_TRIED).filter(|(word, _)| known.contains(word)).count()
            >= words.len().min(HEADER_CELLS_TRIED);
        let is_reordered = is_header && cells.any(|(word, own)| known.contains(&word) && word != *own);
        if is_reordered || (is_same_name(row.cell(key.column), title) && !title.is_empty() && !is_repeated()) {
            return Err(format!(
                "row {} is a second header with other columns: attach each list by itself, or give --header-row",
                row.number
            ));
        }
    }
    Ok(())
}

fn first_word(text: &str) -> String {
    text.split(|letter: char| !letter.is_alphanumeric())
        .find(|word| !word.is_empty())
        .unwrap_or_default()
        .to_lowercase()
}

pub(crate) fn note_formula_errors(table: &Table, columns: &[usize], notes: &mut Vec<String>) {
    let cells = table.grid.rows.iter().flat_map(|row| columns.iter().map(move |column| (row, *column)));
    let mut errors = cells.filter(|(row, column)| FORMULA_ERRORS.contains(&row.cell(*column)));
    if let Some((row, column)) = errors.next() {
        notes.push(format!(
            "cells with a formula's error in place of a value, such as {} in {}: {}",
            row.cell(column),
            row.address(column),
            errors.count() + 1
        ));
    }
}
