//! How a record is stored: its table's tag and its key, and its table's version byte followed by JSON.

use crate::data::encoding::participation::Participation;
use serde::{Deserialize, Serialize, de::DeserializeOwned};

/// The stored state cannot be read: the store has to be rebuilt from snapshot and log.
#[derive(Debug, thiserror::Error)]
pub enum StateError {
    /// The store failed.
    #[error("the state store failed: {0}")]
    Store(String),
    /// A record is malformed.
    #[error("the record at {key} cannot be read: {reason}")]
    Record {
        /// The record's key, escaped.
        key: String,
        /// The decoder's error.
        reason: String,
    },
}

impl StateError {
    pub(crate) fn record(key: &[u8], reason: &dyn ToString) -> Self {
        Self::Record { key: key.escape_ascii().to_string(), reason: reason.to_string() }
    }
}

/// A family of records.
pub trait Table: InCatalog {
    /// Whether it is derived from another table.
    const IS_INDEX: bool;
    const PARTICIPATION: Participation;
    /// The first byte of its keys: no two tables share it.
    const TAG: u8;
    /// Record format version. Raise it for any change other than a new field with a default.
    const VERSION: u8 = 1;
    /// Its key. The `Serialize` form is not used: see [`Table::encode`].
    type Key;
    /// Its record, stored as JSON so that fields may be added.
    type Record: Serialize + DeserializeOwned;

    /// Encodes the key, without the tag.
    fn encode(key: &Self::Key) -> Vec<u8>;

    /// The reverse of [`Table::encode`].
    fn decode(bytes: &[u8]) -> Option<Self::Key>;
}

/// Encodes a key, including the table's tag.
pub fn stored_key<T: Table>(key: &T::Key) -> Vec<u8> {
    let encoded = T::encode(key);
    let mut stored = Vec::with_capacity(1 + encoded.len());
    stored.push(T::TAG);
    stored.extend_from_slice(&encoded);
    stored
}

/// Encodes a record.
///
/// # Errors
/// Fails if the record cannot be serialised as JSON.
pub fn stored_record<T: Table>(key: &[u8], record: &T::Record) -> Result<Vec<u8>, StateError> {
    // A buffer that has to grow several times costs as much as the encoding.
    let mut bytes = Vec::with_capacity(16 + 2 * size_of::<T::Record>());
    bytes.push(T::VERSION);
    serde_json::to_writer(&mut bytes, record).map_err(|error| StateError::record(key, &error))?;
    bytes.shrink_to_fit();
    Ok(bytes)
}

/// Decodes a stored record.
///
/// # Errors
/// Fails if it is malformed or has another version.
pub fn decode_record<T: Table>(key: &[u8], bytes: &[u8]) -> Result<T::Record, StateError> {
    decode_part::<T, _>(key, bytes)
}

/// Like [`decode_record`], into a type with only some of the fields.
pub(crate) fn decode_part<'a, T: Table, Part: Deserialize<'a>>(
    key: &[u8],
    bytes: &'a [u8],
) -> Result<Part, StateError> {
    match bytes.split_first() {
        Some((&version, json)) if version == T::VERSION => {
            // Checking the whole text is faster than serde_json's check of each string.
            let json = str::from_utf8(json).map_err(|error| StateError::record(key, &error))?;
            serde_json::from_str(json).map_err(|error| StateError::record(key, &error))
        }
        Some((version, _)) => Err(StateError::record(
            key,
            &format_args!("it has version {version}, this program reads version {}", T::VERSION),
        )),
        None => Err(StateError::record(key, &"it is empty")),
    }
}

#[diagnostic::on_unimplemented(message = "add `{Self}` to the list in state/catalog.rs")]
pub trait InCatalog {}
