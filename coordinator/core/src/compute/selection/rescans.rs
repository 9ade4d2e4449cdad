//! Marks the earlier scans of a glass, so that a study does not count it twice unawares.

use crate::laboratory::search::rows::{SelectedFile, Standing};
use std::collections::BTreeMap;

pub(super) fn mark(files: &mut [SelectedFile]) {
    // The sequence of each glass's newest scan, by its first scan.
    let mut newest = BTreeMap::new();
    for file in files.iter().filter(|file| file.standing == Standing::Current) {
        if let Some(first) = &file.rescan_of {
            let sequence = newest.entry(first.clone()).or_insert(file.sequence);
            *sequence = file.sequence.max(*sequence);
        }
    }
    if newest.is_empty() {
        return;
    }
    for file in files {
        let first = file.rescan_of.as_ref().unwrap_or(&file.id);
        file.is_rescanned = newest.get(first).is_some_and(|sequence| *sequence > file.sequence);
    }
}

pub(super) fn note(files: &[SelectedFile]) -> Option<String> {
    let count = files.iter().filter(|file| file.is_rescanned).count();
    if count == 0 {
        return None;
    }
    Some(format!(
        "slides whose glass was scanned again: {count}. The condition 'file.rescanned is empty' leaves them out"
    ))
}
