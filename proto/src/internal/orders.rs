//! What should be true of a node, and what it says of it.

use super::Reserve;
use crate::{
    Generation, MaterialId, PipelineId, RunId,
    material::{CheckResult, Owner},
    recovery::MaterialDescription,
    run::{Output, Share, Tails},
};
use serde::{Deserialize, Serialize};
use std::ops::Not;

/// What a node is to do. Every order is idempotent.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(tag = "order", rename_all = "snake_case")]
pub enum Order {
    /// Pull a copy from any of the sources, then report [`ReplicaReport::Verified`].
    Copy {
        /// The material.
        material: MaterialId,
        /// The assignment's generation.
        generation: Generation,
        /// Length in bytes.
        size: u64,
        /// BLAKE3 in hexadecimal.
        blake3: String,
        /// The material's name and media type, for the manifest.
        name: String,
        /// See [`Order::Copy::name`].
        media_type: String,
        /// Base URLs of the nodes that hold verified copies and answer.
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
    /// Put a file together from parts that are all here, then report [`ReplicaReport::Verified`]. Only nodes that speak
    /// [`crate::protocol::CONCATENATION`] get it.
    Join {
        /// What is to be: as it was reserved, or is to be reserved now where nothing of it is here.
        #[serde(flatten)]
        wanted: Reserve,
        /// The parts, in order.
        parts: Vec<MaterialId>,
    },
    /// Free the copy, then report [`ReplicaReport::Dropped`].
    Drop {
        /// The material.
        material: MaterialId,
        /// The generation of the assignment that ends. A copy of a newer generation stays.
        generation: Generation,
        /// Only what is not whole, and nothing is reported: of a copy that has become whole in the meantime the
        /// coordinator has yet to hear, and it may be the last.
        #[serde(default, skip_serializing_if = "Not::not")]
        half: bool,
        /// The material's BLAKE3, where it is known: a copy with another one is not of this material, and stays.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        blake3: Option<String>,
        /// Only a clone: an upload of a material that the cluster state does not know goes on.
        #[serde(default, skip_serializing_if = "Not::not")]
        keeps_upload: bool,
    },
    /// Carry out a run, then report [`RunReport`].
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
        parameters: serde_json::Value,
        /// How, where there is more to say. Only nodes that speak [`crate::protocol::PIPELINES`] get such a run.
        #[serde(default, skip_serializing_if = "Particulars::is_none")]
        particulars: Particulars,
    },
    /// Halt a run's attempt where it stands, or let it go on. Only nodes that speak [`crate::protocol::PIPELINES`] get it.
    Hold {
        /// The run.
        run: RunId,
        /// The attempt's generation.
        attempt: Generation,
        /// Whether it is to stand still.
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

/// What a run of an installed pipeline needs, and one that is parted among nodes.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Particulars {
    /// The package that its program comes with.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub package: Option<Package>,
    /// Files that it reads as databases.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub databases: Vec<DatabaseFile>,
    /// The part of the slide that it works on, where that is not all of it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub share: Option<Share>,
    /// What the runs that were its parts have made, by part: it joins that.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub parts: Vec<Vec<Output>>,
    /// Whether it begins halted.
    #[serde(skip_serializing_if = "Not::not")]
    pub held: bool,
    /// The folder that the program gets instead of single inputs.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub input_folder: Option<Box<InputFolder>>,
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
    /// Hash of their material ids. A batch skips a folder that is unchanged since its last run.
    pub digest: String,
}

impl Particulars {
    /// Whether there is nothing to say.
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

/// What became of a replica.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "report", rename_all = "snake_case")]
pub enum ReplicaReport {
    /// The copy is whole, durable and verified.
    Verified {
        /// The assignment's generation.
        generation: Generation,
        /// Length in bytes.
        size: u64,
        /// BLAKE3 in hexadecimal.
        blake3: String,
    },
    /// The copy was freed.
    Dropped {
        /// The generation of the order.
        generation: Generation,
    },
    /// The copy cannot be made here (no room, a broken disk) or was lost.
    Failed {
        /// The assignment's generation.
        generation: Generation,
        /// Why, for the operator.
        reason: String,
    },
    /// All of an upload has come, and the operator's check refuses it: its material ends. Only coordinators that speak
    /// [`crate::protocol::BELONGING`] are told so.
    Refused {
        /// The assignment's generation.
        generation: Generation,
        /// Why, for its sender.
        reason: String,
    },
    /// How an upload was checked that is accepted. Only coordinators that speak [`crate::protocol::RECOVERY`] are told so.
    Checked {
        /// The assignment's generation.
        generation: Generation,
        /// What the check came to.
        result: CheckResult,
    },
}

/// What became of a run's attempt. The first report of the present attempt counts; later ones are refused with
/// `stale_generation`, and the node then deletes what the attempt made.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(tag = "report", rename_all = "snake_case")]
pub enum RunReport {
    /// Its program has started.
    Started {
        /// The attempt.
        attempt: Generation,
    },
    /// Its program has ended, and what it made is being published. Only coordinators that speak
    /// [`crate::protocol::PIPELINES`] are told so.
    Finalizing {
        /// The attempt.
        attempt: Generation,
    },
    /// Its outputs are durable materials.
    Done {
        /// The attempt.
        attempt: Generation,
        /// What it made.
        outputs: Vec<Output>,
        /// What it found.
        result: serde_json::Value,
        /// Bytes of inputs that had to travel to the node.
        bytes_moved: u64,
        /// The last lines that its program wrote.
        #[serde(default, skip_serializing_if = "Tails::is_none")]
        logs: Tails,
    },
    /// It failed by its own fault; it is not tried again.
    Failed {
        /// The attempt.
        attempt: Generation,
        /// Why, for the user.
        reason: String,
        /// The last lines that its program wrote.
        #[serde(default, skip_serializing_if = "Tails::is_none")]
        logs: Tails,
    },
    /// The node cannot carry it out (no input here any more, stopping): another may.
    Refused {
        /// The attempt.
        attempt: Generation,
        /// Why, for the operator.
        reason: String,
    },
}
