//! Read access to the cluster state, a sorted map with typed keys.
//!
//! A [`StateReader`] supports lookups and ordered scans: a `BTreeMap` in tests, the store in production. [`Table`] and
//! [`TableReader`] add typed access. Key encodings preserve order. A record is its table's version byte followed by
//! JSON.

use super::{catalog::InCatalog, participation::Participation};
use crate::nodes::directory::NodeDirectory;
use serde::{Deserialize, Serialize, de::DeserializeOwned};
use std::{collections::BTreeMap, ops::Bound, sync::Arc};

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

/// An item of a scan: encoded key and record.
pub type ScanEntry = Result<(Vec<u8>, Vec<u8>), StateError>;

/// A sorted map of encoded keys to encoded records.
pub trait StateReader {
    /// Returns the record at `key`.
    ///
    /// # Errors
    /// Fails if the store does.
    fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>, StateError>;

    /// Iterates in key order over the records whose keys start with `prefix` and are greater than `after`.
    fn scan<'a>(&'a self, prefix: &[u8], after: Option<&[u8]>) -> Box<dyn Iterator<Item = ScanEntry> + 'a>;

    /// Returns all nodes. The store keeps them decoded.
    ///
    /// # Errors
    /// Fails if the state cannot be read.
    fn nodes(&self) -> Result<Arc<NodeDirectory>, StateError> {
        NodeDirectory::load(self).map(Arc::new)
    }
}

/// Returns where [`StateReader::scan`] begins.
pub(crate) fn scan_start<'a>(prefix: &'a [u8], after: Option<&'a [u8]>) -> Bound<&'a [u8]> {
    after.filter(|after| *after >= prefix).map_or(Bound::Included(prefix), Bound::Excluded)
}

/// Like `starts_with`, which is many times slower for an empty prefix: the C library then loads from an address without
/// memory. A snapshot scans all records in that way.
#[inline]
pub fn has_prefix(key: &[u8], prefix: &[u8]) -> bool {
    prefix.is_empty() || key.starts_with(prefix)
}

/// An in-memory state, for tests and overlays.
pub type MemoryState = BTreeMap<Vec<u8>, Vec<u8>>;

impl StateReader for MemoryState {
    fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>, StateError> {
        Ok(BTreeMap::get(self, key).cloned())
    }

    fn scan<'a>(&'a self, prefix: &[u8], after: Option<&[u8]>) -> Box<dyn Iterator<Item = ScanEntry> + 'a> {
        let records = self.range::<[u8], _>((scan_start(prefix, after), Bound::Unbounded));
        let prefix = prefix.to_vec();
        Box::new(
            records
                .take_while(move |(key, _)| key.starts_with(&prefix))
                .map(|(key, record)| Ok((key.clone(), record.clone()))),
        )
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

/// One change of the state: a record, or its removal.
pub type StateChange = (Vec<u8>, Option<Vec<u8>>);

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

/// Typed access to any [`StateReader`].
pub trait TableReader {
    /// Returns the record of `T` at `key`.
    ///
    /// # Errors
    /// Fails if the store does or the record cannot be decoded.
    fn get_record<T: Table>(&self, key: &T::Key) -> Result<Option<T::Record>, StateError>;

    /// Iterates in key order over the records of `T` after `after` whose encoded keys start with `prefix` (see
    /// [`super::key_encoding`]).
    fn scan_records<T: Table>(
        &self,
        prefix: &[u8],
        after: Option<&T::Key>,
    ) -> impl Iterator<Item = Result<(T::Key, T::Record), StateError>>;

    /// Like [`TableReader::scan_records`], but yields only keys and does not decode records.
    fn scan_keys<T: Table>(
        &self,
        prefix: &[u8],
        after: Option<&T::Key>,
    ) -> impl Iterator<Item = Result<T::Key, StateError>>;
}

impl<V: StateReader + ?Sized> TableReader for V {
    fn get_record<T: Table>(&self, key: &T::Key) -> Result<Option<T::Record>, StateError> {
        let key = stored_key::<T>(key);
        self.get(&key)?.map(|bytes| decode_record::<T>(&key, &bytes)).transpose()
    }

    fn scan_records<T: Table>(
        &self,
        prefix: &[u8],
        after: Option<&T::Key>,
    ) -> impl Iterator<Item = Result<(T::Key, T::Record), StateError>> {
        entries::<T, V>(self, prefix, after).map(|entry| {
            let (key, bytes) = entry?;
            Ok((decode_key::<T>(&key)?, decode_record::<T>(&key, &bytes)?))
        })
    }

    fn scan_keys<T: Table>(
        &self,
        prefix: &[u8],
        after: Option<&T::Key>,
    ) -> impl Iterator<Item = Result<T::Key, StateError>> {
        entries::<T, V>(self, prefix, after).map(|entry| decode_key::<T>(&entry?.0))
    }
}

fn entries<'a, T: Table, V: StateReader + ?Sized>(
    view: &'a V,
    prefix: &[u8],
    after: Option<&T::Key>,
) -> Box<dyn Iterator<Item = ScanEntry> + 'a> {
    let mut start = vec![T::TAG];
    start.extend_from_slice(prefix);
    view.scan(&start, after.map(stored_key::<T>).as_deref())
}

fn decode_key<T: Table>(key: &[u8]) -> Result<T::Key, StateError> {
    key.get(1..).and_then(T::decode).ok_or_else(|| StateError::record(key, &"its key is malformed"))
}

/// The state for long work, which locks it for one short read at a time.
pub trait SharedState {
    fn briefly<T>(&self, read: impl FnOnce(&dyn StateReader) -> T) -> T;
}

impl SharedState for MemoryState {
    fn briefly<T>(&self, read: impl FnOnce(&dyn StateReader) -> T) -> T {
        read(self)
    }
}
