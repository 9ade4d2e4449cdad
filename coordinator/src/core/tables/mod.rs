//! The tables of the cluster state.
//!
//! The primary tables are [`Meta`], [`Nodes`], [`Instances`], [`Materials`] (each record includes its replicas),
//! [`Runs`], [`Pipelines`], [`Batches`], [`Schedules`], [`Notifications`], [`Requests`], [`Users`], [`Sessions`],
//! [`Teams`], [`Cases`], [`Revoked`], [`Audit`], [`Spaces`] and [`FilesByKey`]. `apply` derives indexes and totals from
//! them, so that planning needs no full scans.
//!
//! User-facing lists are newest first: [`MaterialsByAge`] and [`Runs`] are keyed by the inverted counter. Queues such
//! as [`WaitingRuns`] are oldest first.

macro_rules! table {
    ($(#[$doc:meta])* $name:ident, $tag:literal, $key:ty => $record:ty, |$k:ident| $encode:expr, |$b:ident| $decode:expr) => {
        $(#[$doc])*
        #[derive(Debug)]
        pub enum $name {}

        impl Table for $name {
            const TAG: u8 = $tag;
            type Key = $key;
            type Record = $record;

            fn encode($k: &Self::Key) -> Vec<u8> {
                $encode
            }

            fn decode($b: &[u8]) -> Option<Self::Key> {
                $decode
            }
        }
    };
}

mod accounts;
mod batches;
mod listing;
mod pipelines;
mod retention;
mod runs;
mod spaces;
mod tombstones;

pub use accounts::*;
pub use batches::*;
pub use listing::*;
pub use pipelines::*;
pub use retention::*;
pub use runs::*;
pub use spaces::*;
pub use tombstones::*;

use super::{key_encoding, state_reader::Table};
use microtome_proto::{
    BatchId, CaseId, ClusterId, Generation, MaterialId, NodeId, PipelineId, RunId, ScheduleId, TeamId, Timestamp,
    UserId,
    internal::UploadContext,
    limits::MATERIAL_SIZE_MAX,
    material::{CheckResult, Origin, Owner, ReplicaState, StorageOptions},
    node::{Lifecycle, MACHINE_LABEL, Scheduling},
    protocol,
    recovery::MaterialDescription,
    tus,
};
use serde::{Deserialize, Serialize};
use std::{collections::BTreeMap, ops::Not};

/// The cluster's identity, id counters and totals. There is one such record.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct MetaRecord {
    /// The cluster's id, once it is founded.
    pub cluster: Option<ClusterId>,
    pub name: String,
    /// Last node number issued. Counters only grow, so ids are never reused.
    pub node_last: u64,
    pub material_last: u64,
    pub run_last: u64,
    /// The last generation, of replicas and attempts alike.
    pub generation_last: u64,
    #[serde(skip_serializing_if = "is_default")]
    pub user_last: u64,
    #[serde(skip_serializing_if = "is_default")]
    pub team_last: u64,
    #[serde(skip_serializing_if = "is_default")]
    pub case_last: u64,
    #[serde(skip_serializing_if = "is_default")]
    pub pipeline_last: u64,
    #[serde(skip_serializing_if = "is_default")]
    pub batch_last: u64,
    #[serde(skip_serializing_if = "is_default")]
    pub schedule_last: u64,
    #[serde(skip_serializing_if = "is_default")]
    pub message_last: u64,
    #[serde(skip_serializing_if = "is_default")]
    pub audit_last: u64,
    /// Version of the token revocation list, incremented on each change.
    #[serde(skip_serializing_if = "is_default")]
    pub revoked_version: u64,
    /// Number of materials, excluding deleted ones and partial uploads.
    pub materials: u64,
    /// Their total size, not counting replication.
    pub bytes: u64,
    /// The protocol version of all coordinators. 0 until first raised, see [`MetaRecord::protocol`].
    #[serde(skip_serializing_if = "is_default")]
    pub raised_to: u32,
    /// When rebalancing started, if it is in progress.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub rebalancing_since: Option<Timestamp>,
    /// When the state was found to have been restored from an older version.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub restored_at: Option<Timestamp>,
    /// How far the index [`InScope`] is built.
    #[serde(skip_serializing_if = "is_default")]
    pub scopes_built: ScopesBuilt,
    /// When tracking of user activity started.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub activity_followed_since: Option<Timestamp>,
    /// Number of users being removed with their files.
    #[serde(skip_serializing_if = "is_default")]
    pub users_removing: u64,
}

/// How long expiry is suspended after a restore. The state lacks later extensions and reads, and operators need time to
/// check.
const EXPIRY_SUSPENSION_MS: u64 = 7 * 86_400_000;

impl MetaRecord {
    /// Returns whether expiry is suspended because of a recent restore.
    pub fn was_restored_recently(&self, at: Timestamp) -> bool {
        self.restored_at.is_some_and(|restored_at| at < restored_at.plus_millis(EXPIRY_SUSPENSION_MS))
    }

    /// Returns the cluster's protocol version. Commands that need a higher one are not proposed.
    pub fn protocol(&self) -> u32 {
        self.raised_to.max(protocol::FIRST)
    }
}

pub(crate) fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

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
}

impl NodeRecord {
    /// Returns the node's zone, or its machine if no zone is set.
    pub fn failure_domain(&self) -> Option<&String> {
        self.zone.as_ref().or_else(|| self.labels.get(MACHINE_LABEL))
    }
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

/// A replica of a material.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReplicaRecord {
    /// A node has at most one replica of a material.
    pub node: NodeId,
    pub state: ReplicaState,
    pub generation: Generation,
    /// For a rebalancing move, the node whose replica this one replaces. Cleared once that replica is gone.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub replaces: Option<NodeId>,
}

impl ReplicaRecord {
    /// Creates a replica that replaces no other.
    pub fn new(node: &NodeId, state: ReplicaState, generation: Generation) -> Self {
        Self { node: node.clone(), state, generation, replaces: None }
    }
}

/// A material's role in a concatenation.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "is", rename_all = "snake_case")]
pub enum ConcatRole {
    /// A partial upload. It is hidden, has one replica, and is deleted with the concatenation that claims it.
    Partial {
        /// The pending concatenation that has an exclusive claim on this part.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        taken_by: Option<MaterialId>,
    },
    /// The result of a concatenation, pending or complete.
    Final {
        /// The parts in order. Empty once complete.
        parts: Vec<MaterialId>,
        /// The `Upload-Concat` header as received.
        #[serde(rename = "given")]
        upload_concat_header: String,
    },
}

/// A material and its replicas.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct MaterialRecord {
    /// Orders materials by age.
    pub sequence: u64,
    pub name: String,
    /// Bytes; 0 while [`lacks_size`](Self::lacks_size).
    pub size: u64,
    /// Whether the upload was created without a size.
    #[serde(default, skip_serializing_if = "Not::not")]
    pub size_deferred: bool,
    pub media_type: String,
    /// The hash declared by the uploader.
    #[serde(default)]
    #[serde(rename = "announced")]
    pub expected_blake3: Option<String>,
    /// Set when the first replica is verified.
    #[serde(default)]
    pub blake3: Option<String>,
    /// Target number of replicas.
    pub population: u32,
    /// The run attempt that created it.
    #[serde(default)]
    pub origin: Option<Origin>,
    /// Set for partial uploads and concatenated materials.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub concat: Option<ConcatRole>,
    /// The uploader. `None` for an administrator.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub owner: Option<Owner>,
    /// Location and expiry.
    #[serde(default, skip_serializing_if = "is_default")]
    pub terms: StorageOptions,
    /// Address to notify when the upload completes or is rejected.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub notify: Option<String>,
    /// The pipeline whose package this is. A package is only deleted with its pipeline.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub package_of: Option<PipelineId>,
    /// Last recorded read. Only set for materials with an idle timeout.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub used_at: Option<Timestamp>,
    /// Result of the upload check.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub check: Option<CheckResult>,
    /// The `Idempotency-Key` that it was created with.
    #[serde(default)]
    pub request: Option<String>,
    /// When it was created.
    pub created_at: Timestamp,
    /// When it was deleted. The record is removed with the last replica.
    #[serde(default)]
    pub deleted_at: Option<Timestamp>,
    /// In order of assignment.
    #[serde(default)]
    pub replicas: Vec<ReplicaRecord>,
}

impl MaterialRecord {
    /// Returns whether the size is still unknown. The first verified replica sets it.
    pub fn lacks_size(&self) -> bool {
        self.size_deferred && self.blake3.is_none()
    }

    /// Returns whether a replica of this size can belong to the material.
    pub(crate) fn accepts_size(&self, size: u64) -> bool {
        size == self.size || (self.lacks_size() && size <= MATERIAL_SIZE_MAX)
    }

    /// Returns the replica on `node`.
    pub fn replica(&self, node: &NodeId) -> Option<&ReplicaRecord> {
        self.replicas.iter().find(|replica| replica.node == *node)
    }

    /// Returns the verified replicas, regardless of node status.
    pub fn verified(&self) -> impl Iterator<Item = &ReplicaRecord> {
        self.replicas.iter().filter(|replica| replica.state == ReplicaState::Verified)
    }

    /// Returns the replicas that can serve reads: verified ones first, then damaged ones.
    pub fn readable(&self) -> impl Iterator<Item = &ReplicaRecord> {
        self.verified().chain(self.replicas.iter().filter(|replica| replica.state == ReplicaState::Damaged))
    }

    /// Returns the replica that receives the upload.
    pub fn receiving(&self) -> Option<&ReplicaRecord> {
        self.replicas.iter().find(|replica| replica.state == ReplicaState::Receiving)
    }

    pub fn is_deleted(&self) -> bool {
        self.deleted_at.is_some()
    }

    /// Returns whether this is a partial upload, which is hidden from users.
    pub fn is_partial(&self) -> bool {
        matches!(self.concat, Some(ConcatRole::Partial { .. }))
    }

    /// Returns the pending concatenation that has claimed this part.
    pub fn taken_by(&self) -> Option<&MaterialId> {
        match &self.concat {
            Some(ConcatRole::Partial { taken_by }) => taken_by.as_ref(),
            _ => None,
        }
    }

    /// Returns the parts of an accepted but unfinished concatenation. `None` for a complete, deleted or ordinary
    /// material.
    pub fn pending_parts(&self) -> Option<&[MaterialId]> {
        match &self.concat {
            Some(ConcatRole::Final { parts, .. }) if self.blake3.is_none() && !self.is_deleted() => Some(parts),
            _ => None,
        }
    }

    /// Returns the metadata that is stored with each replica.
    pub fn description(&self) -> MaterialDescription {
        MaterialDescription {
            name: self.name.clone(),
            media_type: self.media_type.clone(),
            created_at: self.created_at,
            population: self.population,
            owner: self.owner.clone(),
            terms: StorageOptions { condition: None, ..self.terms.clone() },
            origin: self.origin.clone(),
            package_of: self.package_of.clone(),
        }
    }

    /// Returns the context that the receiving node passes to the upload check.
    pub fn upload_context(&self) -> UploadContext {
        let StorageOptions { space, case, .. } = self.terms.clone();
        UploadContext { space, case, is_output: self.origin.is_some() }
    }

    /// Returns the `Upload-Concat` header for upload responses.
    pub fn concat_header(&self) -> Option<String> {
        match &self.concat {
            Some(ConcatRole::Partial { .. }) => Some(tus::PARTIAL.to_owned()),
            Some(ConcatRole::Final { upload_concat_header, .. }) => Some(upload_concat_header.clone()),
            None => None,
        }
    }

    /// Returns whether the material has exactly the target number of replicas, all verified.
    pub fn is_fully_replicated(&self) -> bool {
        !self.is_deleted()
            && self.replicas.len() == self.population as usize
            && self.verified().count() == self.replicas.len()
    }
}

/// A replica that is being transferred to a node.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct IncomingReplicaRecord {
    pub generation: Generation,
    /// Size of the material in bytes.
    pub size: u64,
    /// True for a clone, false for an upload.
    pub copying: bool,
}

/// The object created with an `Idempotency-Key`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "kind", content = "id", rename_all = "snake_case")]
pub enum RequestRecord {
    Material(MaterialId),
    Run(RunId),
    User(UserId),
    Team(TeamId),
    Case(CaseId),
    Pipeline(PipelineId),
    Batch(BatchId),
    Schedule(ScheduleId),
}

table!(
    /// The single cluster-wide record.
    Meta, b'0', () => MetaRecord, |_key| Vec::new(), |bytes| bytes.is_empty().then_some(())
);
table!(
    /// All nodes ever registered, in the order of their registration.
    Nodes, b'n', NodeId => NodeRecord, |id| key_encoding::node(id), |bytes| key_encoding::exact(key_encoding::take_node(bytes))
);
table!(
    /// Node ids by instance id.
    Instances, b'i', String => NodeId,
    |instance| instance.as_bytes().to_vec(), |bytes| String::from_utf8(bytes.to_vec()).ok()
);
table!(
    /// Storage totals by node.
    NodeTotals, b't', NodeId => TotalsRecord, |id| key_encoding::node(id), |bytes| key_encoding::exact(key_encoding::take_node(bytes))
);
table!(
    /// All materials. Deleted ones remain until their last replica is gone.
    Materials, b'm', MaterialId => MaterialRecord,
    |id| key_encoding::material(id), |bytes| key_encoding::exact(key_encoding::take_material(bytes))
);
table!(
    /// Index: materials by their counter, the newest first, without [parts](MaterialRecord::is_partial).
    MaterialsByAge, b'a', u64 => MaterialId,
    |sequence| key_encoding::newest_first(*sequence), |bytes| key_encoding::decode_newest_first(bytes)
);
table!(
    /// Index: replicas by node, in any state.
    ReplicasByNode, b'o', (NodeId, MaterialId) => (), |key| pair(&key.0, &key.1), |bytes| take_pair(bytes)
);
table!(
    /// Index: uploads and clones in progress, by node.
    IncomingReplicas, b'+', (NodeId, MaterialId) => IncomingReplicaRecord, |key| pair(&key.0, &key.1), |bytes| take_pair(bytes)
);
table!(
    /// Index: replicas that a node has to delete.
    ReplicasToDelete, b'-', (NodeId, MaterialId) => Generation, |key| pair(&key.0, &key.1), |bytes| take_pair(bytes)
);
table!(
    /// Index: damaged replicas by node.
    DamagedReplicas, b'!', (NodeId, MaterialId) => Generation, |key| pair(&key.0, &key.1), |bytes| take_pair(bytes)
);
table!(
    /// Index: materials for which [`MaterialRecord::is_fully_replicated`] is false.
    NotFullyReplicated, b'u', MaterialId => (),
    |id| key_encoding::material(id), |bytes| key_encoding::exact(key_encoding::take_material(bytes))
);
table!(
    /// Index: pending concatenations, see [`MaterialRecord::pending_parts`].
    PendingConcatenations, b'j', MaterialId => (),
    |id| key_encoding::material(id), |bytes| key_encoding::exact(key_encoding::take_material(bytes))
);
table!(
    /// Created objects by `Idempotency-Key`. An entry is removed with its object.
    Requests, b'q', String => RequestRecord,
    |key| key.as_bytes().to_vec(), |bytes| String::from_utf8(bytes.to_vec()).ok()
);

fn pair(node: &NodeId, material: &MaterialId) -> Vec<u8> {
    [key_encoding::node(node), key_encoding::material(material)].concat()
}

fn take_pair(bytes: &[u8]) -> Option<(NodeId, MaterialId)> {
    let (node, rest) = key_encoding::take_node(bytes)?;
    Some((node, key_encoding::exact(key_encoding::take_material(rest))?))
}
