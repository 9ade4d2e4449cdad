//! Read access to the cluster state, a sorted map with typed keys.
//!
//! A [`StateReader`] supports lookups and ordered scans: a `BTreeMap` in tests, the store in production. [`TableReader`]
//! adds typed access.

use crate::data::{
    encoding::stored_records::{StateError, Table, decode_record, stored_key},
    state::node_directory::NodeDirectory,
};
use std::{collections::BTreeMap, ops::Bound, sync::Arc};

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

/// One change of the state: a record, or its removal.
pub type StateChange = (Vec<u8>, Option<Vec<u8>>);

/// Typed access to any [`StateReader`].
pub trait TableReader {
    /// Returns the record of `T` at `key`.
    ///
    /// # Errors
    /// Fails if the store does or the record cannot be decoded.
    fn get_record<T: Table>(&self, key: &T::Key) -> Result<Option<T::Record>, StateError>;

    /// Iterates in key order over the records of `T` after `after` whose encoded keys start with `prefix` (see
    /// [`crate::data::encoding::key_encoding`]).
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
