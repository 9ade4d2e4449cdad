//! A table of results that comes back as a sheet. What nobody has changed in it must change nothing.

use crate::{plan::Plan, slides::Slides};
use microtome_proto::{
    attributes::comparable,
    columns::{ColumnDescription, ValueType, moment, quantity},
};
use std::collections::HashMap;

/// Every table of results has the first four.
const OWN_COLUMNS: [&str; 11] =
    ["input", "path", "name", "case", "region", "region_class", "space", "kind", "verdict", "barcode", "created"];

pub(crate) fn is_one(names: &[String]) -> bool {
    OWN_COLUMNS[..4].iter().all(|wanted| names.iter().any(|name| name == wanted))
}

/// Returns the columns that are no attributes.
pub(crate) fn own_columns(names: &[String]) -> Vec<String> {
    if !is_one(names) {
        return Vec::new();
    }
    let analyses: Vec<_> = names
        .iter()
        .filter_map(|name| name.strip_suffix("state"))
        .filter(|prefix| prefix.ends_with('.') && names.contains(&format!("{prefix}run")))
        .collect();
    let is_own =
        |name: &&String| OWN_COLUMNS.contains(&name.as_str()) || analyses.iter().any(|prefix| name.starts_with(prefix));
    names.iter().filter(is_own).cloned().collect()
}

/// Keeps the stored values whose cells differ from them only by the download, a spreadsheet program or pandas.
pub(crate) fn keep_values(plan: &mut Plan, slides: &Slides<'_>) {
    let mut kept = HashMap::new();
    let mut misfits = 0;
    for (position, name) in plan.report.columns.iter().enumerate() {
        let column = plan.columns[position].0;
        let values = slides.attributes.values(name);
        let form = comparable(name);
        for &assignment in &plan.assignments {
            let stored = values[assignment.target];
            let row = &plan.rows[assignment.row];
            // A stain that was read from a name stays a guess.
            let typed =
                if form == "stain" && stored.is_empty() { slides.targets[assignment.target].stain } else { stored };
            let described = slides.attributes.description(assignment.target, &form);
            let new = plan.value(assignment, position);
            if new == stored {
                continue;
            }
            // pandas has no place for `>89` among numbers.
            let is_lost = new.is_empty() && described.is_some_and(|it| is_misfit(it, typed.trim()));
            misfits += u64::from(is_lost);
            // pandas writes `45.0` for 45, if the column has a gap.
            let is_typed = row.is_typed(column) || described.is_some_and(|it| it.value_type != ValueType::Text);
            let is_unchanged = |shown: &str| is_same(row.cell(column), is_typed, shown);
            if is_lost || is_unchanged(typed) || described.is_some_and(|it| is_unchanged(it.shown(typed.trim()))) {
                kept.insert((assignment.target, position), stored.to_owned());
            }
        }
    }
    if misfits > 0 {
        plan.report.notes.push(format!(
            "values that stay although their cells are empty, because they lack their column's type: {misfits}"
        ));
    }
    plan.kept = kept;
}

fn is_misfit(column: &ColumnDescription, text: &str) -> bool {
    !column.is_missing(text) && !column.value_type.fits(text)
}

fn is_same(cell: &str, is_typed: bool, shown: &str) -> bool {
    let shown = shown.trim();
    if !is_typed {
        // CSV guards what could be a formula, and a workbook that was made from it keeps the apostrophe.
        return cell == shown || (cell.strip_prefix('\'') == Some(shown) && microtome_proto::audit::is_formula(shown));
    }
    // A spreadsheet keeps 15 digits of a number, and nothing of its spelling.
    let digits = |text: &str| quantity(text).map(|number| format!("{number:.14e}"));
    let seconds = |text: &str| moment(text).map(|time| time.strftime("%F %T").to_string());
    cell.eq_ignore_ascii_case(shown)
        || (digits(cell).is_some() && digits(cell) == digits(shown))
        || (moment(cell).is_some() && seconds(cell) == seconds(shown))
}
