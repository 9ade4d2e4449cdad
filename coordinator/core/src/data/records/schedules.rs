//! Tables for schedules and their triggers.

use crate::data::encoding::{
    key_encoding,
    tables::{is_default, table},
};
use microtome_proto::{
    BatchId, MaterialId, ScheduleId, Timestamp, batch::CreateSchedule, material::Owner, token::Parent,
};
use serde::{Deserialize, Serialize};
use std::ops::Not;
use unicode_normalization::UnicodeNormalization as _;

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct ScheduleRecord {
    /// The request that created the schedule.
    #[serde(rename = "wanted")]
    pub definition: CreateSchedule,
    /// The creator, who also owns its batches. `None` for an administrator.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub owner: Option<Owner>,
    /// The submitter's credential.
    #[serde(default, skip_serializing_if = "is_default")]
    pub parent: Box<Parent>,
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
    /// Number of files that had gone out of its reach before it came to them.
    #[serde(default, skip_serializing_if = "is_default")]
    pub skipped: u64,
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
    /// Whether a missing value meets no comparison of its filter. An older schedule keeps the meaning that it was made
    /// with, in which `!=` and `not` take such files.
    #[serde(default, skip_serializing_if = "Not::not")]
    pub leaves_out_missing: bool,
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
    /// The spaces that it reads and publishes to.
    pub(crate) fn spaces(&self) -> impl Iterator<Item = &String> {
        let batch = &self.definition.batch;
        batch.space.iter().chain(batch.to.iter().map(|to| &to.space))
    }

    pub(crate) fn covers_key(&self, key: Option<&str>) -> bool {
        let batch = &self.definition.batch;
        let key: String = key.unwrap_or_default().nfc().collect();
        let prefix: String = batch.prefix.nfc().collect();
        microtome_proto::path_prefix::covers(&prefix, &key, batch.whole_names)
    }

    /// Returns the triggering event, or `None` for a cron schedule.
    pub fn trigger(&self) -> Option<Trigger<'_>> {
        match (&self.definition.after, &self.definition.batch.space) {
            (Some(schedule), _) => Some(Trigger::EndOf(schedule)),
            (None, Some(space)) if self.definition.on_arrival => Some(Trigger::ArrivalIn(space)),
            _ => None,
        }
    }
}

table!(
    /// All schedules, oldest first.
    Schedules, b'F', ScheduleId => ScheduleRecord,
    |id| key_encoding::numbered(id.as_str()), |bytes| key_encoding::exact(key_encoding::take_id(bytes)),
    deleted_with: Schedule,
    events: READ_ON_DEMAND, search: NOT_SEARCHED, recovery: ONLY_IN_BACKUPS, second_site: Yes, erasure: NO_PATIENT_DATA,
);

table!(
    /// Index: enabled schedules by due time.
    DueSchedules, b'f', (Timestamp, ScheduleId) => (),
    |key| [key_encoding::time(key.0), key_encoding::numbered(key.1.as_str())].concat(),
    |bytes| {
        let (at, rest) = key_encoding::take_time(bytes)?;
        Some((at, key_encoding::exact(key_encoding::take_id(rest))?))
    },
    index_of: Schedules,
);

table!(
    /// Index: event-triggered schedules by trigger.
    TriggeredSchedules, b'l', (String, ScheduleId) => (),
    |key| [key_encoding::text(&key.0), key_encoding::numbered(key.1.as_str())].concat(),
    |bytes| {
        let (trigger, rest) = key_encoding::take_text(bytes)?;
        Some((trigger, key_encoding::exact(key_encoding::take_id(rest))?))
    },
    index_of: Schedules,
);

table!(
    /// The files that a schedule can no longer find in its space.
    OwedArrivals, 0x85, (ScheduleId, MaterialId) => (),
    |key| [key_encoding::numbered(key.0.as_str()), key_encoding::material(&key.1)].concat(),
    |bytes| {
        let (schedule, rest) = key_encoding::take_id(bytes)?;
        Some((schedule, key_encoding::exact(key_encoding::take_material(rest))?))
    },
    deleted_with: Schedule,
    events: NOT_SHOWN, search: NOT_SEARCHED, recovery: ONLY_IN_BACKUPS, second_site: Yes, erasure: NO_PATIENT_DATA,
);

/// What an occurrence has found out about the files that were owed.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct HandledArrivals {
    /// Analysed or deleted.
    pub done: Vec<MaterialId>,
    /// Out of the schedule's reach.
    pub skipped: Vec<MaterialId>,
}
