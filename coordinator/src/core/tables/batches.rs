//! Tables for batches, schedules and notifications.

use super::is_default;
use crate::core::{key_encoding, state_reader::Table};
use microtome_proto::{
    BatchId, RunId, ScheduleId, Timestamp,
    batch::{BatchState, CreateSchedule, Tally},
    material::Owner,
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
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct ScheduleRecord {
    /// The request that created the schedule.
    #[serde(rename = "wanted")]
    pub definition: CreateSchedule,
    /// The creator, who also owns its batches. `None` for an administrator.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub owner: Option<Owner>,
    /// A disabled schedule does not fire automatically.
    #[serde(default, skip_serializing_if = "Not::not")]
    pub disabled: bool,
    /// The next occurrence, if any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub next_at: Option<Timestamp>,
    /// Whether it fires as soon as its current batch finishes.
    #[serde(default, skip_serializing_if = "Not::not")]
    pub queued: bool,
    /// Number of trigger events so far: new files, or finished batches of another schedule.
    #[serde(default, skip_serializing_if = "is_default")]
    pub triggers: u64,
    /// The most recent batch.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_batch: Option<BatchId>,
    /// Why the last occurrence started no batch.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reason: Option<String>,
    /// The `Idempotency-Key` that it was created with.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub request: Option<String>,
    pub created_at: Timestamp,
}

/// An event that fires a schedule.
#[derive(Debug, Clone, Copy)]
pub enum Trigger<'a> {
    /// A file arrives in a space.
    ArrivalIn(&'a str),
    /// A batch of another schedule ends.
    EndOf(&'a ScheduleId),
}

impl Trigger<'_> {
    /// Returns the key prefix in [`TriggeredSchedules`].
    pub fn text(self) -> String {
        match self {
            Self::ArrivalIn(space) => format!("arrival in {space}"),
            Self::EndOf(schedule) => format!("end of {schedule}"),
        }
    }
}

impl ScheduleRecord {
    /// Returns the triggering event, or `None` for a cron schedule.
    pub fn trigger(&self) -> Option<Trigger<'_>> {
        match (&self.definition.after, &self.definition.batch.space) {
            (Some(schedule), _) => Some(Trigger::EndOf(schedule)),
            (None, Some(space)) if self.definition.on_arrival => Some(Trigger::ArrivalIn(space)),
            _ => None,
        }
    }
}

/// The subject of a notification.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "about", content = "id", rename_all = "snake_case")]
pub enum NotificationSubject {
    /// A run has ended.
    Run(RunId),
    /// A batch has ended.
    Batch(BatchId),
    /// An upload completed or was rejected.
    File {
        name: String,
        /// Its length in bytes.
        size: u64,
        /// The reason, if the upload check rejected it.
        refused: Option<String>,
    },
    /// A group of files has been uploaded.
    Arrival {
        space: String,
        /// Common key prefix.
        prefix: String,
        /// Number of files.
        files: u64,
        /// Total size.
        bytes: u64,
        /// URL of the page that lists them.
        address: String,
    },
}

/// A queued notification.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NotificationRecord {
    /// The recipient.
    pub to: String,
    pub subject: NotificationSubject,
    /// Number of delivery attempts.
    #[serde(default, skip_serializing_if = "is_default")]
    pub tries: u32,
    /// Earliest time of the next attempt.
    pub due_at: Timestamp,
}

table!(
    /// All batches, the newest first.
    Batches, b'B', BatchId => BatchRecord,
    |id| key_encoding::newest_numbered(id.as_str()), |bytes| key_encoding::take_newest_numbered(bytes)
);
table!(
    /// The runs of a batch, including previous runs whose results it reused.
    RunsByBatch, b'b', (BatchId, RunId) => (),
    |key| [key_encoding::numbered(key.0.as_str()), key_encoding::run(&key.1)].concat(), |bytes| key_encoding::take_ids(bytes)
);
table!(
    /// The latest batch run for each deduplication key.
    RunsByDedupKey, b'D', String => RunId, |key| key.as_bytes().to_vec(), |bytes| String::from_utf8(bytes.to_vec()).ok()
);
table!(
    /// All schedules, oldest first.
    Schedules, b'F', ScheduleId => ScheduleRecord,
    |id| key_encoding::numbered(id.as_str()), |bytes| key_encoding::exact(key_encoding::take_id(bytes))
);
table!(
    /// Index: enabled schedules by due time.
    DueSchedules, b'f', (Timestamp, ScheduleId) => (),
    |key| [key_encoding::time(key.0), key_encoding::numbered(key.1.as_str())].concat(),
    |bytes| {
        let (at, rest) = key_encoding::take_time(bytes)?;
        Some((at, key_encoding::exact(key_encoding::take_id(rest))?))
    }
);
table!(
    /// Index: event-triggered schedules by trigger.
    TriggeredSchedules, b'l', (String, ScheduleId) => (),
    |key| [key_encoding::text(&key.0), key_encoding::numbered(key.1.as_str())].concat(),
    |bytes| {
        let (trigger, rest) = key_encoding::take_text(bytes)?;
        Some((trigger, key_encoding::exact(key_encoding::take_id(rest))?))
    }
);
table!(
    /// Queued notifications, oldest first.
    Notifications, b'M', u64 => NotificationRecord,
    |number| number.to_be_bytes().to_vec(), |bytes| bytes.try_into().ok().map(u64::from_be_bytes)
);
