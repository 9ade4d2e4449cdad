//! The list of what two sites have changed in different ways. An entry keeps the value that has lost.

use crate::data::{
    encoding::stored_records::StateError,
    records::second_sites::Conflicts,
    state::{reader::TableReader as _, transaction::StateTransaction},
};
use microtome_proto::{Timestamp, standby::Conflict};

pub(crate) fn list_conflict(txn: &mut StateTransaction<'_>, at: Timestamp, text: &str) -> Result<(), StateError> {
    let id = format!("conflict-{:.16}", blake3::hash(text.as_bytes()).to_hex().as_str());
    if txn.get_record::<Conflicts>(&id)?.is_some() {
        return Ok(());
    }
    txn.put::<Conflicts>(&id, &Conflict { id: id.clone(), at, text: text.replace(char::is_control, " ") })
}
