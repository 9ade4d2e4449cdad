//! Reads a space.

use crate::data::{
    commands::apply_error::{ApplyError, reject},
    encoding::stored_records::StateError,
    records::spaces::{SpaceRecord, Spaces, default_space},
    state::{
        reader::{StateReader, TableReader as _},
        transaction::StateTransaction,
    },
};
use microtome_proto::Code;

/// Returns a space's settings, or the defaults if it was never configured.
///
/// # Errors
/// Fails if the state cannot be read.
pub fn space_or_default(view: &dyn StateReader, name: &str) -> Result<SpaceRecord, StateError> {
    let described = view.get_record::<Spaces>(&name.to_owned())?;
    Ok(described.unwrap_or_else(|| default_space(name)))
}

pub(crate) fn require_space(txn: &StateTransaction<'_>, name: &String) -> Result<SpaceRecord, ApplyError> {
    match txn.get_record::<Spaces>(name)? {
        Some(record) => Ok(record),
        None => reject(Code::NotFound, format!("there is no space '{name}'")),
    }
}
