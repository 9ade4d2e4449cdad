//! Chooses the columns that become attributes.

use crate::{key_column::KeyColumn, plan::Plan, returned_table, slides::Slides, table::Table};
use microtome_proto::{
    attributes::comparable,
    columns::{MARKS_OF_PROGRAMS, is_sure_mark},
    limits::METADATA_ENTRIES_MAX,
    sheet::{AttachOptions, MatchKind},
};
use std::collections::BTreeMap;

/// Released versions took sheets up to this width, and stored all their cells.
const NARROW_MAX: usize = 200;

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
    let mut hidden = Vec::new();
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
        } else if table.grid.hidden.contains(column) && !chosen.contains(&column) {
            hidden.push(name.as_str());
        } else if let Some(other) = seen.insert(form.trim_start_matches("attribute.").to_owned(), address.clone()) {
            return Err(format!("the cells {other} and {address} both name a column '{name:.60}': rename one"));
        } else {
            columns.push(column);
        }
    }
    if !hidden.is_empty() {
        let note = format!(
            "hidden columns are left out: {:.500}. To attach one, unhide it, or name it with --only",
            hidden.join(", ")
        );
        if columns.is_empty() {
            return Err(format!("there is nothing to attach, because {note}"));
        }
        notes.push(note);
    }
    if columns.is_empty() {
        return Err("the sheet has only the names of the slides: add a column with values".to_owned());
    }
    Ok(columns)
}

/// Leaves out the columns of a wide sheet that say nothing about these slides, such as most of the GDC's.
pub(crate) fn drop_unused(plan: &mut Plan, slides: &Slides<'_>) -> Result<(), String> {
    let count = plan.columns.len();
    if count <= NARROW_MAX || plan.assignments.is_empty() {
        return Ok(());
    }
    let has_value = |column: usize| {
        let mut cells = plan.assignments.iter().map(|it| plan.rows[it.row].cell(column));
        cells.any(|cell| !cell.is_empty() && !is_sure_mark(cell, false) && !MARKS_OF_PROGRAMS.contains(&cell))
    };
    let is_used = |at: &usize| has_value(plan.columns[*at].0) || slides.have_attribute(&plan.report.columns[*at]);
    let used: Vec<_> = (0..count).filter(is_used).collect();
    if used.len() > METADATA_ENTRIES_MAX {
        return Err(format!(
            "it has {} columns with values, and a file takes {METADATA_ENTRIES_MAX} attributes: choose columns with --only",
            used.len()
        ));
    }
    if used.len() < count {
        plan.report
            .notes
            .push(format!("columns that have no value for these slides are left out: {}", count - used.len()));
    }
    plan.columns = used.iter().map(|at| plan.columns[*at]).collect();
    plan.is_text = used.iter().map(|at| plan.is_text[*at]).collect();
    plan.report.columns = used.iter().map(|at| plan.report.columns[*at].clone()).collect();
    Ok(())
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
