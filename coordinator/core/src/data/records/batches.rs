//! Tables for batches and previous results.

use super::backlog::Backlog;
use crate::runs::records::Runs;
use crate::state::{
    key_encoding,
    tables::{is_default, table},
};
use microtome_proto::{
    BatchId, RunId, ScheduleId, Timestamp,
    batch::{BatchState, Tally},
    material::Owner,
    token::Parent,
};
use serde::{Deserialize, Serialize};
use std::ops::Not;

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
