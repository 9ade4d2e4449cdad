//! Active alerts, and the history from which disk usage is forecast.

use crate::core::state::{key_encoding, tables::table};
use microtome_proto::{NodeId, Timestamp, alert::Alert};

/// Identifies an alert while its figures change.
pub(crate) fn alert_key(alert: &Alert) -> String {
    serde_json::json!([alert.kind, alert.subject]).to_string()
}

table!(
    /// The alerts that have begun and not ended, by [`alert_key`].
    ActiveAlerts, b'Z', String => Alert,
    |key| key.as_bytes().to_vec(), |bytes| String::from_utf8(bytes.to_vec()).ok()
);
table!(
    /// Used bytes of each node's disk, oldest first.
    DiskHistory, b'Y', NodeId => Vec<(Timestamp, u64)>,
    |id| key_encoding::node(id), |bytes| key_encoding::exact(key_encoding::take_node(bytes))
);
