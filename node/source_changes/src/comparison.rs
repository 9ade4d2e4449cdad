//! Goes through a listing, and says what has become of each known file.

use crate::{
    Files,
    matching::{Match, Unmatched, archived_like},
    notes::{Notes, ancestors},
};
use microtome_proto::{
    internal::sources::{FileChange, KnownFile, ListedItem, NewFile, ScanNote, shown_path},
    source::{
        SourceFileState::{Changed, Missing, Present},
        SourceScan, annotated_slide,
    },
    source_findings::FindingKind::{Ignored, LeftOut, Overlooked, Unreadable, Waiting},
};
use std::collections::{BTreeMap, HashMap, HashSet};

/// If at least so many files are known and none is left, the share is taken to be another.
const GUARDED_FILES_MIN: usize = 3;
pub const NOT_MOUNTED: &str = "none of its known files is there, as if it were not mounted";

#[derive(Debug, PartialEq, Eq)]
pub enum ScanError<E> {
    /// See [`NOT_MOUNTED`]. Nothing was recorded.
    NotMounted,
    Recording(E),
}

/// One scan.
pub struct Comparison<'a, F, R> {
    pub files: &'a F,
    /// Gets each change as soon as it is known.
    pub record: R,
    pub known: &'a [KnownFile],
    pub stored_notes: &'a BTreeMap<String, ScanNote>,
    /// What the listing has left out.
    pub notes: Notes,
    /// Whether a person has said that all files may be gone.
    pub accepts_missing: bool,
    pub report: &'a mut SourceScan,
}

/// Something listed that is no unchanged file.
struct Candidate<Entry> {
    entry: Entry,
    item: ListedItem,
    sample: Option<String>,
}

struct Progress<'a, F, R> {
    scan: Comparison<'a, F, R>,
    unmatched: Unmatched<'a>,
    /// The paths that have got another material.
    taken: HashSet<String>,
    /// The files and folders that are parts of slides.
    parts: HashSet<String>,
    deleted: u64,
}

impl<F: Files, E, R: FnMut(FileChange) -> Result<(), E>> Comparison<'_, F, R> {
    /// Returns whether the same listing would need no further comparison.
    pub fn run(self, listed: Vec<(F::Entry, ListedItem)>) -> Result<bool, ScanError<E>> {
        count_annotation_files(&listed, self.report);
        let mut present = HashMap::new();
        for (nth, file) in self.known.iter().enumerate().filter(|(_, file)| file.state == Present) {
            present.insert((file.item.path.as_str(), file.item.stamp), nth);
        }
        let mut is_unchanged = vec![false; self.known.len()];
        let mut candidates = Vec::new();
        let mut parts = HashSet::new();
        for (entry, item) in listed {
            if let Some(nth) = present.get(&(item.path.as_str(), item.stamp)) {
                is_unchanged[*nth] = true;
            } else {
                parts.extend(parts_of(&item));
                candidates.push(Candidate { entry, item, sample: None });
            }
        }
        let mut sought = Vec::new();
        let mut deleted = 0;
        for (file, is_unchanged) in self.known.iter().zip(is_unchanged) {
            if !is_unchanged {
                sought.push(file);
            } else if file.is_deleted {
                deleted += 1;
            }
        }
        Progress { scan: self, unmatched: Unmatched::new(sought), taken: HashSet::new(), parts, deleted }
            .run(candidates)
    }
}

fn parts_of(item: &ListedItem) -> Vec<String> {
    let folder = item.path.trim_end_matches(|letter| letter != '/');
    let names = item.parts.iter().flat_map(|parts| &parts.names);
    names.map(|name| format!("{folder}{}", name.trim_end_matches('/').replace('%', "%25"))).collect()
}

fn count_annotation_files<Entry>(listed: &[(Entry, ListedItem)], report: &mut SourceScan) {
    let paths = std::cell::LazyCell::new(|| listed.iter().map(|(_, item)| &*item.path).collect::<HashSet<_>>());
    for (_, item) in listed {
        if annotated_slide(&item.path, |slide| paths.contains(slide)).is_some() {
            report.annotation_files.add(shown_path(&item.path));
        }
    }
}

impl<F: Files, E, R: FnMut(FileChange) -> Result<(), E>> Progress<'_, F, R> {
    fn run(mut self, candidates: Vec<Candidate<F::Entry>>) -> Result<bool, ScanError<E>> {
        let shares_a_path = candidates.iter().any(|it| self.unmatched.at(&it.item.path).is_some());
        let new = self.recognise(candidates)?;
        if !shares_a_path && self.seems_unmounted(new.is_empty()) {
            return Err(ScanError::NotMounted);
        }
        for candidate in new {
            self.add(candidate)?;
        }
        for file in self.unmatched.rest().collect::<Vec<_>>() {
            self.lose(file)?;
        }
        let mut notes = std::mem::take(&mut self.scan.notes);
        let may_pass = notes.may_pass();
        notes.follow_answers(self.scan.stored_notes);
        notes.count_in(self.scan.report, self.deleted);
        for change in notes.changes_to(self.scan.stored_notes) {
            self.record(change)?;
        }
        Ok(!may_pass)
    }

    fn record(&mut self, change: FileChange) -> Result<(), ScanError<E>> {
        (self.scan.record)(change).map_err(ScanError::Recording)
    }

    fn seems_unmounted(&self, has_nothing_new: bool) -> bool {
        if self.scan.accepts_missing || self.unmatched.rest().count() < self.scan.known.len() {
            return false;
        }
        let is_lost = |file: &&KnownFile| {
            file.state == Present && !self.is_undecided(&file.item.path) && !self.is_no_file_of_its_own(&file.item.path)
        };
        let lost = self.unmatched.rest().filter(is_lost).count();
        lost >= GUARDED_FILES_MIN || (lost > 0 && has_nothing_new)
    }

    fn is_undecided(&self, path: &str) -> bool {
        self.scan.notes.covers(path, &[Waiting, Unreadable])
    }

    /// Whether the path is still there, but left out or a part of a slide.
    fn is_no_file_of_its_own(&self, path: &str) -> bool {
        self.scan.notes.covers(path, &[LeftOut, Overlooked]) || ancestors(path).any(|path| self.parts.contains(path))
    }

    /// Records the known files, and returns the others. Those that are in their place go first, so that no copy of a file takes
    /// its material.
    fn recognise(&mut self, mut rest: Vec<Candidate<F::Entry>>) -> Result<Vec<Candidate<F::Entry>>, ScanError<E>> {
        let is_bucket = self.scan.files.is_bucket();
        for candidate in std::mem::take(&mut rest) {
            match self.unmatched.in_place(&candidate.item, is_bucket) {
                Some(found) => self.find(candidate, found)?,
                None => rest.push(candidate),
            }
        }
        if !is_bucket {
            for candidate in std::mem::take(&mut rest) {
                match self.unmatched.by_stamp(&candidate.item) {
                    Some(found) => self.find(candidate, found)?,
                    None => rest.push(candidate),
                }
            }
        }
        rest.sort_by_cached_key(|it| {
            (!self.unmatched.has_inode_of(&it.item), self.unmatched.at(&it.item.path).is_none())
        });
        for candidate in std::mem::take(&mut rest) {
            if self.unmatched.may_have(&candidate.item) {
                rest.extend(self.compare_content(candidate)?);
            } else {
                rest.push(candidate);
            }
        }
        Ok(rest)
    }

    /// Returns the candidate if it is new.
    fn compare_content(&mut self, mut it: Candidate<F::Entry>) -> Result<Option<Candidate<F::Entry>>, ScanError<E>> {
        if !self.unmatched.has_inode_of(&it.item) && self.size_if_ready(&it).is_none() {
            return Ok(None);
        }
        let files = self.scan.files;
        let found = match files.sample(&it.item) {
            Ok(sample) => self.unmatched.by_content(&it.item, it.sample.insert(sample), files),
            Err(error) => Err(error),
        };
        match found {
            Ok(Some(found)) => self.find(it, found)?,
            Ok(None) => return Ok(Some(it)),
            Err(error) => self.scan.notes.add(it.item.path, files.explain(&error)),
        }
        Ok(None)
    }

    /// Notes an item that is not ready.
    fn size_if_ready(&mut self, Candidate { entry, item, .. }: &Candidate<F::Entry>) -> Option<u64> {
        self.scan.files.size_if_ready(entry, item).map_err(|note| self.scan.notes.add(item.path.clone(), note)).ok()
    }

    /// Notes an item that can have none.
    fn key_of(&mut self, item: &ListedItem) -> Option<String> {
        let key = self.scan.files.key_of(item);
        if key.is_none() {
            self.scan.notes.add(item.path.clone(), ScanNote::new(Unreadable, "its path is too long"));
        }
        key
    }

    fn add(&mut self, candidate: Candidate<F::Entry>) -> Result<(), ScanError<E>> {
        let earlier = self.unmatched.at(&candidate.item.path);
        if let Some(answer) = self.scan.stored_notes.get(&candidate.item.path).filter(|note| note.kind == Ignored) {
            self.taken.insert(candidate.item.path.clone());
            self.scan.notes.add(candidate.item.path, answer.clone());
            return Ok(());
        }
        let Some(size) = self.size_if_ready(&candidate) else { return Ok(()) };
        let Some(key) = self.key_of(&candidate.item) else { return Ok(()) };
        let shown = shown_path(&candidate.item.path);
        let mut new =
            NewFile { item: candidate.item, key, size, earlier: None, sample: candidate.sample, picture: None };
        let Some(earlier) = earlier else {
            self.scan.report.new.add(shown);
            return self.record(FileChange::New(new));
        };
        self.taken.insert(new.item.path.clone());
        new.earlier = Some(earlier.material.clone());
        new.picture = self.scan.files.picture(&new.item);
        if earlier.is_withdrawn && earlier.state == Present {
            self.scan.report.changed.add(format_args!("{shown}: it is not listed before somebody has answered"));
            self.deleted += 1;
            new.sample = new.sample.or_else(|| self.scan.files.sample(&new.item).ok());
            return self.record(FileChange::Doubted(new));
        }
        self.scan.report.changed.add(shown);
        self.record(FileChange::New(new))
    }

    fn find(&mut self, it: Candidate<F::Entry>, Match { file, is_unsure }: Match<'_>) -> Result<(), ScanError<E>> {
        let Some(key) = self.key_of(&it.item) else { return self.lose(file) };
        if file.is_deleted {
            self.deleted += 1;
        } else if file.item.path != it.item.path {
            self.scan.report.moved.add(format_args!("{} → {}", shown_path(&file.item.path), shown_path(&it.item.path)));
        } else if file.state != Present {
            self.scan.report.returned.add(shown_path(&it.item.path));
        }
        let item = archived_like(&it.item, file);
        self.taken.insert(it.item.path);
        let material = file.material.clone();
        self.record(FileChange::Found { material, item, key, is_unsure, copy: None, sample: it.sample })
    }

    fn lose(&mut self, file: &KnownFile) -> Result<(), ScanError<E>> {
        let path = &file.item.path;
        let state = if self.taken.contains(path) { Changed } else { Missing.max(file.state) };
        let is_spent = state == Changed || self.is_no_file_of_its_own(path);
        if self.is_undecided(path) || (state == file.state && (file.has_work || !is_spent)) {
            return Ok(());
        }
        if (file.state, state) == (Present, Missing) && !file.is_deleted {
            self.scan.report.missing.add(shown_path(path));
        }
        self.record(FileChange::Gone { material: file.material.clone(), state, is_spent })
    }
}
