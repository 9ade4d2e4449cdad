//! Remembers which keys have changed and in what order, so that whoever mirrors some tables reads only those.
//!
//! It is kept in memory and is no part of the state. A reader whose position it does not cover reads everything.

use crate::data::{
    encoding::stored_records::{Table as _, decode_record, stored_key},
    records::{materials::Materials, mirror_pages::JournalPosition, space_files::FilesByKey},
};
use std::collections::{BTreeMap, BTreeSet};

/// Beyond this many keys the older half is forgotten.
const KEYS_MAX: usize = 200_000;

#[derive(Debug)]
pub struct Journal {
    tables: Vec<u8>,
    end: JournalPosition,
    /// The changes up to this number are forgotten.
    forgotten: u64,
    /// With the number of each key's last change.
    keys: BTreeMap<Vec<u8>, u64>,
}

impl Journal {
    pub fn new(tables: &[u8], random: u64) -> Self {
        let end = JournalPosition { epoch: random.max(1), number: 0 };
        Self { tables: tables.to_vec(), end, forgotten: 0, keys: BTreeMap::new() }
    }

    pub fn record(&mut self, key: &[u8], record: Option<&[u8]>) {
        let Some(tag) = key.first() else { return };
        // A run's output gets its key without a change of its record.
        if *tag == FilesByKey::TAG
            && let Some(record) = record
            && let Ok(id) = decode_record::<FilesByKey>(key, record)
        {
            self.record(&stored_key::<Materials>(&id), None);
        }
        if !self.tables.contains(tag) {
            return;
        }
        self.end.number += 1;
        self.keys.insert(key.to_vec(), self.end.number);
        if self.keys.len() > KEYS_MAX {
            self.forgotten = self.end.number - KEYS_MAX as u64 / 2;
            self.keys.retain(|_, number| *number > self.forgotten);
        }
    }

    pub const fn end(&self) -> JournalPosition {
        self.end
    }

    /// Whether it knows all changes since.
    pub const fn covers(&self, position: JournalPosition) -> bool {
        position.epoch == self.end.epoch && self.forgotten <= position.number && position.number <= self.end.number
    }

    /// Lists a table's keys in their order, each with the position of its last change.
    pub(crate) fn changes(&self, tag: u8) -> impl Iterator<Item = (&[u8], JournalPosition)> {
        self.keys
            .range(vec![tag]..)
            .take_while(move |(key, _)| key[0] == tag)
            .map(|(key, number)| (key.as_slice(), JournalPosition { number: *number, ..self.end }))
    }

    /// Returns all keys, unless some are forgotten.
    pub fn into_keys(self) -> Option<BTreeSet<Vec<u8>>> {
        if self.forgotten == 0 { Some(self.keys.into_keys().collect()) } else { None }
    }
}
