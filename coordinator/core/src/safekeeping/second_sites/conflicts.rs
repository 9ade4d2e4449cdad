//! The list of what two sites have changed in different ways. An entry keeps the value that has lost.

use crate::{
    alerts::check::Check,
    cluster::statistics::COUNT_MAX,
    state::{
        reader::{StateError, StateReader, TableReader as _},
        tables::table,
        transaction::StateTransaction,
    },
};
use microtome_proto::{Timestamp, evidence::Evidence, standby::Conflict};

table!(
    /// By the hash of their text, so that one that is found in every round is listed once.
    Conflicts, 0x8e, String => Conflict,
    |id| id.as_bytes().to_vec(), |bytes| String::from_utf8(bytes.to_vec()).ok(),
    deleted_with: Nothing("an administrator dismisses it"), events: READ_ON_DEMAND, search: NOT_SEARCHED,
    recovery: ONLY_IN_BACKUPS, second_site: Yes, erasure: Yes,
);

pub(crate) fn list_conflict(txn: &mut StateTransaction<'_>, at: Timestamp, text: &str) -> Result<(), StateError> {
    let id = format!("conflict-{:.16}", blake3::hash(text.as_bytes()).to_hex().as_str());
    if txn.get_record::<Conflicts>(&id)?.is_some() {
        return Ok(());
    }
    txn.put::<Conflicts>(&id, &Conflict { id: id.clone(), at, text: text.replace(char::is_control, " ") })
}

pub fn count_conflicts(view: &dyn StateReader) -> usize {
    view.scan_keys::<Conflicts>(&[], None).take(COUNT_MAX).count()
}

pub(super) fn evidence(view: &dyn StateReader, at: Timestamp) -> Option<Evidence> {
    let count = count_conflicts(view);
    if count == 0 {
        return None;
    }
    let remedy = "Read them with 'microtome cluster conflicts', correct what is wrong, and then add --dismiss.";
    Some(Check::new("second_site", "conflicts", at).failed(format!("Conflicts between two sites: {count}"), remedy))
}
