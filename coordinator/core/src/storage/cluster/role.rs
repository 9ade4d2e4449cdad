//! Reads and ends this cluster's role towards another one.

use crate::data::{
    encoding::stored_records::StateError,
    records::standby::{CommonRecords, RoleRecord, SiteRole},
    state::{
        reader::{StateReader, TableReader as _},
        transaction::StateTransaction,
    },
};

pub fn role(view: &dyn StateReader) -> Result<Option<RoleRecord>, StateError> {
    view.get_record::<SiteRole>(&())
}

pub fn is_standby(view: &dyn StateReader) -> Result<bool, StateError> {
    Ok(role(view)?.is_some_and(|role| role.is_standby()))
}

pub(crate) fn end_role(txn: &mut StateTransaction<'_>) -> Result<(), StateError> {
    txn.remove::<SiteRole>(&());
    for key in txn.scan_keys::<CommonRecords>(&[], None).collect::<Result<Vec<_>, _>>()? {
        txn.remove::<CommonRecords>(&key);
    }
    Ok(())
}
