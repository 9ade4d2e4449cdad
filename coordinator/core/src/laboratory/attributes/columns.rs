//! Stores and forgets the descriptions of the columns of a place.

use crate::data::{
    commands::{
        apply_error::{ApplyResult, reject},
        attributes::DescribeColumns,
        outcome::Outcome,
    },
    encoding::stored_records::StateError,
    records::attributes::{ColumnPlace, ColumnsRecord, PlaceColumns},
    state::{reader::TableReader as _, transaction::StateTransaction},
};
use microtome_proto::{Code, attributes::comparable, limits::DESCRIBED_COLUMNS_MAX};
use std::collections::{BTreeMap, BTreeSet};

pub(crate) fn apply(txn: &mut StateTransaction<'_>, command: &DescribeColumns) -> ApplyResult {
    let mut record = txn.get_record::<PlaceColumns>(&command.place)?.unwrap_or_default();
    let mut leaving: BTreeSet<_> = command.emptied.iter().map(|name| comparable(name)).collect();
    if command.position.is_some() {
        leaving.extend(command.columns.iter().map(|column| comparable(&column.name)));
    }
    record.columns.retain(|column| !leaving.contains(&comparable(&column.name)));
    let positions: BTreeMap<_, _> = record.columns.iter().map(|column| comparable(&column.name)).zip(0..).collect();
    let mut added = Vec::new();
    for column in &command.columns {
        match positions.get(&comparable(&column.name)) {
            Some(&position) => record.columns[position] = column.clone(),
            None => added.push(column.clone()),
        }
    }
    let start = command.position.map_or(usize::MAX, |position| position as usize).min(record.columns.len());
    record.columns.splice(start..start, added);
    if record.columns.len() > DESCRIBED_COLUMNS_MAX {
        return reject(
            Code::Conflict,
            format!(
                "the {} would have more than {DESCRIBED_COLUMNS_MAX} columns: attach fewer, with --only",
                command.place
            ),
        );
    }
    record.last_sheet = command.sheet.or(record.last_sheet);
    txn.set::<PlaceColumns>(&command.place, Some(&record).filter(|record| **record != ColumnsRecord::default()))?;
    Ok(Outcome::Done)
}

pub(crate) fn forget(txn: &mut StateTransaction<'_>, place: &ColumnPlace) -> Result<(), StateError> {
    if txn.get_record::<PlaceColumns>(place)?.is_some() {
        txn.remove::<PlaceColumns>(place);
    }
    Ok(())
}
