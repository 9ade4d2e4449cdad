//! Chooses the columns that become attributes.

use crate::{key_column::KeyColumn, returned_table, slides::Slides, table::Table};
use microtome_proto::{
    attributes::comparable,
    limits::METADATA_ENTRIES_MAX,
    sheet::{AttachOptions, MatchKind},
};
use std::collections::BTreeMap;

/// Returns their positions.
pub(crate) fn attached(
    table: &Table,
    slides: &Slides<'_>,
    key: KeyColumn,
    options: &AttachOptions,
    notes: &mut Vec<String>,
) -> Result<Vec<usize>, String> {
    // The options name the lists, which have become rows.
    if options.lists.is_some() {
        return Ok(vec![1]);
    }
    let omitted: Vec<_> =
        table.columns(options.omit.as_deref())?.into_iter().map(|column| comparable(&table.names[column])).collect();
    let chosen = table.columns(options.only.as_deref())?;
    let own = returned_table::own_columns(&table.names);
    if !own.is_empty() {
        notes.push(format!("Microtome's own columns and results are left out: {:.500}", own.join(", ")));
    }
    let mut seen = BTreeMap::new();
    let mut columns = Vec::new();
    for (column, name) in table.names.iter().enumerate() {
        let form = comparable(name);
        let is_wanted = if column == key.column {
            !is_redundant(key, &form, slides)
        } else {
            chosen.is_empty() || chosen.contains(&column)
        };
        if !is_wanted || omitted.contains(&form) || own.contains(name) {
            continue;
        }
        let address = table.header.address(column);
        if name.is_empty() {
            if table.grid.rows.iter().any(|row| !row.cell(column).is_empty()) {
                notes.push(format!("the column below {address} has no name, and is left out"));
            }
        } else if let Some(other) = seen.insert(form.trim_start_matches("attribute.").to_owned(), address.clone()) {
            return Err(format!("the cells {other} and {address} both name a column '{name:.60}': rename one"));
        } else {
            columns.push(column);
        }
    }
    if columns.is_empty() {
        return Err("the sheet has only the names of the slides: add a column with values".to_owned());
    }
    if columns.len() > METADATA_ENTRIES_MAX {
        return Err(format!(
            "it has {} columns, and a file takes {METADATA_ENTRIES_MAX} attributes: choose columns with --only",
            columns.len()
        ));
    }
    Ok(columns)
}

/// Whether the files have the key's column already.
fn is_redundant(key: KeyColumn, title: &str, slides: &Slides<'_>) -> bool {
    if title.is_empty() || title == "path" {
        return true;
    }
    match (key.way.kind, key.way.attribute) {
        (_, Some(attribute)) => title == comparable(&slides.attribute_names[attribute]),
        (MatchKind::Folder, _) => false,
        (MatchKind::Start, _) => title == "name",
        _ => title == key.kind_name(),
    }
}
