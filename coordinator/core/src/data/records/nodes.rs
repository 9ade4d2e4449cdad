//! The node record and its tables.

use crate::data::encoding::{key_encoding, tables::table};
use microtome_proto::{
    NodeId, Timestamp,
    disk::Disk,
    node::{Lifecycle, Scheduling, UPLOAD_CHECK_LABEL},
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

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct DiskName {
    /// Absent for a disk that had failed before the cluster first heard of it, or was too full to store one.
    pub id: Option<String>,
    pub folder: String,
    pub serial: Option<String>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct DiskRecord {
    pub name: DiskName,
    pub loss: Option<Loss>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Loss {
    pub at: Timestamp,
    /// Completes a sentence that begins with the folder.
    pub cause: String,
}

impl DiskName {
    pub(crate) fn of(disk: &Disk) -> Self {
        Self { id: disk.id.clone(), folder: disk.folder.clone(), serial: disk.serial.clone() }
    }

    pub(crate) fn is_same_disk(&self, other: &Self) -> bool {
        self.id == other.id && (self.id.is_some() || self.folder == other.folder)
    }

    /// A disk whose id cannot be read or written goes by its folder.
    pub(crate) fn matches(&self, disk: &Disk) -> bool {
        if disk.id.is_some() { disk.id == self.id } else { disk.folder == self.folder }
    }
}

impl NodeRecord {
    pub(crate) fn checks_uploads(&self) -> bool {
        self.labels.contains_key(UPLOAD_CHECK_LABEL)
    }
}
