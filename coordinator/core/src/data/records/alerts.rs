//! Active alerts, and the history of activity, of disks and of the secret that evidence depends on.

use crate::data::encoding::{key_encoding, tables::table};
use microtome_proto::{
    NodeId, Timestamp,
    alert::{Alert, AlertKind, StoredAlert},
    trend::ActivityHour,
};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// Identifies an alert while its figures change.
pub fn alert_key(alert: &Alert) -> String {
    alert.kind.key(&alert.subject)
}

/// Returns the key of the alert that evidence with this topic and subject raises.
pub(crate) fn alert_key_of(topic: &str, subject: &str) -> Option<String> {
    AlertKind::of_topic(topic).map(|kind| kind.key(subject))
}

/// The secret that the leader signs with, by its public fingerprint.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SecretRecord {
    pub fingerprint: String,
    pub since: Timestamp,
    /// The fingerprint of the secret before it.
    pub replaced: Option<String>,
}

table!(
    /// The alerts that have begun and not ended, by [`alert_key`].
    ActiveAlerts, b'Z', String => StoredAlert,
    |key| key.as_bytes().to_vec(), |bytes| String::from_utf8(bytes.to_vec()).ok(),
    deleted_with: Nothing("it goes when its condition ends"),
    events: READ_ON_DEMAND, search: NOT_SEARCHED, recovery: MADE_ANEW, second_site: OF_THIS_CLUSTER,
    erasure: No("it ends with its cause"),
);

table!(
    /// Used bytes of each node's disk, oldest first.
    DiskHistory, b'Y', NodeId => Vec<(Timestamp, u64)>,
    |id| key_encoding::node(id), |bytes| key_encoding::exact(key_encoding::take_node(bytes)),
    deleted_with: Nothing("newer observations replace it"),
    events: READ_ON_DEMAND, search: NOT_SEARCHED, recovery: MADE_ANEW, second_site: OF_THIS_CLUSTER,
    erasure: NO_PATIENT_DATA,
);

table!(
    /// Tells the steps of a rotation apart, and which tokens are older than the secret.
    CurrentSecret, b'<', () => SecretRecord,
    |_key| Vec::new(), |bytes| bytes.is_empty().then_some(()),
    deleted_with: Nothing("newer observations replace it"),
    events: READ_ON_DEMAND, search: NOT_SEARCHED, recovery: MADE_ANEW, second_site: OF_THIS_CLUSTER,
    erasure: NO_PATIENT_DATA,
);

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ActivityRecord {
    pub counted_at: Option<Timestamp>,
    /// Each node's counter at that time.
    pub tiles_served: BTreeMap<NodeId, u64>,
    pub hours: Vec<ActivityHour>,
}

table!(
    Activity, b'_', () => ActivityRecord, |_key| Vec::new(), |bytes| bytes.is_empty().then_some(()),
    deleted_with: Nothing("newer counts replace it"),
    events: READ_ON_DEMAND, search: NOT_SEARCHED, recovery: ONLY_IN_BACKUPS, second_site: OF_THIS_CLUSTER,
    erasure: NO_PATIENT_DATA,
);
