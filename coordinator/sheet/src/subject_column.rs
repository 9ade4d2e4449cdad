//! Finds the column that names patients or animals: by the start of their slides' names, or by an attribute of the slides.
//!
//! Many columns match in these ways by chance, such as a sex or an age. So a key is taken only if its title speaks for it.

use crate::{
    key_column::{Candidate, KeyColumn, allowed_columns, rank},
    slides::{Slides, Way},
    table::{Table, is_same_name},
    titles,
};
use microtome_proto::sheet::{AttachOptions, MatchKind};
use std::{cmp::Reverse, collections::HashSet};

/// Returns `None` if no cell names a slide in these ways.
pub(crate) fn find(table: &Table, slides: &Slides<'_>, options: &AttachOptions) -> Result<Option<Candidate>, String> {
    let (found, rows) = rank(table, &keys(table, slides, options)?, slides);
    let (mut sure, unsure): (Vec<_>, Vec<_>) = found.into_iter().partition(|it| is_sure(it, table, slides, options));
    // An earlier attachment has made attributes of all columns, which newer slides lack.
    if let Some(start) = sure.iter().copied().find(|it| it.key.way.kind == MatchKind::Start) {
        sure.retain(|it| it.key.way.attribute.is_none() || it.values > start.values || is_wider(it, &start));
    }
    // Of two columns the finer one is the key, and of two ways for it the one that reaches more slides.
    let Some(finest) = sure.iter().copied().min_by_key(|it| (Reverse(it.values), it.files)) else {
        let Some(best) = unsure.first() else { return Ok(None) };
        return Err(format!(
            "no row names a slide, but '{}' matches {}, perhaps by chance. If that is meant, give {}",
            table.names[best.key.column],
            described(best.key, slides),
            best.key.options(table, slides)
        ));
    };
    let best = sure.iter().copied().filter(|it| is_wider(it, &finest)).max_by_key(|it| it.files).unwrap_or(finest);
    if options.by.is_none() {
        check_slide_column(best.key, table, slides)?;
    }
    if has_same_name(best.key, table, slides) {
        sure.retain(|it| it.key.column != best.key.column);
    }
    best.check_against(&sure, &rows, table, slides)?;
    Ok(Some(best))
}

/// Returns the better one of a key that needs no such ways, and one that does.
pub(crate) fn or_direct(
    direct: Candidate,
    table: &Table,
    slides: &Slides<'_>,
    options: &AttachOptions,
) -> Result<KeyColumn, String> {
    let rows: Vec<_> = table.grid.rows.iter().collect();
    let on_all_rows = |key| Candidate::of(key, &rows, slides);
    // The patient `P1` has both `P1.svs` and `P1_2.svs`.
    if direct.key.way.kind == MatchKind::Name && titles::is_of_subjects(&table.names[direct.key.column]) {
        let start = KeyColumn::new(table, direct.key.column, Way { kind: MatchKind::Start, attribute: None }, options);
        if let (Some(start), Some(name)) = (on_all_rows(start), on_all_rows(direct.key))
            && is_wider(&start, &name)
            && !table.names.iter().any(|title| titles::is_of_slides(title))
        {
            return Ok(start.key);
        }
    }
    // A folder may stand for a whole project, or for a patient whose slides have a row each.
    if direct.key.names_groups()
        && let Ok(Some(found)) = find(table, slides, options)
        && let (Some(subjects), Some(direct)) = (on_all_rows(found.key), on_all_rows(direct.key))
    {
        if subjects.values > direct.values {
            return Ok(subjects.key);
        }
        if subjects.key.way.kind == MatchKind::Start && subjects.key.column != direct.key.column {
            direct.check_against(&[subjects], &rows, table, slides)?;
        }
    }
    Ok(direct.key)
}

/// Whether it reads the same column in a way that reaches more slides.
const fn is_wider(one: &Candidate, other: &Candidate) -> bool {
    one.key.column == other.key.column && one.values >= other.values && one.files > other.files
}

fn keys(table: &Table, slides: &Slides<'_>, options: &AttachOptions) -> Result<Vec<KeyColumn>, String> {
    if let Some(wanted) = &options.attribute
        && !slides.have_attribute(wanted)
    {
        let names = slides.attribute_names.join(", ");
        return Err(format!("no selected file has the attribute '{wanted:.60}'. They have: {names:.500}"));
    }
    let mut keys = Vec::new();
    let of_ids: Vec<_> = slides.attribute_names.iter().map(|name| titles::is_of_ids(name)).collect();
    for column in allowed_columns(table, options) {
        let title = &table.names[column];
        if options.attribute.is_none() && options.match_kind != Some(MatchKind::Attribute) {
            keys.push(KeyColumn::new(table, column, Way { kind: MatchKind::Start, attribute: None }, options));
        }
        let has_ids = options.by.is_some() || titles::is_of_ids(title);
        for (attribute, name) in slides.attribute_names.iter().enumerate() {
            let is_tried = match &options.attribute {
                Some(wanted) => is_same_name(name, wanted),
                None if options.match_kind == Some(MatchKind::Start) => false,
                None => (has_ids && of_ids[attribute]) || is_same_name(name, title),
            };
            if is_tried {
                let way = Way { kind: MatchKind::Attribute, attribute: Some(attribute) };
                keys.push(KeyColumn::new(table, column, way, options));
            }
        }
    }
    Ok(keys)
}

fn has_same_name(key: KeyColumn, table: &Table, slides: &Slides<'_>) -> bool {
    key.way.attribute.is_some_and(|at| is_same_name(&slides.attribute_names[at], &table.names[key.column]))
}

fn is_sure(candidate: &Candidate, table: &Table, slides: &Slides<'_>, options: &AttachOptions) -> bool {
    let key = candidate.key;
    let title = &table.names[key.column];
    let is_chosen = options.by.is_some();
    if key.way.kind == MatchKind::Start {
        if candidate.has_only_numbers {
            return is_chosen || titles::is_of_subjects(title) || titles::is_of_slides(title);
        }
        return is_chosen || titles::is_of_ids(title) || has_no_repeats(table, key.column);
    }
    if options.attribute.is_some() {
        return is_chosen || !candidate.has_only_numbers || has_same_name(key, table, slides);
    }
    if has_same_name(key, table, slides) {
        return is_chosen || titles::is_of_ids(title);
    }
    // Mice and blocks are both numbered from 1.
    !candidate.has_only_numbers
}

fn has_no_repeats(table: &Table, column: usize) -> bool {
    let mut seen = HashSet::new();
    table.grid.rows.iter().all(|row| seen.insert(row.cell(column)))
}

/// If the rows are about slides that are misspelt or missing, a patient's other slides must not get them.
fn check_slide_column(key: KeyColumn, table: &Table, slides: &Slides<'_>) -> Result<(), String> {
    let own = &table.names[key.column];
    if let Some(title) = table.names.iter().find(|title| titles::is_of_slides(title))
        && !titles::is_of_slides(own)
    {
        return Err(format!(
            "no cell of '{title}' names a slide: check its spelling. To give a row to all slides with its '{own}', give {}",
            key.options(table, slides)
        ));
    }
    Ok(())
}

fn described(key: KeyColumn, slides: &Slides<'_>) -> String {
    match key.way.attribute {
        Some(attribute) => format!("their attribute '{}'", slides.attribute_names[attribute]),
        None => "the start of their names".to_owned(),
    }
}
