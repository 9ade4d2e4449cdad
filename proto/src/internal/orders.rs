//! Orders to a node, and its reports on them.

use super::Reserve;
use crate::{
    Generation, MaterialId, PipelineId, RunId,
    calibration::PixelSizes,
    material::{CheckResult, Owner},
    provenance::RunFolder,
    recovery::MaterialDescription,
    run::{Output, Shard, Tails},
    tes::AcceptedTask,
};
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::ops::Not;

/// An idempotent instruction to a node.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(tag = "order", rename_all = "snake_case")]
pub enum Order {
    /// Clone a replica from any of the sources, then report [`ReplicaReport::Verified`].
    Copy {
        /// The material.
        material: MaterialId,
        /// The assignment's generation.
        generation: Generation,
        /// Length in bytes.
        size: u64,
        /// BLAKE3 in hexadecimal.
        blake3: String,
        /// The material's name, for the manifest.
        name: String,
        /// The material's media type, for the manifest.
        media_type: String,
        /// Base URLs of the reachable nodes with a verified replica.
        sources: Vec<String>,
        /// See [`Reserve::concat`].
        #[serde(default, skip_serializing_if = "Option::is_none")]
        concat: Option<String>,
        /// See [`Reserve::owner`].
        #[serde(default, skip_serializing_if = "Option::is_none")]
        owner: Option<Owner>,
        /// See [`Reserve::description`].
        #[serde(default, skip_serializing_if = "Option::is_none")]
        description: Option<MaterialDescription>,
    },
    /// Take the second copy of an upload from the node that it [follows](Reserve::follows), then report
    /// [`ReplicaReport::Verified`].
    Follow {
        /// The reservation for the copy. The node creates it if it does not exist.
        #[serde(flatten)]
        wanted: Reserve,
    },
    /// Concatenate local upload parts, then report [`ReplicaReport::Verified`].
    Join {
        /// The reservation for the result. The node creates it if it does not exist.
        #[serde(flatten)]
        wanted: Reserve,
        /// The parts, in order.
        parts: Vec<MaterialId>,
    },
    /// Delete the replica, then report [`ReplicaReport::Dropped`].
    Drop {
        /// The material.
        material: MaterialId,
        /// Generation of the assignment to delete. A newer replica is kept.
        generation: Generation,
        /// Delete only an incomplete replica, and send no report. One that has completed meanwhile is not yet known to
        /// the coordinator and may be the last.
        #[serde(default, skip_serializing_if = "Not::not")]
        half: bool,
        /// The material's BLAKE3, if known. A replica with another hash belongs to another material and is kept.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        blake3: Option<String>,
        /// Delete only a clone. An upload of a material that is missing from the cluster state continues.
        #[serde(default, skip_serializing_if = "Not::not")]
        keeps_upload: bool,
    },
    /// Execute a run, then send a [`RunReport`].
    Run {
        /// The run.
        run: RunId,
        /// The attempt's generation.
        attempt: Generation,
        /// The pipeline.
        pipeline: String,
        /// Its inputs.
        inputs: Vec<MaterialId>,
        /// Its parameters.
        parameters: OrderedParameters,
        /// Further details.
        #[serde(default, skip_serializing_if = "RunDetails::is_none")]
        particulars: RunDetails,
    },
    /// Pause or resume a run attempt.
    Hold {
        /// The run.
        run: RunId,
        /// The attempt's generation.
        attempt: Generation,
        /// True to pause, false to resume.
        hold: bool,
    },
    /// Stop a run's attempt without reporting it: it was cancelled or given to another node.
    Stop {
        /// The run.
        run: RunId,
        /// The attempt's generation.
        attempt: Generation,
    },
}

/// What a run was asked to do. JSON has it as one object, in which the last two fields have reserved names.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(from = "Value", into = "Value")]
pub struct OrderedParameters {
    /// The pipeline's own parameters.
    pub values: Value,
    /// The corrected pixel sizes of its inputs.
    pub pixel_sizes: PixelSizes,
    /// The run's own limit of memory in MiB.
    pub memory_mb: Option<u64>,
}

const PIXEL_SIZES_PARAMETER: &str = "microtome pixel sizes";
const MEMORY_PARAMETER: &str = "microtome memory";

impl From<Value> for OrderedParameters {
    fn from(mut values: Value) -> Self {
        let mut take = |name: &str| values.as_object_mut().and_then(|all| all.remove(name)).unwrap_or_default();
        let pixel_sizes = serde_json::from_value(take(PIXEL_SIZES_PARAMETER)).unwrap_or_default();
        let memory_mb = take(MEMORY_PARAMETER).as_u64();
        Self { values, pixel_sizes, memory_mb }
    }
}

impl From<OrderedParameters> for Value {
    fn from(OrderedParameters { mut values, pixel_sizes, memory_mb }: OrderedParameters) -> Self {
        if !values.is_object() && !values.is_null() {
            return values;
        }
        if !pixel_sizes.is_empty() {
            values[PIXEL_SIZES_PARAMETER] = serde_json::json!(pixel_sizes);
        }
        if let Some(memory_mb) = memory_mb {
            values[MEMORY_PARAMETER] = memory_mb.into();
        }
        values
    }
}

/// Additional data for runs of installed pipelines and for split runs.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct RunDetails {
    /// The pipeline's package.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub package: Option<Package>,
    /// Files that it reads as databases.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub databases: Vec<DatabaseFile>,
    /// The shard to process, for a split run.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub share: Option<Shard>,
    /// The outputs of each shard, for the merge step.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub parts: Vec<Vec<Output>>,
    /// Whether it starts paused.
    #[serde(skip_serializing_if = "Not::not")]
    pub held: bool,
    /// The folder that the program gets instead of single inputs.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub input_folder: Option<Box<InputFolder>>,
    /// Databases with too many files to list.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub large_databases: Vec<RunFolder>,
    /// The pipeline's environment.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub layer: Option<MaterialId>,
    /// Set for a TES task.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub task: Option<Box<AcceptedTask>>,
}

/// All files of a space under a key prefix, as the input of one run.
///
/// The node lists the files itself, so that records and orders stay small. The run's only listed input is the largest
/// file, which decides where the run is placed and where its outputs are stored.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct InputFolder {
    /// The space.
    pub space: String,
    /// The key prefix; empty for the whole space.
    pub prefix: String,
    /// Number of files when the run was submitted.
    pub files: usize,
    /// Hash of their keys and contents, as in [`RunFolder`]. A batch skips a folder that is unchanged since its last run.
    pub digest: String,
}

impl RunDetails {
    /// Whether all fields have their defaults.
    pub fn is_none(&self) -> bool {
        *self == Self::default()
    }
}

/// An installed pipeline's package.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Package {
    /// The pipeline.
    pub pipeline: PipelineId,
    /// The package.
    pub material: MaterialId,
}

/// A file of a database.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct DatabaseFile {
    /// Its key in the space of databases: `hg38/genome.fa`.
    pub key: String,
    /// The material.
    pub material: MaterialId,
}

/// A node's report on a replica.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "report", rename_all = "snake_case")]
pub enum ReplicaReport {
    /// The replica is complete, durable and verified.
    Verified {
        /// The assignment's generation.
        generation: Generation,
        /// Length in bytes.
        size: u64,
        /// BLAKE3 in hexadecimal.
        blake3: String,
    },
    /// The replica was deleted.
    Dropped {
        /// The generation of the order.
        generation: Generation,
    },
    /// The replica cannot be created (no free space, disk error) or was lost.
    Failed {
        /// The assignment's generation.
        generation: Generation,
        /// Message for the operator.
        reason: String,
        /// Whether other work had only taken its room.
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        lacks_room: bool,
    },
    /// The upload check rejected the complete upload, so the material is deleted.
    Refused {
        /// The assignment's generation.
        generation: Generation,
        /// Message for the uploader.
        reason: String,
    },
    /// The upload check accepted the upload.
    Checked {
        /// The assignment's generation.
        generation: Generation,
        /// Result of the check.
        result: CheckResult,
    },
}

/// A node's report on a run attempt. The first final report of the current attempt wins. Later ones are rejected with
/// `stale_generation`, and the node then deletes the attempt's outputs.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(tag = "report", rename_all = "snake_case")]
pub enum RunReport {
    /// Its program has started.
    Started {
        /// The attempt.
        attempt: Generation,
    },
    /// The program has exited and its outputs are being published.
    Finalizing {
        /// The attempt.
        attempt: Generation,
    },
    /// Its outputs are durable materials.
    Done {
        /// The attempt.
        attempt: Generation,
        /// Its outputs.
        outputs: Vec<Output>,
        /// Its result.
        result: Value,

        /// Bytes of inputs that had to be transferred to the node.
        bytes_moved: u64,
        /// The last lines that its program wrote.
        #[serde(default, skip_serializing_if = "Tails::is_none")]
        logs: Tails,
    },
    /// The run itself failed. It is not retried.
    Failed {
        /// The attempt.
        attempt: Generation,
        /// Message for the user.
        reason: String,
        /// The last lines that its program wrote.
        #[serde(default, skip_serializing_if = "Tails::is_none")]
        logs: Tails,
    },
    /// The node cannot execute the run, for example because an input is gone or it is stopping. Another node may.
    Refused {
        /// The attempt.
        attempt: Generation,
        /// Message for the operator.
        reason: String,
        /// Whether the cause is gone, so that this node may take the run again at once.
        #[serde(default)]
        is_mended: bool,
    },
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::{from_value, json};

    #[test]
    fn memory_and_pixel_sizes_are_sent_among_the_parameters() {
        let sent = json!({ "level": 2, "microtome memory": 9_000, "microtome pixel sizes": { "m-7": 0.25 } });
        let parameters: OrderedParameters = from_value(sent.clone()).unwrap();
        assert_eq!(parameters.values, json!({ "level": 2 }));
        assert_eq!(parameters.memory_mb, Some(9_000));
        assert_eq!(parameters.pixel_sizes, PixelSizes::from([("m-7".parse().unwrap(), 0.25)]));
        assert_eq!(json!(parameters), sent);
    }
}
