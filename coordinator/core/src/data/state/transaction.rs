//! An overlay of uncommitted changes. `apply` reads its own writes and never modifies the base state.

use crate::data::{
    encoding::stored_records::{StateError, Table, stored_key, stored_record},
    records::cluster::{Meta, MetaRecord},
    state::reader::{ScanEntry, StateChange, StateReader, TableReader as _, has_prefix, scan_start},
};
use std::{
    cell::OnceCell,
    cmp::Ordering,
    collections::{BTreeMap, btree_map::Range},
    iter::Peekable,
    ops::Bound,
};

/// Records by key. `None` is a removal.
pub type Changes = BTreeMap<Vec<u8>, Option<Vec<u8>>>;

/// Uncommitted changes on top of a base state.
pub(crate) struct StateTransaction<'a> {
    base: &'a dyn StateReader,
    changes: Changes,
    /// Most steps of a command ask for it.
    meta: OnceCell<MetaRecord>,
}

impl<'a> StateTransaction<'a> {
    pub(crate) fn new(base: &'a dyn StateReader) -> Self {
        Self { base, changes: BTreeMap::new(), meta: OnceCell::new() }
    }

    pub(crate) fn meta(&self) -> Result<&MetaRecord, StateError> {
        if let Some(meta) = self.meta.get() {
            return Ok(meta);
        }
        let meta = self.get_record::<Meta>(&())?.unwrap_or_default();
        Ok(self.meta.get_or_init(|| meta))
    }

    /// Like [`Self::put`], but the record need not be decoded again.
    pub(crate) fn put_meta(&mut self, meta: MetaRecord) -> Result<(), StateError> {
        self.put::<Meta>(&(), &meta)?;
        self.meta = meta.into();
        Ok(())
    }

    pub(crate) fn put<T: Table>(&mut self, key: &T::Key, record: &T::Record) -> Result<(), StateError> {
        let key = stored_key::<T>(key);
        let bytes = stored_record::<T>(&key, record)?;
        self.set_stored(key, Some(bytes));
        Ok(())
    }

    pub(crate) fn remove<T: Table>(&mut self, key: &T::Key) {
        self.set_stored(stored_key::<T>(key), None);
    }

    /// Writes a record, or removes the key if `record` is `None`.
    pub(crate) fn set<T: Table>(&mut self, key: &T::Key, record: Option<&T::Record>) -> Result<(), StateError> {
        match record {
            Some(record) => self.put::<T>(key, record)?,
            None => self.remove::<T>(key),
        }
        Ok(())
    }

    /// Writes an encoded record, or removes the key if `record` is `None`.
    pub(crate) fn set_stored(&mut self, key: Vec<u8>, record: Option<Vec<u8>>) {
        if key.first() == Some(&Meta::TAG) {
            self.meta.take();
        }
        self.changes.insert(key, record);
    }

    /// The state without the changes.
    pub(crate) fn base(&self) -> &'a dyn StateReader {
        self.base
    }

    /// Whether any record differs from the base.
    pub(crate) fn has_changes(&self) -> Result<bool, StateError> {
        for (key, record) in &self.changes {
            if self.base.get(key)? != *record {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// The keys of `T` that were written or removed.
    pub(crate) fn changed_keys<T: Table>(&self) -> Vec<T::Key> {
        let keys = self.changes.range(vec![T::TAG]..).map_while(|(key, _)| key.strip_prefix(&[T::TAG]));
        keys.filter_map(T::decode).collect()
    }

    pub(crate) fn written_keys(&self) -> Vec<Vec<u8>> {
        self.changes.keys().cloned().collect()
    }

    /// The changes in key order.
    pub(crate) fn into_changes(self) -> Vec<StateChange> {
        self.changes.into_iter().collect()
    }
}

impl StateReader for StateTransaction<'_> {
    fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>, StateError> {
        match self.changes.get(key) {
            Some(change) => Ok(change.clone()),
            None => self.base.get(key),
        }
    }

    fn scan<'a>(&'a self, prefix: &[u8], after: Option<&[u8]>) -> Box<dyn Iterator<Item = ScanEntry> + 'a> {
        scan_with_changes(self.base.scan(prefix, after), &self.changes, prefix, after)
    }
}

/// Applies `changes` to `base`, which is a scan with the same `prefix` and `after`.
pub fn scan_with_changes<'a>(
    base: Box<dyn Iterator<Item = ScanEntry> + 'a>,
    changes: &'a Changes,
    prefix: &[u8],
    after: Option<&[u8]>,
) -> Box<dyn Iterator<Item = ScanEntry> + 'a> {
    let changes = changes.range::<[u8], _>((scan_start(prefix, after), Bound::Unbounded)).peekable();
    Box::new(MergedScan { prefix: prefix.to_vec(), base: base.peekable(), changes })
}

/// Merges two sorted iterators. For equal keys, the change hides the base record.
struct MergedScan<'a> {
    prefix: Vec<u8>,
    base: Peekable<Box<dyn Iterator<Item = ScanEntry> + 'a>>,
    changes: Peekable<Range<'a, Vec<u8>, Option<Vec<u8>>>>,
}

impl Iterator for MergedScan<'_> {
    type Item = ScanEntry;

    fn next(&mut self) -> Option<ScanEntry> {
        loop {
            let changed =
                self.changes.peek().map(|(key, _)| key.as_slice()).filter(|key| has_prefix(key, &self.prefix));
            let order = match (self.base.peek(), changed) {
                (Some(Err(_)), _) | (Some(Ok(_)), None) => Ordering::Less,
                (Some(Ok((key, _))), Some(changed)) => key.as_slice().cmp(changed),
                (None, Some(_)) => Ordering::Greater,
                (None, None) => return None,
            };
            if order == Ordering::Less {
                return self.base.next();
            }
            if order == Ordering::Equal {
                self.base.next();
            }
            if let Some((key, Some(record))) = self.changes.next() {
                return Some(Ok((key.clone(), record.clone())));
            }
        }
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
    use super::*;
    use crate::data::state::reader::MemoryState;
    use proptest::prelude::*;

    #[test]
    fn the_decoded_meta_record_follows_every_kind_of_write() {
        let base = MemoryState::new();
        let mut txn = StateTransaction::new(&base);
        let named = |name: &str| MetaRecord { name: name.to_owned(), ..MetaRecord::default() };
        txn.put_meta(named("a")).unwrap();
        assert_eq!(txn.get_record::<Meta>(&()).unwrap().as_ref(), Some(txn.meta().unwrap()));
        txn.put::<Meta>(&(), &named("b")).unwrap();
        assert_eq!(txn.meta().unwrap().name, "b");
        txn.remove::<Meta>(&());
        assert_eq!(txn.meta().unwrap().name, "");
    }

    proptest! {
        #[test]
        fn a_transaction_reads_like_its_base_with_the_changes_applied(
            base in proptest::collection::btree_map("[ab]{1,3}", "[xy]", 0..12),
            changes in proptest::collection::vec(("[ab]{1,3}", proptest::option::of("[xy]")), 0..12),
            prefix in "[ab]{0,2}",
            after in proptest::option::of("[ab]{1,3}"),
        ) {
            let base: MemoryState = base.into_iter().map(|(k, v)| (k.into_bytes(), v.into_bytes())).collect();
            let mut draft = StateTransaction::new(&base);
            let mut expected = base.clone();
            for (key, record) in changes {
                draft.set_stored(key.clone().into_bytes(), record.clone().map(String::into_bytes));
                match record {
                    Some(record) => expected.insert(key.into_bytes(), record.into_bytes()),
                    None => expected.remove(key.as_bytes()),
                };
            }
            let after = after.as_deref().map(str::as_bytes);
            let read: Vec<_> = draft.scan(prefix.as_bytes(), after).map(Result::unwrap).collect();
            let wanted: Vec<_> = expected.scan(prefix.as_bytes(), after).map(Result::unwrap).collect();
            prop_assert_eq!(read, wanted);
            for key in base.keys().chain(expected.keys()) {
                prop_assert_eq!(draft.get(key).unwrap(), StateReader::get(&expected, key).unwrap());
            }
        }
    }
}
