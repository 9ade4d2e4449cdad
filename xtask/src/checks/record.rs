//! Remembers from run to run how long each check took, and whether it has passed.

use crate::{Outcome, package::failed};
use std::{
    collections::BTreeMap,
    fs,
    path::PathBuf,
    sync::{Mutex, MutexGuard, PoisonError},
    time::Duration,
};

pub(super) struct Record {
    /// Has a line `MILLISECONDS<tab>passed|due<tab>NAME` for each check.
    file: PathBuf,
    entries: Mutex<BTreeMap<String, Entry>>,
}

#[derive(Clone, Copy)]
struct Entry {
    took: Duration,
    has_passed: bool,
}

impl Record {
    pub(super) fn open(file: PathBuf) -> Result<Self, String> {
        let mut entries = BTreeMap::new();
        if file.exists() {
            entries.extend(fs::read_to_string(&file).map_err(failed(&file))?.lines().filter_map(parse));
        }
        Ok(Self { file, entries: Mutex::new(entries) })
    }

    pub(super) fn has_passed(&self, check: &str) -> bool {
        self.entries().get(check).is_some_and(|entry| entry.has_passed)
    }

    pub(super) fn took(&self, check: &str) -> Option<Duration> {
        Some(self.entries().get(check)?.took)
    }

    pub(super) fn passed_checks(&self) -> Vec<String> {
        self.entries().iter().filter(|(_, entry)| entry.has_passed).map(|(name, _)| name.clone()).collect()
    }

    /// Done before a run, so that `--failed` also takes what that run did not reach.
    pub(super) fn forget_passes(&self, is_due: impl Fn(&str) -> bool) -> Outcome {
        for (name, entry) in self.entries().iter_mut() {
            if is_due(name) {
                entry.has_passed = false;
            }
        }
        self.save()
    }

    pub(super) fn add(&self, check: &str, took: Duration, has_passed: bool) -> Outcome {
        self.entries().insert(check.to_owned(), Entry { took, has_passed });
        self.save()
    }

    fn save(&self) -> Outcome {
        let entries = self.entries();
        let mut text = String::new();
        for (name, entry) in entries.iter() {
            let state = if entry.has_passed { "passed" } else { "due" };
            text += &format!("{}\t{state}\t{name}\n", entry.took.as_millis());
        }
        fs::write(&self.file, text).map_err(failed(&self.file))
    }

    fn entries(&self) -> MutexGuard<'_, BTreeMap<String, Entry>> {
        self.entries.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn parse(line: &str) -> Option<(String, Entry)> {
    let mut fields = line.split('\t');
    let took = Duration::from_millis(fields.next()?.parse().ok()?);
    let has_passed = fields.next()? == "passed";
    Some((fields.next()?.to_owned(), Entry { took, has_passed }))
}
