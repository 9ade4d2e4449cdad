//! Commands for recovering from a restored or lost cluster state.

use microtome_proto::{
    Generation, MaterialId, NodeId,
    internal::VersionedManifest,
    recovery::{FoundMaterial, VersionedDescription},
};
use serde::{Deserialize, Serialize};

/// A command that brings the cluster state in line with the data on the nodes.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(tag = "recovery", rename_all = "snake_case")]
pub enum RecoveryCommand {
    /// Records copies that were found in an archive.
    AdoptArchived { archive: String, manifests: Vec<VersionedManifest> },
    /// Raises all counters so that no id is issued twice. Proposed when a node reports a generation that this state has
    /// not assigned, which shows that the state is outdated.
    RaiseCounters {
        /// The highest generation that was reported.
        generation: Generation,
    },
    /// Creates materials from unknown replicas.
    Adopt { materials: Vec<FoundMaterial> },
    /// Takes what is newer in descriptions that were found beside copies with these hashes.
    MergeDescriptions { descriptions: Vec<(MaterialId, String, VersionedDescription)> },
    /// Records that a node has stored these versions of descriptions.
    DescriptionsStored { node: NodeId, versions: Vec<(MaterialId, u64)> },
    /// Renews the descriptions of this many files whose cases have changed.
    DescribeCases { records: usize },
    /// Ends the review of a restore.
    EndReview { revoke: bool },
    /// Writes tombstones for unknown materials, so that nodes delete their replicas.
    Delete {
        /// Each material with the hash of its replicas.
        materials: Vec<(MaterialId, String)>,
    },
}

/// The result of adopting one material.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Adoption {
    pub material: MaterialId,
    pub adopted: bool,
    /// Adjustments made during recovery, or the reason why it was not adopted.
    pub notes: Vec<String>,
}
