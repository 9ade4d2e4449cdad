//! Verifies the hash chain of the audit log, from the newest entry to the oldest.

use super::ChainedEntry;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The action of the entry whose detail is the [`OlderEntries::summary`] of all entries from before the chain.
pub const CHAIN_OLDER_ENTRIES: &str = "chain_older_entries";
/// Maximum number of faults, and of restores, that a verification lists.
const LISTED_MAX: usize = 100;

/// The newest entry of the hash chain, `GET /v1/audit/head`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct AuditHead {
    /// Its sequence number. 0 before the chain has begun.
    pub sequence: u64,
    /// Its hash. Empty before the chain has begun.
    pub hash: String,
}

/// One hash over the entries that were stored before the chain began.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct OlderEntries {
    /// Their number.
    pub count: u64,
    hash: String,
}

impl OlderEntries {
    /// Adds the next older entry. Its names are left out, because they were not stored.
    pub fn add(&mut self, entry: &ChainedEntry) {
        self.count += 1;
        self.hash = entry.hash_with(&[&entry.by, &entry.address, &entry.act, &entry.object, &entry.detail, &self.hash]);
    }

    /// Returns the count and the hash as text.
    pub fn summary(&self) -> String {
        format!("{} entries, {}", self.count, self.hash)
    }
}

/// The result of a verification.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Verification {
    /// The first 100 faults. Empty if the entries are intact.
    pub faults: Vec<String>,
    /// Number of entries.
    pub entries: u64,
    /// How many of them are from before the chain.
    pub older_entries: u64,
    /// Whether the entries claim to be the whole log, and not a selection.
    pub whole_log: bool,
    /// The newest entry that has a hash.
    pub newest: Option<AuditHead>,
    /// The first entry after each restore of the cluster.
    pub restored_before: Vec<u64>,
}

/// Checks entries, newest first, in constant memory.
#[derive(Debug, Default)]
pub struct ChainVerifier {
    pub(super) result: Verification,
    /// The `sequence` and `previous` of the entry that was added last.
    newer: Option<(u64, String)>,
    older: OlderEntries,
    older_summary: Option<String>,
    unseen_hashes: Vec<String>,
}

impl ChainVerifier {
    /// Starts to check a whole log that must contain entries with the given hashes.
    pub fn new(expected_hashes: Vec<String>) -> Self {
        let result = Verification { whole_log: true, ..Verification::default() };
        Self { result, unseen_hashes: expected_hashes, ..Self::default() }
    }

    /// Checks the next older entry.
    pub fn add(&mut self, entry: &ChainedEntry) {
        let sequence = entry.sequence;
        self.result.entries += 1;
        self.unseen_hashes.retain(|hash| *hash != entry.hash);
        if entry.hash.is_empty() {
            self.older.add(entry);
        } else {
            self.result.newest.get_or_insert_with(|| AuditHead { sequence, hash: entry.hash.clone() });
            if entry.compute_hash() != entry.hash {
                self.fault(format!("entry {sequence} was changed: it does not match its hash"));
            } else if entry.act == CHAIN_OLDER_ENTRIES {
                self.older_summary = Some(entry.detail.clone());
            }
        }
        let Some((newer, previous)) = self.newer.replace((sequence, entry.previous.clone())) else { return };
        if newer <= sequence {
            return self.fault(format!("entry {sequence} is out of order: it is listed after entry {newer}"));
        }
        match (newer - sequence == 1, previous == entry.hash) {
            (true, false) => self.fault(format!("entry {newer} does not continue entry {sequence}: one was replaced")),
            (false, false) if self.result.whole_log => {
                self.fault(format!("entries between {sequence} and {newer} are missing"));
            }
            (false, true) if !previous.is_empty() && self.result.restored_before.len() < LISTED_MAX => {
                self.result.restored_before.push(newer);
            }
            _ => {}
        }
    }

    pub(super) fn fault(&mut self, fault: String) {
        if self.result.faults.len() < LISTED_MAX {
            self.result.faults.push(fault);
        }
    }

    /// Checks that nothing is missing at either end.
    pub fn finish(mut self) -> Verification {
        if self.result.whole_log {
            if let Some((oldest, _)) = self.newer.take().filter(|(_, previous)| !previous.is_empty()) {
                self.fault(format!("the entries before {oldest} are missing"));
            }
            if self.older_summary.as_ref().is_some_and(|summary| *summary != self.older.summary()) {
                self.fault("entries from before the hash chain were changed, added or removed".to_owned());
            }
        }
        for hash in std::mem::take(&mut self.unseen_hashes) {
            self.fault(format!("no entry has the hash {hash}: it was removed, or the log was rewritten or restored"));
        }
        Verification { older_entries: self.older.count, ..self.result }
    }
}
