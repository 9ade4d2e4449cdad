//! Batches, which run one pipeline on many materials, and schedules, which start batches automatically.

use crate::{
    BatchId, MaterialId, RunId, ScheduleId, Timestamp,
    limits::{
        BATCH_FILES_MAX, BATCH_INPUTS_MAX, FILE_KEY_LEN_MAX, NAME_LEN_MAX, NAME_PATTERN, NOTIFY_MAX, PRIORITY_MAX,
    },
    run::{Destination, empty_object},
};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::{collections::BTreeMap, ops::Not};

/// `POST /v1/batches`: creates one run per material. Materials that the pipeline has already processed with the same
/// parameters are skipped. The header `Idempotency-Key` makes a retry safe.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct CreateBatch {
    /// The pipeline.
    pub pipeline: String,
    /// Name of the batch. Defaults to the pipeline's name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = NAME_LEN_MAX), regex(pattern = NAME_PATTERN))]
    pub name: Option<String>,
    /// The materials, without duplicates unless `group_size` is set. Omit this if `space` is set.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = BATCH_FILES_MAX))]
    pub inputs: Vec<MaterialId>,
    /// Uses all files of this space instead of `inputs`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = NAME_LEN_MAX))]
    pub space: Option<String>,
    /// Uses only files whose keys start with this prefix.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    #[schemars(length(max = FILE_KEY_LEN_MAX))]
    pub prefix: String,
    /// Whether `prefix` must end at a `/` or be a whole path. One that matches only within a name is then refused.
    #[serde(default, skip_serializing_if = "Not::not")]
    pub whole_names: bool,
    /// Parameters, as an object.
    #[serde(default = "empty_object", skip_serializing_if = "is_empty")]
    #[schemars(with = "serde_json::Map<String, serde_json::Value>")]
    pub parameters: serde_json::Value,
    /// Priority of the runs. Higher values start first.
    #[serde(default, skip_serializing_if = "is_default")]
    #[schemars(range(min = -PRIORITY_MAX, max = PRIORITY_MAX))]
    pub priority: i8,
    /// Whether to process materials again that already have a result.
    #[serde(default, skip_serializing_if = "Not::not")]
    pub force: bool,
    /// Recipients of one notification when the batch has finished, in the same format as for a run.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = NOTIFY_MAX))]
    pub notify: Vec<String>,
    /// Whether to notify only if a run has failed.
    #[serde(default, skip_serializing_if = "Not::not")]
    pub notify_failures_only: bool,
    /// Whether to create a single run over all materials. A pipeline without inputs runs once and needs neither
    /// `inputs` nor `space`.
    #[serde(default, skip_serializing_if = "Not::not")]
    pub together: bool,
    /// Number of consecutive `inputs` that each run gets, such as 2 for pairs. A material may be in several groups.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 2, max = BATCH_INPUTS_MAX))]
    pub group_size: Option<usize>,
    /// Destination of the output files. By default they are stored next to their inputs.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub to: Option<Destination>,
    /// Instead of `inputs`, uses the files that meet these conditions, such as `age >= 50`. `space` and `prefix` narrow them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub filter: Option<String>,
    /// The memory of each run in MiB, in place of the package's. Files on which it has failed before are tried again.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub memory_mb: Option<u64>,
}

impl CreateBatch {
    /// A batch of `pipeline` over these materials, without parameters.
    pub fn of(pipeline: &str, inputs: Vec<MaterialId>) -> Self {
        Self {
            pipeline: pipeline.to_owned(),
            name: None,
            inputs,
            space: None,
            prefix: String::new(),
            whole_names: false,
            parameters: empty_object(),
            priority: 0,
            force: false,
            notify: Vec::new(),
            notify_failures_only: false,
            together: false,
            group_size: None,
            to: None,
            filter: None,
            memory_mb: None,
        }
    }
}

/// State of a batch.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum BatchState {
    /// Some runs have not finished.
    Running,
    /// All runs have finished, successfully or not.
    Done,
    /// Cancelled by a user.
    Canceled,
}

/// Number of a batch's runs by outcome.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct Tally {
    /// Total number of materials.
    pub total: u32,
    /// Runs that succeeded.
    pub done: u32,
    /// Runs that failed.
    pub failed: u32,
    /// Runs cancelled by a user.
    pub canceled: u32,
    /// Done or failed runs that were reused from an earlier batch.
    pub earlier: u32,
}

impl Tally {
    /// Returns the number of unfinished runs.
    pub fn open(&self) -> u32 {
        self.total.saturating_sub(self.done + self.failed + self.canceled)
    }
}

/// A run of a batch that failed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct BatchFailure {
    /// The run.
    pub run: RunId,
    /// The run's input.
    pub input: MaterialId,
    /// The input's name, if it still exists.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub name: String,
    /// Why it failed.
    pub reason: String,
}

/// A batch of runs.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct Batch {
    /// Its identifier.
    pub id: BatchId,
    /// The user's name for it.
    pub name: String,
    /// The pipeline.
    pub pipeline: String,
    /// Its parameters.
    pub parameters: serde_json::Value,
    /// Current state.
    pub state: BatchState,
    /// Number of runs by outcome.
    pub runs: Tally,
    /// The first failed runs.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub failures: Vec<BatchFailure>,
    /// Why it has stopped, or why the run of a batch without inputs has failed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reason: Option<String>,
    /// The schedule that started it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub schedule: Option<ScheduleId>,
    /// When it was submitted.
    pub created_at: Timestamp,
    /// When the last of its runs ended.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ended_at: Option<Timestamp>,
    /// Numbers of selected files that get no run, by reason. They are no part of `runs`.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub skipped: BTreeMap<String, u32>,
    /// Estimated from the runs that have ended.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub seconds_left: Option<u64>,
    /// What its selection has left out, or could not compare. Only in the response that creates it.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub notes: Vec<String>,
}

/// A schedule's policy if its previous batch is still running.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum Overlap {
    /// Skips this occurrence.
    #[default]
    Skip,
    /// Starts one batch after the previous one has finished, however many occurrences were due.
    Queue,
    /// Cancels the previous batch.
    Replace,
}

/// A schedule's policy for occurrences missed while there was no leader.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum Missed {
    /// Skips them.
    #[default]
    Skip,
    /// Starts one batch for all of them.
    Once,
}

/// `POST /v1/schedules`. The header `Idempotency-Key` makes a retry safe.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct CreateSchedule {
    /// The user's name for it.
    #[schemars(length(min = 1, max = NAME_LEN_MAX), regex(pattern = NAME_PATTERN))]
    pub name: String,
    /// Cron expression (minute, hour, day of month, month, day of week), such as `30 2 * * 1-5`. It is in UTC, unless it
    /// begins like `CRON_TZ=Europe/Berlin`. Omit this if
    /// `on_arrival` or `after` is set.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    #[schemars(length(min = 9, max = 200))]
    pub cron: String,
    /// Whether to start when files arrive in the batch's space.
    #[serde(default, skip_serializing_if = "Not::not")]
    pub on_arrival: bool,
    /// Starts when a batch of this other schedule finishes, unless all its runs failed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub after: Option<ScheduleId>,
    /// The batch to start.
    pub batch: CreateBatch,
    /// The policy if the previous batch is still running.
    #[serde(default)]
    pub overlap: Overlap,
    /// The policy for occurrences missed while there was no leader.
    #[serde(default)]
    pub missed: Missed,
}

/// `PATCH /v1/schedules/{id}`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct PatchSchedule {
    /// Whether the schedule starts batches automatically.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub enabled: Option<bool>,
}

/// A schedule that starts batches.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct Schedule {
    /// Its identifier.
    pub id: ScheduleId,
    /// The user's name for it.
    pub name: String,
    /// Cron expression, in UTC unless it begins with `CRON_TZ=`. Empty if the schedule has another trigger.
    pub cron: String,
    /// Whether it starts when files arrive in the batch's space.
    #[serde(default, skip_serializing_if = "Not::not")]
    pub on_arrival: bool,
    /// The schedule whose finished batches trigger this one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub after: Option<ScheduleId>,
    /// The batch to start.
    pub batch: CreateBatch,
    /// The policy if the previous batch is still running.
    pub overlap: Overlap,
    /// The policy for occurrences missed while there was no leader.
    pub missed: Missed,
    /// Whether the schedule starts batches automatically.
    pub enabled: bool,
    /// When it is next due.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub next_at: Option<Timestamp>,
    /// The last batch that it started.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_batch: Option<BatchId>,
    /// Why the last occurrence started no batch.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reason: Option<String>,
    /// When it was created.
    pub created_at: Timestamp,
    /// Why it can start nothing, until somebody removes the cause.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stopped: Option<String>,
}

fn is_empty(parameters: &serde_json::Value) -> bool {
    *parameters == empty_object()
}

fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

/// The query of `POST /v1/batches/{id}/retry`.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct RetryQuery {
    /// The memory of each repeated run in MiB. By default, what it had before.
    pub memory_mb: Option<u64>,
}
