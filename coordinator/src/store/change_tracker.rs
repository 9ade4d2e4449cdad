//! Collects the keys that have changed in some tables, for an index that is derived from them.

use std::collections::BTreeSet;

/// Tracking ends beyond this many keys, so that an unused index does not make the set grow forever.
const KEYS_MAX: usize = 200_000;

#[derive(Debug, Default)]
pub(super) struct ChangeTracker {
    tables: &'static [u8],
    /// `None` if changes were missed.
    keys: Option<BTreeSet<Vec<u8>>>,
}

impl ChangeTracker {
    pub(super) fn record(&mut self, key: &[u8]) {
        if let Some(keys) = &mut self.keys
            && key.first().is_some_and(|tag| self.tables.contains(tag))
        {
            keys.insert(key.to_vec());
            self.keys.take_if(|keys| keys.len() > KEYS_MAX);
        }
    }

    pub(super) fn take(&mut self, tables: &'static [u8]) -> Option<BTreeSet<Vec<u8>>> {
        self.tables = tables;
        self.keys.replace(BTreeSet::new())
    }
}
