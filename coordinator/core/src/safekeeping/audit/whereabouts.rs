//! Where files were at which time, as their entries say. A file's history so gets the tables of its places.

use super::reads::SPACE_PREFIX;
use microtome_proto::{Timestamp, audit::ChainedEntry};
use std::collections::{BTreeMap, BTreeSet};

/// The actions after which no table has the file.
const ENDINGS: [&str; 3] = ["delete_material", "erase_material", "expire_material"];

#[derive(Debug, Clone, Default)]
pub(super) struct Whereabouts {
    /// By file, time and the entry's number. Empty while it is in no place.
    places: BTreeMap<String, BTreeMap<(Timestamp, u64), String>>,
    visitors: BTreeMap<String, BTreeSet<String>>,
}

impl Whereabouts {
    /// Takes an entry whose object is a file.
    pub(super) fn learn(&mut self, entry: &ChainedEntry) {
        let place = match entry.path.split_once('/') {
            _ if ENDINGS.contains(&entry.act.as_str()) => String::new(),
            Some((space, _)) if entry.case.is_empty() => format!("{SPACE_PREFIX}{space}"),
            _ => entry.case.clone(),
        };
        self.add(&entry.object, (entry.at, entry.sequence), place);
    }

    pub(super) fn add(&mut self, file: &str, since: (Timestamp, u64), place: String) {
        self.visitors.entry(place.clone()).or_default().insert(file.to_owned());
        self.places.entry(file.to_owned()).or_default().insert(since, place);
    }

    /// Whether one of the files was in the place at the time of an entry.
    pub(super) fn had_file(&self, place: &str, entry: &ChainedEntry) -> bool {
        let Some(files) = self.visitors.get(place).filter(|_| !place.is_empty()) else { return false };
        files.iter().any(|file| {
            let last = self.places[file].range(..(entry.at, entry.sequence)).next_back();
            last.is_some_and(|(_, then)| then == place)
        })
    }
}
