//! The disks of a storage node. Each is known by its data folder.

use crate::Timestamp;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// What a node says about one of its data folders. The figures are 0 for one that it does not use.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Disk {
    /// The data folder.
    pub folder: String,
    /// Random, and stored on the disk. It tells a new disk from the one that had the folder before.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub id: Option<String>,
    /// The drive's serial number, if the system knows it. An array has several, separated by commas.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub serial: Option<String>,
    /// What the node does with it.
    pub state: DiskState,
    /// What is wrong with it. This completes a sentence that begins with the folder.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub problem: Option<String>,
    /// Size of its file system in bytes.
    pub size: u64,
    /// Bytes that are free there.
    pub free: u64,
    /// Bytes that new replicas can take: what is free, less the reserve and unfinished transfers.
    pub room: u64,
    /// Number of its replicas.
    pub replicas: u64,
    /// Their size in bytes.
    pub stored: u64,
    /// Number of unfinished uploads and copies.
    pub transfers: u64,
    /// Number of replicas that it has damaged in the last 30 days, whether or not they are repaired.
    pub damaged: u64,
    /// When the last of these was found.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub damaged_at: Option<Timestamp>,
    /// Whether it lies on dm-crypt. Absent if that cannot be told.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub is_encrypted: Option<bool>,
}

/// What a node does with a disk.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum DiskState {
    /// It takes new replicas.
    #[default]
    Working,
    /// Another program has filled it.
    Full,
    /// It is slow or hangs, so readers go to other replicas.
    Slow,
    /// Its last check has failed. The node gives it up as soon as another of its disks works.
    Failing,
    /// Its replicas move to the node's other disks.
    Draining,
    /// It is drained, and can be unmounted.
    Drained,
    /// The node has given it up, with the replicas on it.
    Failed,
    /// The node has never been able to use it.
    Unusable,
}

impl DiskState {
    /// Whether the replicas on it count.
    pub const fn is_in_use(self) -> bool {
        !matches!(self, Self::Drained | Self::Failed | Self::Unusable)
    }

    /// Its name in the API.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Working => "working",
            Self::Full => "full",
            Self::Slow => "slow",
            Self::Failing => "failing",
            Self::Draining => "draining",
            Self::Drained => "drained",
            Self::Failed => "failed",
            Self::Unusable => "unusable",
        }
    }
}

/// A disk that has failed or was replaced without a drain. Its files are still on it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct LostDisk {
    /// The data folder that it had.
    pub folder: String,
    /// The drive's serial number, if the system knew it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub serial: Option<String>,
    /// When the cluster noticed the loss.
    pub lost_at: Timestamp,
    /// What had happened. This completes a sentence that begins with the folder.
    pub cause: String,
}
