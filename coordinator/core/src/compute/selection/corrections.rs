//! A person's correction of how columns are read.

use super::describing::{Describing, NewValues, PlacedColumn};
use microtome_proto::{
    Code, Problem,
    attributes::comparable,
    columns::{ColumnDescription, CorrectColumns},
    limits::{COLUMN_MARK_LEN_MAX, COLUMN_MARKS_MAX},
};
use std::collections::BTreeSet;

fn bad_request(reason: impl Into<String>) -> Problem {
    Problem::new(Code::BadRequest, reason.into())
}

impl Describing<'_> {
    /// # Errors
    /// Refuses an unknown column, and one that has values on files that the caller may not change.
    pub fn correct(&mut self, request: &CorrectColumns) -> Result<(), Problem> {
        check(request)?;
        let no_sheet = NewValues::new();
        let mut has_changed = false;
        for name in self.names(request)? {
            for place in 0..self.places.len() {
                let mut column = self.column(place, &name, &no_sheet);
                if column.counts.is_empty() || (request.columns.is_empty() && !has_a_text_of(request, &column)) {
                    continue;
                }
                if !column.may_choose {
                    let reason = format!("'{name}' has values on files that you may not change: ask who manages them");
                    return Err(Problem::new(Code::Forbidden, reason));
                }
                choose(&mut column.description, request)?;
                self.describe(place, column);
                self.places[place].0.position = request.position.map(|position| position - 1);
                has_changed = true;
            }
        }
        if !has_changed {
            return Err(bad_request("no selected file has such a column or text, so nothing was changed"));
        }
        Ok(())
    }

    /// Returns the columns as they are spelt.
    fn names(&self, request: &CorrectColumns) -> Result<Vec<String>, Problem> {
        if request.columns.is_empty() {
            return Ok(self.all.columns.attributes());
        }
        let mut names = Vec::new();
        let mut seen = BTreeSet::new();
        for wanted in &request.columns {
            let name = self.all.columns.attribute_named(wanted).map_err(bad_request)?;
            if seen.insert(comparable(&name)) {
                names.push(name);
            }
        }
        Ok(names)
    }
}

fn check(request: &CorrectColumns) -> Result<(), Problem> {
    if request.columns.is_empty() && (request.value_type.is_some() || request.position.is_some()) {
        return Err(bad_request("a type or a position needs the name of its column"));
    }
    if request.position == Some(0) {
        return Err(bad_request("positions are counted from 1"));
    }
    let mut texts = request.missing.iter().chain(&request.words);
    if texts.clone().count() > COLUMN_MARKS_MAX {
        return Err(too_many_marks());
    }
    if texts.any(|text| text.trim().is_empty() || text.len() > COLUMN_MARK_LEN_MAX) {
        return Err(bad_request(format!(
            "a mark has 1 to {COLUMN_MARK_LEN_MAX} bytes. Empty cells are always missing"
        )));
    }
    Ok(())
}

fn too_many_marks() -> Problem {
    bad_request(format!("a column has at most {COLUMN_MARKS_MAX} marks for missing values"))
}

fn has_a_text_of(request: &CorrectColumns, column: &PlacedColumn<'_>) -> bool {
    let mut texts = request.missing.iter().chain(&request.words);
    texts.any(|text| column.counts.keys().any(|own| own.eq_ignore_ascii_case(text.trim())))
}

fn choose(column: &mut ColumnDescription, request: &CorrectColumns) -> Result<(), Problem> {
    if let Some(value_type) = request.value_type {
        column.value_type = value_type;
        column.is_chosen = true;
    }
    for text in request.missing.iter().chain(&request.words) {
        column.missing.retain(|own| !own.eq_ignore_ascii_case(text.trim()));
        column.words.retain(|own| !own.eq_ignore_ascii_case(text.trim()));
    }
    column.missing.extend(request.missing.iter().map(|text| text.trim().to_owned()));
    column.words.extend(request.words.iter().map(|text| text.trim().to_owned()));
    if column.missing.len().max(column.words.len()) > COLUMN_MARKS_MAX {
        return Err(too_many_marks());
    }
    Ok(())
}
