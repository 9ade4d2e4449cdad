//! Reads and changes stored metadata, in which attached entries carry a [mark](ATTACHED_MARK).

use crate::data::records::attributes::Metadata;
use microtome_proto::{
    attributes::{ATTACHED_MARK, comparable, is_protected},
    calibration::{is_pixel_size, parse_pixel_size},
    limits::{METADATA_ENTRIES_MAX, METADATA_LEN_MAX},
};
use std::collections::{BTreeMap, BTreeSet};

pub(crate) fn is_attached(stored_name: &str) -> bool {
    stored_name.starts_with(ATTACHED_MARK)
}

pub(crate) fn shown_name(stored_name: &str) -> &str {
    stored_name.trim_start_matches(ATTACHED_MARK)
}

/// What a sender states does not remove what people have attached.
pub(crate) fn keep_attached(earlier: &Metadata, stated: &mut Metadata) {
    for (name, value) in earlier.iter().filter(|(name, _)| is_attached(name)) {
        stated.entry(name.clone()).or_insert_with(|| value.clone());
    }
}

pub fn check_size(metadata: &Metadata) -> Result<(), String> {
    let count = metadata.len();
    let len: usize = metadata.iter().map(|(name, value)| shown_name(name).len() + value.len()).sum();
    if count > METADATA_ENTRIES_MAX || len > METADATA_LEN_MAX {
        return Err(format!(
            "metadata has {count} entries and {len} bytes: at most {METADATA_ENTRIES_MAX} and {METADATA_LEN_MAX}"
        ));
    }
    Ok(())
}

/// Checks the values that Microtome reads.
pub fn check_values(metadata: &Metadata) -> Result<(), String> {
    metadata
        .iter()
        .filter(|(name, value)| is_pixel_size(name) && !value.is_empty())
        .try_for_each(|(_, value)| parse_pixel_size(value).map(drop))
}

/// Checks the names of the entries that are to be changed.
pub fn check_names(names: &[String]) -> Result<(), String> {
    if names.len() > 2 * METADATA_ENTRIES_MAX {
        return Err(format!("{} attributes: a file has at most {METADATA_ENTRIES_MAX}", names.len()));
    }
    let mut seen = BTreeSet::new();
    for name in names {
        microtome_proto::attributes::check_name(name)?;
        if is_protected(name) {
            return Err(format!("Microtome relies on '{name}', so it cannot be changed"));
        }
        if !seen.insert(comparable(name)) {
            return Err(format!("'{name:.60}' is given twice: letter case does not tell attributes apart"));
        }
    }
    Ok(())
}

/// What [`set`] has done.
#[derive(Debug, Default)]
pub struct Changed<'a> {
    pub names: Vec<&'a str>,
    pub replaced: u64,
    pub removed: u64,
}

/// An empty value removes its entry.
pub fn set<'a>(stored: &mut Metadata, names: &'a [String], values: &[String]) -> Changed<'a> {
    let mut spellings = BTreeMap::<String, Vec<String>>::new();
    for name in stored.keys() {
        spellings.entry(comparable(name)).or_default().push(name.clone());
    }
    let mut changed = Changed::default();
    for (name, value) in names.iter().zip(values) {
        let present = spellings.remove(&comparable(name)).unwrap_or_default();
        match present.first() {
            None if value.is_empty() => continue,
            None => {}
            Some(_) if value.is_empty() => changed.removed += 1,
            Some(first) if stored[first] == *value => continue,
            Some(_) => changed.replaced += 1,
        }
        changed.names.push(name);
        for spelling in &present {
            stored.remove(spelling);
        }
        if !value.is_empty() {
            let spelling = present.first().unwrap_or(name);
            stored.insert(format!("{ATTACHED_MARK}{}", shown_name(spelling)), value.clone());
        }
    }
    changed
}
