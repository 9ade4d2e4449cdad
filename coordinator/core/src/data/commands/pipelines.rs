//! Commands for pipelines, run control, batches, schedules and notifications. Since
//! protocol 5.

use crate::data::{
    encoding::tables::is_default,
    records::{
        batches::NewBacklog, notifications::NotificationSubject, pipelines::InstallOptions, runs::RunOptions,
        schedules::HandledArrivals,
    },
};
use microtome_proto::{
    BatchId, Generation, MaterialId, PipelineId, RunId, ScheduleId, Timestamp, batch::CreateSchedule, material::Owner,
    token::Parent,
};
use serde::{Deserialize, Serialize};
use std::ops::Not;

/// A change of pipelines, runs, batches or schedules.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(tag = "work", rename_all = "snake_case")]
pub enum PipelineCommand {
    /// Starts a run that inspects and installs a package.
    Install {
        /// The caller's `Idempotency-Key`.
        request: Option<String>,
        package: MaterialId,
        #[serde(default, skip_serializing_if = "is_default")]
        options: InstallOptions,
    },
    /// Removes a pipeline and its package. Rejected while it has unfinished runs.
    Uninstall {
        pipeline: PipelineId,
    },
    /// Pauses a run.
    Pause {
        run: RunId,
    },
    /// Resumes a paused run.
    Resume {
        run: RunId,
    },
    /// Records that a run's program has exited and its outputs are being published.
    Finalizing {
        run: RunId,
        attempt: Generation,
    },
    /// Splits a waiting run into shards. When all are done, it is queued again to merge their outputs.
    #[serde(rename = "part")]
    Split {
        run: RunId,
        /// Number of shards.
        #[serde(rename = "parts")]
        shards: u32,
    },
    /// Submits a batch.
    Batch {
        /// The caller's `Idempotency-Key`.
        request: Option<String>,
        batch: Box<NewBatch>,
    },
    ContinueBatch(BatchStep),
    /// Cancels a batch and its unfinished runs.
    CancelBatch {
        batch: BatchId,
    },
    /// Creates a schedule.
    Schedule {
        /// The caller's `Idempotency-Key`.
        request: Option<String>,
        #[serde(rename = "wanted")]
        definition: Box<CreateSchedule>,
        owner: Option<Owner>,
        /// The submitter's credential.
        #[serde(default, skip_serializing_if = "is_default")]
        parent: Box<Parent>,
        /// The first occurrence.
        next_at: Option<Timestamp>,
    },
    /// Enables or disables a schedule.
    SetSchedule {
        schedule: ScheduleId,
        enabled: bool,
        /// The next occurrence.
        next_at: Option<Timestamp>,
    },
    /// Deletes a schedule. Its batches continue.
    Unschedule {
        schedule: ScheduleId,
    },
    /// Fires a schedule. Each occurrence is applied once, however often it is proposed.
    Fire {
        schedule: ScheduleId,
        /// The schedule's due time when this was planned. `None` if a user fires it manually.
        due: Option<Timestamp>,
        /// The next occurrence.
        next_at: Option<Timestamp>,
        /// The schedule's `triggers` when the inputs were selected. If it has grown since, the schedule fires again.
        #[serde(default, skip_serializing_if = "is_default")]
        triggers: u64,
        #[serde(rename = "begins")]
        action: ScheduledAction,
        #[serde(default, skip_serializing_if = "is_default")]
        handled: HandledArrivals,
    },
    /// Queues notifications.
    #[serde(rename = "tell")]
    Notify {
        /// The recipients.
        to: Vec<String>,
        subject: NotificationSubject,
    },
    /// Removes a notification that was sent or abandoned.
    #[serde(rename = "told")]
    NotificationSent {
        message: u64,
    },
    /// Schedules another attempt to send a notification.
    #[serde(rename = "not_told")]
    NotificationFailed {
        message: u64,
        /// Earliest time of the next attempt.
        due_at: Timestamp,
    },
}

/// A batch with its inputs resolved.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct NewBatch {
    /// Name chosen by the user.
    pub name: String,
    /// The pipeline name as recorded on runs.
    pub pipeline: String,
    pub inputs: Vec<MaterialId>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub backlog: Option<NewBacklog>,
    /// Parameters of all its runs.
    pub parameters: serde_json::Value,
    /// If the runs have regions of their own: the parameters for each of `inputs`, which may then repeat.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub run_parameters: Vec<serde_json::Value>,
    #[serde(default)]
    #[serde(rename = "manner")]
    pub options: RunOptions,
    /// Whether to ignore previous results.
    #[serde(default)]
    pub force: bool,
    /// Whether to ignore previous failures.
    #[serde(default, skip_serializing_if = "Not::not")]
    pub retry_failed: bool,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub owner: Option<Owner>,
    /// Recipients to notify when the batch finishes.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub notify: Vec<String>,
    /// Notify only if a run failed.
    #[serde(default, skip_serializing_if = "Not::not")]
    pub notify_failures_only: bool,
    /// Whether a single run processes all inputs.
    #[serde(default, skip_serializing_if = "Not::not")]
    pub together: bool,
    /// Number of consecutive inputs per run, if more than one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub group_size: Option<usize>,
    /// Hash of the request, to recognise a retry.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    #[serde(rename = "asked")]
    pub request_hash: String,
}

/// The action of a schedule when it fires.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(tag = "begins", rename_all = "snake_case")]
pub enum ScheduledAction {
    /// Start a batch, subject to the schedule's overlap policy.
    Batch { batch: Box<NewBatch> },
    /// Start nothing.
    Nothing { reason: String },
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct BatchStep {
    pub batch: BatchId,
    pub(crate) number: u64,
    /// In the order of the backlog. The last ones may be left to the next step.
    pub items: Vec<(u32, Fate)>,
    /// Set if the submitter's rights have ended.
    pub(crate) stop: Option<String>,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Fate {
    /// One run with the batch's parameters, or one with each of these.
    Run {
        inputs: Vec<MaterialId>,
        parameters: Vec<serde_json::Value>,
    },
    Skip(String),
}
