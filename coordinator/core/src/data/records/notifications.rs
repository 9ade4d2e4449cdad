//! The queue of notifications.

use crate::data::encoding::tables::{is_default, table};
use microtome_proto::{
    BatchId, CaseId, RunId, Timestamp,
    alert::{Alert, StoredAlert},
    webhook::FileMessage,
};
use serde::{Deserialize, Serialize};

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
    /// An alert has begun or ended.
    Alert {
        cluster: String,
        #[serde(serialize_with = "StoredAlert::serialize_field")]
        alert: Alert,
        ended_at: Option<Timestamp>,
    },
    /// All expected slides of a case have arrived.
    CaseComplete { case: CaseId, accession: String, slides: u32 },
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
    /// A file has come to a space, or left it. These wait in the [queue of their space](crate::storage::spaces::webhooks).
    FileOfSpace(FileMessage),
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
    /// Queued notifications, oldest first.
    Notifications, b'M', u64 => NotificationRecord,
    |number| number.to_be_bytes().to_vec(), |bytes| bytes.try_into().ok().map(u64::from_be_bytes),
    deleted_with: Nothing("it goes when its work is done"),
    events: NOT_SHOWN, search: NOT_SEARCHED, recovery: MADE_ANEW, second_site: OF_THIS_CLUSTER,
    erasure: No("it goes when it is sent"),
);
