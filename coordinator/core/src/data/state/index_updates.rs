//! Updates indexes from the entries of a record before and after a change.

use crate::data::{
    encoding::stored_records::{StateError, Table, stored_key, stored_record},
    state::transaction::StateTransaction,
};
use std::collections::BTreeMap;

/// Index entries in their stored form.
#[derive(Default)]
pub(crate) struct IndexEntries(BTreeMap<Vec<u8>, Vec<u8>>);

impl IndexEntries {
    pub(crate) fn add<T: Table>(&mut self, key: &T::Key, record: &T::Record) -> Result<(), StateError> {
        let key = stored_key::<T>(key);
        let record = stored_record::<T>(&key, record)?;
        self.0.insert(key, record);
        Ok(())
    }
}

pub(crate) fn reindex(txn: &mut StateTransaction<'_>, before: &IndexEntries, after: IndexEntries) {
    for key in before.0.keys().filter(|key| !after.0.contains_key(*key)) {
        txn.set_stored(key.clone(), None);
    }
    for (key, record) in after.0 {
        if before.0.get(&key) != Some(&record) {
            txn.set_stored(key, Some(record));
        }
    }
}
