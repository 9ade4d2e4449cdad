//! The node record and its tables.

use super::disks::DiskRecord;
use crate::materials::records::Materials;
use crate::state::{key_encoding, tables::table};
use microtome_proto::{
    NodeId, Timestamp,
    node::{Lifecycle, Scheduling},
};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// A node that was ever registered.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeRecord {
    /// Random id that the node generates once and keeps in its data folder.
    pub instance: String,
    pub name: String,
    /// Its base URL.
    pub url: String,
    /// Its failure domain.
    #[serde(default)]
    pub zone: Option<String>,
    #[serde(default)]
    pub labels: BTreeMap<String, String>,
    /// Software version of the node.
    pub version: String,
    #[serde(default)]
    pub scheduling: Scheduling,
    #[serde(default)]
    pub lifecycle: Lifecycle,
    /// When it joined.
    pub registered_at: Timestamp,
    /// End of the current maintenance, if any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub maintenance_until: Option<Timestamp>,
    /// Its disks in use and those that it has lost, if it has ever had several.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub disks: Vec<DiskRecord>,
}

/// Storage totals of a node.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct TotalsRecord {
    /// Number of verified replicas.
    pub replicas: u64,
    /// Their total size.
    pub bytes: u64,
}
table!(
    /// All nodes ever registered, in the order of their registration.
    Nodes, b'n', NodeId => NodeRecord, |id| key_encoding::node(id), |bytes| key_encoding::exact(key_encoding::take_node(bytes)),
    deleted_with: Nothing("a removed node stays, so that its id is refused"),
    events: Yes, search: NOT_SEARCHED, recovery: No("nodes register again"), second_site: OF_THIS_CLUSTER,
    erasure: NO_PATIENT_DATA,
);
table!(
    /// Node ids by instance id.
    Instances, b'i', String => NodeId,
    |instance| instance.as_bytes().to_vec(), |bytes| String::from_utf8(bytes.to_vec()).ok(),
    index_of: Nodes,
);
table!(
    /// Storage totals by node.
    NodeTotals, b't', NodeId => TotalsRecord, |id| key_encoding::node(id), |bytes| key_encoding::exact(key_encoding::take_node(bytes)),
    index_of: Materials,
);
