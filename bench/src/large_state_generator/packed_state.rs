//! A cluster state without an allocation for each record, so that ten million files fit into memory.

use microtome_coordinator::core::data::{
    encoding::stored_records::StateError,
    state::reader::{MemoryState, ScanEntry, StateReader},
};
use std::collections::BTreeMap;

/// Collects records whose keys differ, in any order.
#[derive(Default)]
pub(super) struct PackedRecords {
    /// By the first byte of their keys. Most tables are filled in order, and then sort quickly.
    tables: BTreeMap<u8, PackedTable>,
}

#[derive(Default)]
struct PackedTable {
    bytes: Vec<u8>,
    places: Vec<Place>,
}

/// Where a key lies, with its record behind it.
#[derive(Clone, Copy)]
struct Place {
    start: usize,
    key_len: u32,
    record_len: u32,
}

impl Place {
    fn key(self, bytes: &[u8]) -> &[u8] {
        &bytes[self.start..][..self.key_len as usize]
    }

    fn record(self, bytes: &[u8]) -> &[u8] {
        &bytes[self.start + self.key_len as usize..][..self.record_len as usize]
    }
}

impl PackedRecords {
    pub(super) fn add(&mut self, key: &[u8], record: &[u8]) {
        let PackedTable { bytes, places } = self.tables.entry(key[0]).or_default();
        places.push(Place { start: bytes.len(), key_len: key.len() as u32, record_len: record.len() as u32 });
        bytes.extend_from_slice(key);
        bytes.extend_from_slice(record);
    }

    pub(super) fn sorted(mut self) -> PackedState {
        for PackedTable { bytes, places } in self.tables.values_mut() {
            places.sort_by(|one, other| one.key(bytes).cmp(other.key(bytes)));
        }
        PackedState(self)
    }
}

pub(crate) struct PackedState(PackedRecords);

impl PackedState {
    pub(super) fn unpack(&self) -> Result<MemoryState, StateError> {
        self.scan(&[], None).collect()
    }
}

impl StateReader for PackedState {
    fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>, StateError> {
        match self.scan(key, None).next().transpose()? {
            Some((found, record)) if found == key => Ok(Some(record)),
            _ => Ok(None),
        }
    }

    fn scan<'a>(&'a self, prefix: &[u8], after: Option<&[u8]>) -> Box<dyn Iterator<Item = ScanEntry> + 'a> {
        let mut parts = Vec::new();
        let tags = prefix.first().map_or(0..=u8::MAX, |tag| *tag..=*tag);
        for (_, PackedTable { bytes, places }) in self.0.tables.range(tags) {
            let start = places.partition_point(|place| place.key(bytes) < prefix || Some(place.key(bytes)) <= after);
            let len = places[start..].partition_point(|place| place.key(bytes).starts_with(prefix));
            let entry = |place: &Place| Ok((place.key(bytes).to_vec(), place.record(bytes).to_vec()));
            parts.push(places[start..][..len].iter().map(entry));
        }
        Box::new(parts.into_iter().flatten())
    }
}
