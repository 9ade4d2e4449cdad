//! How far a standby is behind.

use crate::transfer::replicate::status::counted;
use microtome_proto::{
    standby::{MissingFile, StandbyState},
    wording::size,
};
use serde::Serialize;
use std::fmt;

/// The state of a standby, and what was done to reach it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct StandbyStatus {
    /// Files in the source.
    files: u64,
    bytes: u64,
    /// Files whose record the standby has, but no verified bytes.
    missing: usize,
    missing_bytes: u64,
    /// Files in sources that have yet to be hashed.
    pub(super) unverified: u64,
    /// Records that differ. A round leaves none.
    pub(super) records_behind: u64,
    /// For how long something has been missing, or 0.
    pub delay_s: u64,
    pub(super) awaits_nodes: bool,
    /// Lost nodes and failed disks of the standby.
    pub(super) faults: Vec<String>,
    conflicts: u64,
    /// Records that were written or removed.
    pub(super) records: u64,
    pub(super) copied: usize,
    pub(super) copied_back: usize,
}

impl StandbyStatus {
    pub(super) const fn take_totals(&mut self, source: &StandbyState) {
        self.files = source.files;
        self.bytes = source.bytes;
        self.unverified = source.unverified;
        self.conflicts = source.conflicts;
    }

    pub(super) fn count_missing<'a>(&mut self, files: impl ExactSizeIterator<Item = &'a MissingFile>) {
        self.missing = files.len();
        self.missing_bytes = files.map(|file| file.size).sum();
    }

    pub(super) const fn is_up_to_date(&self) -> bool {
        self.missing == 0 && self.unverified == 0 && self.records_behind == 0 && !self.awaits_nodes
    }

    pub(super) const fn forget_changes(&mut self) {
        self.records = 0;
        self.copied = 0;
        self.copied_back = 0;
    }
}

impl fmt::Display for StandbyStatus {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let state = if self.is_up_to_date() { "up to date" } else { "behind" };
        let files = counted(self.files, "file", "files").1;
        let missing = counted(self.missing, "file", "files").1;
        write!(f, "standby: {state}, {} {files} ({})", self.files, size(self.bytes))?;
        let details = [
            counted(self.records_behind, "record differs", "records differ"),
            (self.missing as u64, &format!("{missing} missing ({})", size(self.missing_bytes))),
            (self.unverified, "not yet verified in their sources"),
            counted(self.records, "record sent", "records sent"),
            counted(self.copied as u64, "file copied", "files copied"),
            counted(self.copied_back as u64, "file copied back", "files copied back"),
            counted(
                self.conflicts,
                "conflict, which 'microtome cluster conflicts' lists",
                "conflicts, which 'microtome cluster conflicts' lists",
            ),
        ];
        for (count, what) in details {
            if count > 0 {
                write!(f, "; {count} {what}")?;
            }
        }
        if self.awaits_nodes {
            write!(f, "; a node there has not said yet what it holds")?;
        }
        self.faults.iter().try_for_each(|fault| write!(f, "; at the standby: {fault}"))
    }
}
