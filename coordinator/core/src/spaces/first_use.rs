//! Records a space when something first names it, so that nothing waits under a name for a later space to get it.

use super::records::{SpaceTotals, Spaces, default_space};
use crate::{
    cluster::id_allocation::meta,
    compat::since,
    intake::records::IntakeRules,
    listing::scope_index::index_space,
    schedules::records::Schedules,
    shares::records::Shares,
    standby::records::is_standby,
    state::{
        reader::{StateError, TableReader as _},
        transaction::StateTransaction,
    },
};
use microtome_proto::share::ShareTarget;
use std::collections::BTreeSet;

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

/// Records the spaces that an earlier version knew only by name.
pub(crate) fn record_all(txn: &mut StateTransaction<'_>) -> Result<(), StateError> {
    let mut names: BTreeSet<_> = txn.scan_keys::<SpaceTotals>(&[], None).collect::<Result<_, _>>()?;
    for entry in txn.scan_records::<Shares>(&[], None) {
        if let ShareTarget::Space(name) = entry?.1.target {
            names.insert(name);
        }
    }
    for entry in txn.scan_records::<Schedules>(&[], None) {
        names.extend(entry?.1.spaces().cloned());
    }
    for entry in txn.scan_records::<IntakeRules>(&[], None) {
        names.extend(entry?.1.base.spaces);
    }
    names.iter().try_for_each(|name| record(txn, name))
}
