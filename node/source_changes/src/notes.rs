//! What a scan leaves out or cannot decide, by path.

use microtome_proto::{
    internal::sources::{FileChange, ScanNote, shown_path},
    limits::{SCAN_EXAMPLES_MAX, SOURCE_FINDINGS_MAX},
    source::SourceScan,
    source_findings::FindingKind,
};
use std::collections::BTreeMap;

#[derive(Debug, Default, Hash)]
pub struct Notes(BTreeMap<String, ScanNote>);

/// The path, and then its folders.
pub(crate) fn ancestors(path: &str) -> impl Iterator<Item = &str> {
    std::iter::successors(Some(path), |path| Some(path.rsplit_once('/')?.0))
}

impl Notes {
    pub fn add(&mut self, path: String, note: ScanNote) {
        self.0.insert(path, note);
    }

    /// Whether the path, or one of its folders, has a note of these kinds.
    pub fn covers(&self, path: &str, kinds: &[FindingKind]) -> bool {
        !self.0.is_empty() && ancestors(path).any(|path| self.0.get(path).is_some_and(|it| kinds.contains(&it.kind)))
    }

    /// Whether the same listing may give another result later.
    pub(crate) fn may_pass(&self) -> bool {
        self.0.values().any(|note| matches!(note.kind, FindingKind::Waiting | FindingKind::Unreadable))
    }

    pub(crate) fn count_in(&self, report: &mut SourceScan, deleted: u64) {
        let mut left_out = BTreeMap::<&str, u64>::new();
        if deleted > 0 {
            left_out.insert("deleted here", deleted);
        }
        for (path, ScanNote { kind, reason }) in &self.0 {
            let example = format_args!("{}: {reason}", shown_path(path));
            match kind {
                FindingKind::Waiting => report.waiting.add(example),
                FindingKind::Unreadable => report.unreadable.add(example),
                FindingKind::Ungrouped => report.ungrouped.add(example),
                _ => {
                    if *kind == FindingKind::Overlooked {
                        report.overlooked.add(example);
                    }
                    // Details and advice follow a colon.
                    *left_out.entry(reason.split(": ").next().unwrap_or(reason)).or_default() += 1;
                }
            }
        }
        report.left_out.count = left_out.values().sum();
        let kinds = left_out.iter().take(SCAN_EXAMPLES_MAX);
        report.left_out.examples = kinds.map(|(reason, count)| format!("{reason}: {count}")).collect();
    }

    /// Lets a person's "ignore" replace whatever the scan has found there.
    pub(crate) fn follow_answers(&mut self, stored: &BTreeMap<String, ScanNote>) {
        for (path, note) in stored {
            if note.kind == FindingKind::Ignored && self.0.contains_key(path) {
                self.0.insert(path.clone(), note.clone());
            }
        }
    }

    /// Returns the changes that bring the stored notes up to date.
    pub(crate) fn changes_to(mut self, stored: &BTreeMap<String, ScanNote>) -> Vec<FileChange> {
        if self.0.len() > SOURCE_FINDINGS_MAX {
            let mut all: Vec<_> = self.0.into_iter().collect();
            all.sort_by_key(|(_, note)| note.kind);
            self.0 = all.into_iter().take(SOURCE_FINDINGS_MAX).collect();
        }
        let mut changes = Vec::new();
        for (path, note) in stored {
            if note.kind != FindingKind::Ignored && !self.0.contains_key(path) {
                changes.push(FileChange::Note(path.clone(), None));
            }
        }
        for (path, note) in self.0 {
            if stored.get(&path) != Some(&note) {
                changes.push(FileChange::Note(path, Some(note)));
            }
        }
        changes
    }
}
