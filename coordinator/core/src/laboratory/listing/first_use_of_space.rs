//! Records a space when something first names it, so that nothing waits under a name for a later space to get it.

use super::scope_index::index_space;
use crate::{
    data::{
        encoding::stored_records::StateError,
        records::spaces::{Spaces, default_space},
        state::{reader::TableReader as _, since, transaction::StateTransaction},
    },
    storage::cluster::{id_allocation::meta, role::is_standby},
};

pub(crate) fn record(txn: &mut StateTransaction<'_>, name: &String) -> Result<(), StateError> {
    if txn.get_record::<Spaces>(name)?.is_some() {
        return Ok(());
    }
    // A standby gets its spaces from the first site.
    if meta(txn)?.protocol() < since::SPACE_RECORDS || is_standby(txn)? {
        return Ok(());
    }
    let space = default_space(name);
    txn.put::<Spaces>(name, &space)?;
    index_space(txn, name, None, Some(&space))
}
