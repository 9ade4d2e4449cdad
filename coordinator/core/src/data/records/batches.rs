//! Tables for batches and previous results.

use crate::data::{
    encoding::{
        key_encoding,
        tables::{is_default, table},
    },
    records::runs::{RunOptions, Runs},
};
use microtome_proto::{
    BatchId, RunId, ScheduleId, Timestamp,
    batch::{BatchState, Tally},
    limits::BATCH_FAILURES_LISTED_MAX,
    material::Owner,
    run::RunState,
    token::Parent,
};
use serde::{Deserialize, Serialize};
use std::{collections::BTreeMap, ops::Not};

/// A batch. Its runs are in [`RunsByBatch`].
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct BatchRecord {
    /// Name chosen by the user.
    pub name: String,
    pub pipeline: String,
    pub parameters: serde_json::Value,
    /// The submitter. `None` for an administrator.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub owner: Option<Owner>,
    /// The submitter's credential.
    #[serde(default, skip_serializing_if = "is_default")]
    pub parent: Box<Parent>,
    pub state: BatchState,
    /// Number of runs by outcome.
    pub runs: Tally,
    /// Recipients to notify when the batch finishes.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub notify: Vec<String>,
    /// Notify only if a run failed.
    #[serde(default, skip_serializing_if = "Not::not")]
    pub notify_failures_only: bool,
    /// The schedule that started it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub schedule: Option<ScheduleId>,
    /// Hash of the request.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    #[serde(rename = "asked")]
    pub request_hash: String,
    /// The `Idempotency-Key` that it was submitted with.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub request: Option<String>,
    /// When it was submitted.
    pub created_at: Timestamp,
    /// When its last run finished.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ended_at: Option<Timestamp>,
    /// When the latest of its own or awaited runs ended.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_end_at: Option<Timestamp>,
    /// Absent if it got all its runs at once.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub backlog: Option<Box<Backlog>>,
}

table!(
    /// All batches, the newest first.
    Batches, b'B', BatchId => BatchRecord,
    |id| key_encoding::newest_numbered(id.as_str()), |bytes| key_encoding::take_newest_numbered(bytes),
    deleted_with: Nothing("it stays with its runs"),
    events: Yes, search: NOT_SEARCHED, recovery: ONLY_IN_BACKUPS, second_site: Yes,
    erasure: No("its name and parameters are those of all its runs, so the receipt names it"),
);

table!(
    /// The runs of a batch, including previous runs whose results it reused.
    RunsByBatch, b'b', (BatchId, RunId) => (),
    |key| [key_encoding::numbered(key.0.as_str()), key_encoding::run(&key.1)].concat(), |bytes| key_encoding::take_ids(bytes),
    index_of: Batches,
);

table!(
    /// The latest batch run for each deduplication key.
    RunsByDedupKey, b'D', String => RunId, |key| key.as_bytes().to_vec(), |bytes| String::from_utf8(bytes.to_vec()).ok(),
    index_of: Runs,
);

pub(crate) const PAGE_LEN: usize = 1_000;

/// What a new batch has instead of `inputs`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct NewBacklog {
    pub sequences: Vec<u64>,
    /// The files that were left out already, by reason.
    pub skipped: BTreeMap<String, u32>,
    pub takes_only_slides: bool,
    /// The parameter that names a class of annotations.
    pub class_parameter: Option<String>,
}

/// An item is a file, or a group of files for one run. Until it is taken, it counts as one run of the batch.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Backlog {
    pub(crate) items: u32,
    pub(crate) group_size: u32,
    /// The first item that no step has looked at.
    pub(crate) next: u32,
    /// The items that another batch is working on, each with that run.
    pub(crate) deferred: Vec<(u32, RunId)>,
    /// The runs of other batches that it has waited for. They show its pace as its own do.
    #[serde(default)]
    pub(crate) awaited: u32,
    /// Fences a step that is proposed twice.
    pub(crate) steps: u64,
    pub(crate) skipped: BTreeMap<String, u32>,
    /// The items that were left when it was cancelled or stopped.
    pub(crate) abandoned: u32,
    pub(crate) stopped: Option<String>,
    /// Saves reading all runs to list them.
    pub(crate) first_failures: Vec<RunId>,
    /// Whether another site has gone on with it too. The runs of that site do not count.
    pub(crate) has_diverged: bool,
    pub options: RunOptions,
    pub(crate) force: bool,
    pub(crate) retry_failed: bool,
    pub(crate) takes_only_slides: bool,
    pub class_parameter: Option<String>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct BacklogPage {
    pub(crate) sequences: Vec<u64>,
    pub(crate) skipped: BTreeMap<u64, String>,
}

table!(
    /// The files of each batch. They stay for its table, and for a retry.
    BacklogPages, 0x93, (BatchId, u32) => BacklogPage,
    |key| [key_encoding::numbered(key.0.as_str()), key.1.to_be_bytes().to_vec()].concat(),
    |bytes| {
        let (batch, page) = key_encoding::take_id(bytes)?;
        Some((batch, u32::from_be_bytes(page.try_into().ok()?)))
    },
    deleted_with: Nothing("it stays with its batch"),
    events: NOT_SHOWN, search: NOT_SEARCHED, recovery: ONLY_IN_BACKUPS, second_site: Yes, erasure: NO_PATIENT_DATA,
);

table!(
    /// Index: the batches that have items left.
    BatchesWithBacklog, 0x94, BatchId => (),
    |id| key_encoding::numbered(id.as_str()), |bytes| key_encoding::exact(key_encoding::take_id(bytes)),
    index_of: Batches,
);

impl Backlog {
    pub(crate) const fn items_left(&self) -> u32 {
        self.items - self.next + self.deferred.len() as u32
    }

    pub(crate) fn note_state(&mut self, run: &RunId, state: RunState) {
        if state == RunState::Error && self.first_failures.len() < BATCH_FAILURES_LISTED_MAX {
            self.first_failures.push(run.clone());
        }
    }

    /// Gives up the items that are left, and returns their number.
    pub(crate) fn abandon(&mut self) -> u32 {
        self.abandoned = self.items_left();
        self.next = self.items;
        self.deferred.clear();
        self.steps += 1;
        self.abandoned
    }
}
