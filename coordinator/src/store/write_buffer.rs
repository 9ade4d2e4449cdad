//! Holds recent changes of the state in memory, and writes them to sled together.
//!
//! sled starts a disk write for every batch, however small. Changes that are lost in a crash are applied again from the log.

use super::consistent_scan::Record;
use std::{
    collections::BTreeMap,
    iter,
    ops::Bound::{self, Unbounded},
    time::{Duration, Instant},
};

/// Writing more at once would hold up the next entry.
const KEYS_MAX: usize = 256;
/// A change is written with the first one that comes this much after the last batch.
const INTERVAL: Duration = Duration::from_millis(200);

#[derive(Debug, Default)]
pub(super) struct WriteBuffer {
    /// `None` is a removal.
    changes: BTreeMap<Vec<u8>, Option<Vec<u8>>>,
    written_at: Option<Instant>,
}

impl WriteBuffer {
    pub(super) fn put(&mut self, key: Vec<u8>, record: Option<Vec<u8>>) {
        self.changes.insert(key, record);
    }

    pub(super) fn is_due(&self) -> bool {
        self.changes.len() >= KEYS_MAX || self.written_at.is_none_or(|at| at.elapsed() >= INTERVAL)
    }

    /// Writes all changes atomically.
    pub(super) fn write_to(&mut self, db: &sled::Db) -> sled::Result<()> {
        let mut batch = sled::Batch::default();
        for (key, record) in &self.changes {
            match record {
                Some(record) => batch.insert(key.as_slice(), record.as_slice()),
                None => batch.remove(key.as_slice()),
            }
        }
        db.apply_batch(batch)?;
        *self = Self { changes: BTreeMap::new(), written_at: Some(Instant::now()) };
        Ok(())
    }

    pub(super) fn get(&self, db: &sled::Db, key: &[u8]) -> sled::Result<Option<Vec<u8>>> {
        match self.changes.get(key) {
            Some(record) => Ok(record.clone()),
            None => Ok(db.get(key)?.map(|record| record.to_vec())),
        }
    }

    /// Returns the records from a key on, in order.
    pub(super) fn range<'a>(
        &'a self,
        db: &sled::Db,
        from: Bound<&[u8]>,
    ) -> impl Iterator<Item = sled::Result<Record>> + use<'a> {
        let mut stored = db.range::<&[u8], _>((from, Unbounded)).peekable();
        let mut changed = self.changes.range::<[u8], _>((from, Unbounded)).peekable();
        iter::from_fn(move || {
            loop {
                let comes_first = |(key, _): &(&Vec<u8>, _)| match stored.peek() {
                    Some(Ok((next, _))) => key.as_slice() <= &**next,
                    Some(Err(_)) => false,
                    None => true,
                };
                let Some((key, record)) = changed.next_if(comes_first) else {
                    return stored.next().map(|entry| entry.map(|(key, record)| (key.to_vec(), record.to_vec())));
                };
                stored.next_if(|entry| entry.as_ref().is_ok_and(|(replaced, _)| replaced == key));
                if let Some(record) = record {
                    return Some(Ok((key.clone(), record.clone())));
                }
            }
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(32))]

        #[test]
        fn reads_do_not_depend_on_what_is_written_yet(steps in prop::collection::vec((0..12_u8, any::<Option<u8>>(), 0..5_u8), 0..60)) {
            let db = sled::Config::new().temporary(true).open().unwrap();
            let (mut buffer, mut expected) = (WriteBuffer::default(), BTreeMap::new());
            for (key, record, choice) in steps {
                buffer.put(vec![key], record.map(|record| vec![record]));
                expected.remove(&vec![key]);
                expected.extend(record.map(|record| (vec![key], vec![record])));
                if choice == 0 {
                    buffer.write_to(&db).unwrap();
                }
                let read: Vec<_> = buffer.range(&db, Bound::Excluded(&[choice])).map(Result::unwrap).collect();
                prop_assert_eq!(read, Vec::from_iter(expected.clone().split_off(&vec![choice + 1])));
                prop_assert_eq!(buffer.get(&db, &[choice]).unwrap(), expected.get(&vec![choice]).cloned());
            }
        }
    }
}
