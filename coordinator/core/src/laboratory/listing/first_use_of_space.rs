//! Records a space when something first names it, so that nothing waits under a name for a later space to get it.

use super::records::{Spaces, default_space};
use crate::{
    cluster::id_allocation::meta,
    listing::scope_index::index_space,
    old_data::since,
    standby::records::is_standby,
    state::{
        reader::{StateError, TableReader as _},
        transaction::StateTransaction,
    },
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
