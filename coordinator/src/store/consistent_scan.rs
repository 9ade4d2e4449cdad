//! A point-in-time scan of all records that runs concurrently with writes.
//!
//! Before a record that has not been scanned yet changes, its old value is saved. The scan substitutes that value for
//! whatever it read. Writers therefore wait for a few records at most, and only changed records are held in memory.

use std::collections::BTreeMap;

/// A key and its record.
pub(crate) type Record = (Vec<u8>, Vec<u8>);

/// The scan's cursor and the saved old values.
#[derive(Debug, Default)]
pub(crate) struct ConsistentScan {
    cursor: Option<Vec<u8>>,
    old_values: BTreeMap<Vec<u8>, Option<Vec<u8>>>,
}

impl ConsistentScan {
    /// Returns the last key scanned.
    pub(crate) fn cursor(&self) -> Option<&[u8]> {
        self.cursor.as_deref()
    }

    /// `key`, which holds `old` now, is about to change.
    pub(crate) fn before_change(&mut self, key: &[u8], old: Option<&[u8]>) {
        let is_passed = self.cursor.as_deref().is_some_and(|cursor| key <= cursor);
        if !is_passed && !self.old_values.contains_key(key) {
            self.old_values.insert(key.to_vec(), old.map(<[u8]>::to_vec));
        }
    }

    /// Advances past `present`, which is sorted, and returns these records as of the start of the scan. `is_last` marks
    /// the final chunk.
    pub(crate) fn advance(&mut self, present: Vec<Record>, is_last: bool) -> Vec<Record> {
        let upto = if is_last { None } else { present.last().map(|(key, _)| key.clone()) };
        let old_values = match &upto {
            None => std::mem::take(&mut self.old_values),
            Some(upto) => {
                let mut later = self.old_values.split_off(upto);
                let last = later.remove_entry(upto);
                let mut earlier = std::mem::replace(&mut self.old_values, later);
                earlier.extend(last);
                earlier
            }
        };
        if upto.is_some() {
            self.cursor = upto;
        }
        if old_values.is_empty() {
            return present;
        }
        let mut records: BTreeMap<Vec<u8>, Vec<u8>> = present.into_iter().collect();
        for (key, old) in old_values {
            match old {
                Some(old) => records.insert(key, old),
                None => records.remove(&key),
            };
        }
        records.into_iter().collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    proptest! {
        /// Writes between chunks must not affect the result.
        #[test]
        fn returns_the_records_as_of_the_start(
            begin in proptest::collection::btree_map(0u8..40, any::<u8>(), 0..40),
            writes in proptest::collection::vec((0u8..3, 0u8..40, proptest::option::of(any::<u8>())), 0..80),
            chunk in 1usize..7,
        ) {
            let mut now: BTreeMap<Vec<u8>, Vec<u8>> = begin.iter().map(|(k, v)| (vec![*k], vec![*v])).collect();
            let wanted: Vec<Record> = now.clone().into_iter().collect();
            let mut walk = ConsistentScan::default();
            let mut got = Vec::new();
            let look = |walk: &ConsistentScan, now: &BTreeMap<Vec<u8>, Vec<u8>>| -> Vec<Record> {
                let after = walk.cursor().map(<[u8]>::to_vec);
                now.iter()
                    .filter(|(key, _)| after.as_ref().is_none_or(|after| *key > after))
                    .take(chunk)
                    .map(|(key, record)| (key.clone(), record.clone()))
                    .collect()
            };
            let mut is_last = false;
            // A chunk that has been read but not yet processed.
            let mut found: Option<Vec<Record>> = None;
            for (step, key, record) in writes {
                if is_last {
                    break;
                }
                if step == 1 {
                    found.get_or_insert_with(|| look(&walk, &now));
                }
                if step == 2 {
                    let present = found.take().unwrap_or_else(|| look(&walk, &now));
                    is_last = present.len() < chunk;
                    got.extend(walk.advance(present, is_last));
                }
                let key = vec![key];
                walk.before_change(&key, now.get(&key).map(Vec::as_slice));
                match record {
                    Some(record) => now.insert(key, vec![record]),
                    None => now.remove(&key),
                };
            }
            while !is_last {
                let present = found.take().unwrap_or_else(|| look(&walk, &now));
                is_last = present.len() < chunk;
                got.extend(walk.advance(present, is_last));
            }
            prop_assert_eq!(got, wanted);
        }
    }
}
