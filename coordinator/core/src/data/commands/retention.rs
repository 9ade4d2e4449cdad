//! Commands for expiry and upload checks.

use microtome_proto::{
    Generation, MaterialId, NodeId, Timestamp,
    material::{self, CheckResult},
};
use serde::{Deserialize, Serialize};

/// A command that affects how long a material is kept.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(tag = "life", rename_all = "snake_case")]
pub enum RetentionCommand {
    /// Removes the materials that are still expired and not used by an unfinished run, or ends their time in the trash.
    #[serde(rename = "end")]
    Expire {
        /// Each material with its deadline at planning time. It is kept if the deadline has changed.
        due: Vec<(MaterialId, Timestamp)>,
    },
    /// Records reads.
    #[serde(rename = "use")]
    RecordReads { reads: Vec<(MaterialId, Timestamp)> },
    /// Changes a material's expiry.
    Set {
        material: MaterialId,
        /// A new name and population, in the same step.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        name: Option<String>,
        /// See `name`.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        population: Option<u32>,
        /// Expiry date. Null means never; absent means unchanged.
        #[serde(default, deserialize_with = "material::deserialize_present", skip_serializing_if = "Option::is_none")]
        expires_at: Option<Option<Timestamp>>,
        /// Idle timeout in seconds. Null means none; absent means unchanged.
        #[serde(default, deserialize_with = "material::deserialize_present", skip_serializing_if = "Option::is_none")]
        idle_s: Option<Option<u64>>,
    },
    /// Drops a material's own expiry.
    FollowPlace { material: MaterialId },
    /// Indexes some files of places whose periods have changed.
    IndexPeriods { records: usize },
    /// Deletes a complete upload that the node's check rejected, including its parts.
    #[serde(rename = "refuse")]
    RejectUpload {
        material: MaterialId,
        node: NodeId,
        generation: Generation,
        /// The reason, for the uploader.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        reason: Option<String>,
    },
    /// Records that the node's check accepted an upload.
    Check { material: MaterialId, node: NodeId, generation: Generation, result: CheckResult },
}
