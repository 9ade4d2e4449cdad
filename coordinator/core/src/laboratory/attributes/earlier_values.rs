//! Keeps what a sheet has replaced, so that it can be undone.

use crate::data::{
    encoding::stored_records::StateError,
    records::attributes::{EarlierRecord, EarlierValues, Metadata},
    state::{reader::TableReader as _, transaction::StateTransaction},
};
use microtome_proto::{MaterialId, Timestamp, attributes::comparable};
use std::collections::BTreeMap;

/// Notes that these attributes have changed: by a sheet, or else by hand, which no undo may reverse.
pub(crate) fn remember(
    txn: &mut StateTransaction<'_>,
    id: &MaterialId,
    before: &Metadata,
    names: &[&str],
    sheet: Option<Timestamp>,
) -> Result<(), StateError> {
    let forms = names.iter().map(|name| comparable(name));
    let Some(sheet) = sheet else {
        let Some(mut record) = txn.get_record::<EarlierValues>(id)? else { return Ok(()) };
        for form in forms {
            record.set_since += u64::from(record.entries.remove(&form).is_some());
        }
        return txn.put::<EarlierValues>(id, &record);
    };
    let mut entries: BTreeMap<_, _> = forms.map(|form| (form, Metadata::new())).collect();
    for (name, value) in before {
        if let Some(earlier) = entries.get_mut(&comparable(name)) {
            earlier.insert(name.clone(), value.clone());
        }
    }
    txn.put::<EarlierValues>(id, &EarlierRecord { sheet, entries, set_since: 0 })
}

pub(crate) fn forget(txn: &mut StateTransaction<'_>, id: &MaterialId) -> Result<(), StateError> {
    if txn.get_record::<EarlierValues>(id)?.is_some() {
        txn.remove::<EarlierValues>(id);
    }
    Ok(())
}
