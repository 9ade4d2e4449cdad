//! Gives attributes to a table as their columns are described.

use crate::{compute::selection::describing::misfit_note, laboratory::search::rows::SelectedFile};
use indexmap::IndexMap;
use microtome_proto::{
    attributes::comparable,
    columns::{ColumnDescription, ValueType},
    table::ColumnKind,
};
use std::collections::BTreeMap;

#[derive(Default)]
pub(super) struct DescribedAttributes {
    /// By their comparable names, in their order.
    pub(super) columns: IndexMap<String, ColumnDescription>,
    /// For a column's position, the number of values that do not have its type, and the first of them.
    misfits: BTreeMap<usize, (usize, String)>,
}

pub(super) struct DescribedCell<'a> {
    pub(super) position: usize,
    pub(super) kind: ColumnKind,
    /// Empty if the value is missing.
    pub(super) text: &'a str,
}

pub(super) const fn kind_of(column: &ColumnDescription) -> ColumnKind {
    match column.value_type {
        ValueType::Number if column.is_whole => ColumnKind::Integer,
        ValueType::Number => ColumnKind::Number,
        ValueType::Truth => ColumnKind::Boolean,
        ValueType::Date => ColumnKind::Date,
        _ => ColumnKind::Text,
    }
}

impl DescribedAttributes {
    pub(super) fn new(columns: IndexMap<String, ColumnDescription>) -> Self {
        Self { columns, misfits: BTreeMap::new() }
    }

    /// Returns `None` if the file's place does not describe the attribute.
    pub(super) fn cell<'a>(&mut self, file: &SelectedFile, name: &str, stored: &'a str) -> Option<DescribedCell<'a>> {
        let form = comparable(name);
        let column = file.description(&form)?;
        if !self.columns.contains_key(&form) {
            // The files of batches come one by one.
            for (form, column) in &file.descriptions.columns {
                self.columns.entry(form.clone()).or_insert_with(|| column.clone());
            }
        }
        let position = self.columns.get_index_of(&form)?;
        let mut cell = DescribedCell { position, kind: kind_of(column), text: column.shown(stored.trim()) };
        if cell.text.is_empty() {
            return Some(cell);
        }
        if !column.value_type.fits(cell.text) {
            self.misfits.entry(position).or_insert_with(|| (0, cell.text.to_owned())).0 += 1;
        } else if cell.kind == ColumnKind::Integer && cell.text.parse::<i64>().is_err() {
            // It was set after the sheet.
            cell.kind = ColumnKind::Number;
        }
        Some(cell)
    }

    pub(super) fn notes(&self) -> impl Iterator<Item = String> {
        self.misfits.iter().map(|(position, (count, example))| {
            let column = &self.columns[*position];
            misfit_note(&column.name, column.value_type, example, *count)
        })
    }
}
