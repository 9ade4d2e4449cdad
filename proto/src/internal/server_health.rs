//! The health data that the leader fetches from each server for its alerts.

use crate::{MaterialId, Timestamp};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The state of what a server depends on.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct ServerHealth {
    /// The earliest expiry in the operator's certificate chain. The cluster's own certificates renew themselves.
    pub certificate_expires_at: Option<Timestamp>,
    /// Issuers whose keys could not be fetched last time.
    pub unreachable_providers: Vec<String>,
    /// Why a waiting upload could not be checked.
    pub upload_check_error: Option<String>,
    /// Why materials cannot be read from their archives.
    pub restore_errors: Vec<(MaterialId, String)>,
}

/// A server's response to `GET /internal/v1/health`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct HealthReport {
    /// Certificates, identity providers, upload checks and archives.
    #[serde(flatten)]
    pub dependencies: ServerHealth,
    /// The data folder's path.
    pub folder: Option<String>,
    /// The last check of that folder that has ended.
    pub disk: Option<Aged<DiskHealth>>,
    /// On a coordinator, how many of the leader's log entries it has not applied.
    pub entries_behind: Option<u64>,
    /// On a coordinator, the id of its kernel, by which the nodes on its machine are found.
    pub machine: Option<String>,
    /// On a node, its replicas.
    pub replicas: Option<ReplicaHealth>,
    /// Absent if the cluster has no secret.
    pub secrets: Option<SecretsInUse>,
    /// On a node that receives DICOM.
    pub dicom: Option<DicomBacklog>,
    /// On a node, what keeps its reads from the audit log. It completes a sentence that begins with the node.
    pub audit_fault: Option<String>,
    /// On a node. They explain why its heartbeats do not arrive.
    pub failed_calls: Vec<super::calls::FailedCall>,
    /// The names that the server looks up with difficulty.
    pub troubled_names: Vec<super::calls::TroubledName>,
    /// Present if callers have just had to wait for a connection.
    pub connection_limit: Option<ConnectionLimit>,
}

/// The most connections that a server takes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct ConnectionLimit {
    /// Their number.
    pub connections: u64,
    /// The limit on open files, if the number follows from that.
    pub open_files: Option<u64>,
}

impl std::fmt::Display for ConnectionLimit {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self.open_files {
            Some(files) => {
                write!(f, "all {} connections that its limit of {files} open files allows", self.connections)
            }
            None => write!(f, "all {} connections that a server takes", self.connections),
        }
    }
}

/// A node's pending DICOM series and failed transfers.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct DicomBacklog {
    /// Series that only this node has.
    pub waiting: usize,
    /// Instances that were refused or broken off, and series that could not be stored.
    pub fault_count: usize,
    /// The first few of them.
    pub faults: Vec<String>,
}

/// A result with its age, which unlike a time does not depend on the server's clock.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Aged<T> {
    /// Milliseconds since its check began.
    pub age_ms: u64,
    /// The result.
    pub value: T,
}

/// The disk of a data folder.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct DiskHealth {
    /// What is wrong. It completes a sentence that begins with the folder.
    pub fault: Option<String>,
    /// Size of the file system in bytes, or 0 if it is not known.
    pub total: u64,
    /// Bytes available to the server.
    pub free: u64,
    /// Whether it lies on dm-crypt. `None` if the file system names no block device.
    pub is_encrypted: Option<bool>,
}

/// A node's replicas.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReplicaHealth {
    /// The number of replicas in the last complete search for missing files.
    pub checked: Option<Aged<u64>>,
    /// Replicas with damaged or missing data.
    pub damaged: u64,
    /// Seconds from the start of one scrub to the end of the next, by the settings. `None` if scrubbing is off.
    pub scrub_cycle_s: Option<u64>,
}

/// The secrets that a server has, by the public fingerprints of their certificate authorities.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SecretsInUse {
    /// Of `secret`.
    pub current: String,
    /// Of `previous_secret`.
    pub previous: Option<String>,
    /// False if a signing key signs the tokens.
    pub signs_tokens: bool,
    /// When long-lived tokens of `previous_secret` were last used since the server's start, by holder.
    pub previous_used_by: BTreeMap<String, Timestamp>,
}
