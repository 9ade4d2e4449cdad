//! Runs, and which of them wait where.

use super::is_default;
use crate::core::{keys, view::Table};
use microtome_proto::{
    BatchId, Generation, MaterialId, NodeId, PipelineId, RunId, Timestamp,
    internal::{DatabaseFile, InputFolder},
    material::Owner,
    run::{Destination, Output, RunState, Share, Tails},
};
use serde::{Deserialize, Serialize};
use std::ops::Not;

/// How a run is carried out, beyond what there was before [`microtome_proto::protocol::PIPELINES`].
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Manner {
    /// How urgent it is.
    #[serde(skip_serializing_if = "is_default")]
    pub priority: i8,
    /// The installed pipeline that it is a run of; none of those that are part of the program.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub package: Option<PipelineId>,
    /// What it reads as databases.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub databases: Vec<DatabaseFile>,
    /// Among how many nodes it may be parted; up to 1 for none.
    #[serde(skip_serializing_if = "is_default")]
    pub parts_max: u32,
    /// Who is told when it has ended.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub notify: Vec<String>,
    /// The batch that it belongs to.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub batch: Option<BatchId>,
    /// What it does, told apart from all else: a batch does nothing twice.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub deed: Option<String>,
    /// Where the files that it makes go; none where they lie beside what they were made of.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub to: Option<Destination>,
    /// Set if the pipeline takes a folder.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub input_folder: Option<Box<InputFolder>>,
}

/// What a run has to do with others that share a slide.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "is", rename_all = "snake_case")]
pub enum Parting {
    /// It waits for its parts, and joins then what they have made.
    Whole {
        /// A run for each share, in order.
        parts: Vec<RunId>,
    },
    /// It works on a share. It is listed nowhere, and ends with the whole.
    Part {
        /// The run that it is a part of.
        of: RunId,
        /// Its share.
        share: Share,
    },
}

/// A run.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct RunRecord {
    /// The pipeline.
    pub pipeline: String,
    /// The user's name for it.
    pub name: String,
    /// Its inputs.
    pub inputs: Vec<MaterialId>,
    /// Its parameters.
    pub parameters: serde_json::Value,
    /// Who submitted it, where it was no administrator.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub owner: Option<Owner>,
    /// How it is carried out.
    #[serde(default, skip_serializing_if = "is_default")]
    pub manner: Manner,
    /// Whether it is parted among nodes, or a part.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub parting: Option<Parting>,
    /// Where it stands.
    pub state: RunState,
    /// Of one that was halted while a node had it: whether its program had started.
    #[serde(default, skip_serializing_if = "Not::not")]
    pub held_running: bool,
    /// The node of the present or last attempt; none while it waits.
    #[serde(default)]
    pub node: Option<NodeId>,
    /// The present or last attempt; [`NO_ATTEMPT`] while it waits.
    pub attempt: Generation,
    /// How many attempts there have been.
    #[serde(default)]
    pub attempts: u32,
    /// Materials that the present attempt has created: deleted with it unless it publishes them.
    #[serde(default)]
    pub made: Vec<MaterialId>,
    /// What it published.
    #[serde(default)]
    pub outputs: Vec<Output>,
    /// What it found.
    #[serde(default)]
    pub result: Option<serde_json::Value>,
    /// Why it failed, or why it waits again.
    #[serde(default)]
    pub reason: Option<String>,
    /// The last lines that its program wrote.
    #[serde(default, skip_serializing_if = "Tails::is_none")]
    pub logs: Tails,
    /// Bytes of inputs that travelled.
    #[serde(default)]
    pub bytes_moved: u64,
    /// The `Idempotency-Key` that it was created with.
    #[serde(default)]
    pub request: Option<String>,
    /// When it was submitted.
    pub created_at: Timestamp,
    /// When the present attempt was assigned.
    #[serde(default)]
    pub started_at: Option<Timestamp>,
    /// When it ended.
    #[serde(default)]
    pub ended_at: Option<Timestamp>,
}

impl RunRecord {
    /// One that is submitted now, and waits.
    pub fn new(
        pipeline: &str,
        name: &str,
        inputs: &[MaterialId],
        parameters: &serde_json::Value,
        at: Timestamp,
    ) -> Self {
        Self {
            pipeline: pipeline.to_owned(),
            name: name.to_owned(),
            inputs: inputs.to_vec(),
            parameters: parameters.clone(),
            owner: None,
            manner: Manner::default(),
            parting: None,
            state: RunState::Waiting,
            held_running: false,
            node: None,
            attempt: NO_ATTEMPT,
            attempts: 0,
            made: Vec::new(),
            outputs: Vec::new(),
            result: None,
            reason: None,
            logs: Tails::default(),
            bytes_moved: 0,
            request: None,
            created_at: at,
            started_at: None,
            ended_at: None,
        }
    }

    /// The run that it is a part of, and its share.
    pub fn part_of(&self) -> Option<(&RunId, Share)> {
        match &self.parting {
            Some(Parting::Part { of, share }) => Some((of, *share)),
            _ => None,
        }
    }

    /// The runs that are its parts.
    pub fn parts(&self) -> &[RunId] {
        match &self.parting {
            Some(Parting::Whole { parts }) => parts,
            _ => &[],
        }
    }

    /// Its turn among those that wait. Of a parted run it had come when that was parted.
    pub fn urgency(&self) -> i8 {
        if self.parting.is_some() { i8::MAX } else { self.manner.priority }
    }

    /// Whether only a node that speaks [`microtome_proto::protocol::PIPELINES`] can carry it out.
    pub fn is_particular(&self) -> bool {
        self.pipeline != "tissue" || self.manner.package.is_some() || self.parting.is_some()
    }
}

/// Stands for the attempt of a run that waits: generations from the log begin at 1.
pub const NO_ATTEMPT: Generation = Generation(0);

table!(
    /// All runs, the newest first.
    Runs, b'r', RunId => RunRecord, |id| keys::run_newest_first(id), |bytes| keys::decode_run_newest_first(bytes)
);
table!(
    /// Index: runs that wait for a node, the most urgent first, and of these the oldest.
    WaitingRuns, b'w', (i8, RunId) => (),
    |key| [keys::urgency(key.0), keys::run(&key.1)].concat(),
    |bytes| {
        let (priority, rest) = keys::take_urgency(bytes)?;
        Some((priority, keys::whole(keys::take_run(rest))?))
    }
);
table!(
    /// Index: runs that have not ended, and neither wait for a node nor have one: halted before they began, or parted.
    HeldRuns, b'h', RunId => (), |id| keys::run(id), |bytes| keys::whole(keys::take_run(bytes))
);
table!(
    /// Index: runs that a node is to carry out, or has halted, each with its attempt.
    RunsOnNode, b'x', (NodeId, RunId) => Generation,
    |key| [keys::node(&key.0), keys::run(&key.1)].concat(),
    |bytes| {
        let (node, rest) = keys::take_node(bytes)?;
        Some((node, keys::whole(keys::take_run(rest))?))
    }
);
