//! The replica record, which is part of its material's record, and the indexes of replicas by node.

use super::{MaterialRecord, Materials};
use crate::data::encoding::{key_encoding, tables::table};
use microtome_proto::{Generation, MaterialId, NodeId, material::ReplicaState};
use serde::{Deserialize, Serialize};

/// A replica of a material.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReplicaRecord {
    /// A node has at most one replica of a material.
    pub node: NodeId,
    pub state: ReplicaState,
    pub generation: Generation,
    /// For a move, the node whose replica this one replaces. Cleared once that replica is gone.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub replaces: Option<NodeId>,
    /// Whether only its node's inventory vouches for it. It then takes no other replica's place.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_unordered: bool,
}

impl ReplicaRecord {
    /// Creates a replica that replaces no other.
    pub fn new(node: &NodeId, state: ReplicaState, generation: Generation) -> Self {
        Self { node: node.clone(), state, generation, replaces: None, is_unordered: false }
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
    /// Whether the clone is the [second copy](crate::storage::second_copies) of an upload.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_second_copy: bool,
}

table!(
    /// Index: replicas by node, in any state.
    ReplicasByNode, b'o', (NodeId, MaterialId) => (), |key| pair(&key.0, &key.1), |bytes| take_pair(bytes),
    index_of: Materials,
);

table!(
    /// Index: uploads and clones in progress, by node.
    IncomingReplicas, b'+', (NodeId, MaterialId) => IncomingReplicaRecord, |key| pair(&key.0, &key.1), |bytes| take_pair(bytes),
    index_of: Materials,
);

table!(
    /// Index: replicas that a node has to delete.
    ReplicasToDelete, b'-', (NodeId, MaterialId) => Generation, |key| pair(&key.0, &key.1), |bytes| take_pair(bytes),
    index_of: Materials,
);

table!(
    /// Index: damaged replicas by node.
    DamagedReplicas, b'!', (NodeId, MaterialId) => Generation, |key| pair(&key.0, &key.1), |bytes| take_pair(bytes),
    index_of: Materials,
);

table!(
    /// Index: materials for which [`crate::data::records::materials::MaterialRecord::is_fully_replicated`] is false.
    NotFullyReplicated, b'u', MaterialId => (),
    |id| key_encoding::material(id), |bytes| key_encoding::exact(key_encoding::take_material(bytes)),
    index_of: Materials,
);

fn pair(node: &NodeId, material: &MaterialId) -> Vec<u8> {
    [key_encoding::node(node), key_encoding::material(material)].concat()
}

fn take_pair(bytes: &[u8]) -> Option<(NodeId, MaterialId)> {
    let (node, rest) = key_encoding::take_node(bytes)?;
    Some((node, key_encoding::exact(key_encoding::take_material(rest))?))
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
    /// Storage totals by node.
    NodeTotals, b't', NodeId => TotalsRecord, |id| key_encoding::node(id), |bytes| key_encoding::exact(key_encoding::take_node(bytes)),
    index_of: Materials,
);

impl MaterialRecord {
    /// Returns the replica that is taking the second copy of an upload.
    pub fn second_copy(&self) -> Option<&ReplicaRecord> {
        if !self.awaits_second_copy {
            return None;
        }
        self.replicas.iter().find(|replica| replica.state == ReplicaState::Copying)
    }
}
