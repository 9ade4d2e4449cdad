//! Commands for alerts and the facts that they depend on.

use crate::data::records::{alerts::ActivityRecord, background::JobRecord};
use microtome_proto::{
    NodeId,
    alert::{Alert, StoredAlert},
};
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(tag = "step", rename_all = "snake_case")]
pub enum AlertCommand {
    RecordActivity {
        record: ActivityRecord,
    },
    /// Begins an alert and notifies `to`, unless it is active.
    Begin {
        #[serde(serialize_with = "StoredAlert::serialize_field")]
        alert: Alert,
        to: Vec<String>,
    },
    /// Ends an alert and notifies `to`, if it is active.
    End {
        key: String,
        to: Vec<String>,
    },
    /// Notes the secret that the leader signs with, if it is another one.
    RecordSecret {
        fingerprint: String,
    },
    RecordDiskUsage {
        node: NodeId,
        used: u64,
    },
    RecordBackup,
    /// Stores or removes the record of a background job.
    RecordJob {
        key: String,
        record: Option<Box<JobRecord>>,
    },
}
