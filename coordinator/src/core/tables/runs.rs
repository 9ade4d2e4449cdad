//! Tables for runs and their queues.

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

/// Run options, introduced with [`microtome_proto::protocol::PIPELINES`].
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Manner {
    /// Higher priorities run first.
    #[serde(skip_serializing_if = "is_default")]
    pub priority: i8,
    /// The installed pipeline. `None` for a built-in one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub package: Option<PipelineId>,
    /// The database files that the run reads.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub databases: Vec<DatabaseFile>,
    /// Maximum number of shards. 0 and 1 disable splitting.
    #[serde(skip_serializing_if = "is_default")]
    pub parts_max: u32,
    /// Recipients to notify when the run finishes.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub notify: Vec<String>,
    /// The batch that it belongs to.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub batch: Option<BatchId>,
    /// Identifies the computation, so that batches do not repeat it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub deed: Option<String>,
    /// Destination of the outputs. `None` stores them with the inputs.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub to: Option<Destination>,
    /// Set if the pipeline takes a folder.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub input_folder: Option<Box<InputFolder>>,
}

/// A run's role when a slide is processed on several nodes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "is", rename_all = "snake_case")]
pub enum Parting {
    /// A split run, which waits for its shards and then merges their outputs.
    Whole {
        /// One run per shard, in order.
        parts: Vec<RunId>,
    },
    /// A shard. It is not listed, and ends when its parent does.
    Part {
        /// The parent run.
        of: RunId,
        share: Share,
    },
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct RunRecord {
    pub pipeline: String,
    /// Name chosen by the user.
    pub name: String,
    pub inputs: Vec<MaterialId>,
    pub parameters: serde_json::Value,
    /// The submitter. `None` for an administrator.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub owner: Option<Owner>,
    #[serde(default, skip_serializing_if = "is_default")]
    pub manner: Manner,
    /// Set for split runs and their shards.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub parting: Option<Parting>,
    pub state: RunState,
    /// For a run paused on a node, whether its program had started.
    #[serde(default, skip_serializing_if = "Not::not")]
    pub held_running: bool,
    /// The node of the current or last attempt. `None` while waiting.
    #[serde(default)]
    pub node: Option<NodeId>,
    /// The current or last attempt. [`NO_ATTEMPT`] while waiting.
    pub attempt: Generation,
    /// Number of attempts so far.
    #[serde(default)]
    pub attempts: u32,
    /// Materials created by the current attempt. Those that it does not publish are deleted when it ends.
    #[serde(default)]
    pub made: Vec<MaterialId>,
    /// The published outputs.
    #[serde(default)]
    pub outputs: Vec<Output>,
    #[serde(default)]
    pub result: Option<serde_json::Value>,
    /// Why it failed or was requeued.
    #[serde(default)]
    pub reason: Option<String>,
    /// The last lines of the program's output.
    #[serde(default, skip_serializing_if = "Tails::is_none")]
    pub logs: Tails,
    /// Input bytes fetched from other nodes.
    #[serde(default)]
    pub bytes_moved: u64,
    /// The `Idempotency-Key` that it was created with.
    #[serde(default)]
    pub request: Option<String>,
    /// When it was submitted.
    pub created_at: Timestamp,
    /// When the current attempt was assigned.
    #[serde(default)]
    pub started_at: Option<Timestamp>,
    /// When it ended.
    #[serde(default)]
    pub ended_at: Option<Timestamp>,
}

impl RunRecord {
    /// Creates a waiting run.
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

    /// Returns the parent run and the shard, if this run is a shard.
    pub fn part_of(&self) -> Option<(&RunId, Share)> {
        match &self.parting {
            Some(Parting::Part { of, share }) => Some((of, *share)),
            _ => None,
        }
    }

    /// Returns the shards of a split run.
    pub fn parts(&self) -> &[RunId] {
        match &self.parting {
            Some(Parting::Whole { parts }) => parts,
            _ => &[],
        }
    }

    /// Returns the priority in the queue. Split runs and shards go first, because they have already waited once.
    pub fn urgency(&self) -> i8 {
        if self.parting.is_some() { i8::MAX } else { self.manner.priority }
    }

    /// Returns whether the run needs a node that supports [`microtome_proto::protocol::PIPELINES`].
    pub fn is_particular(&self) -> bool {
        self.pipeline != "tissue" || self.manner.package.is_some() || self.parting.is_some()
    }
}

/// The attempt of a waiting run. Real generations start at 1.
pub const NO_ATTEMPT: Generation = Generation(0);

table!(
    /// All runs, the newest first.
    Runs, b'r', RunId => RunRecord, |id| keys::run_newest_first(id), |bytes| keys::decode_run_newest_first(bytes)
);
table!(
    /// Index: runs waiting for a node, by descending priority and then oldest first.
    WaitingRuns, b'w', (i8, RunId) => (),
    |key| [keys::urgency(key.0), keys::run(&key.1)].concat(),
    |bytes| {
        let (priority, rest) = keys::take_urgency(bytes)?;
        Some((priority, keys::whole(keys::take_run(rest))?))
    }
);
table!(
    /// Index: unfinished runs that are neither queued nor on a node, because they were paused while waiting, or split.
    HeldRuns, b'h', RunId => (), |id| keys::run(id), |bytes| keys::whole(keys::take_run(bytes))
);
table!(
    /// Index: runs assigned to a node, including paused ones, with their attempts.
    RunsOnNode, b'x', (NodeId, RunId) => Generation,
    |key| [keys::node(&key.0), keys::run(&key.1)].concat(),
    |bytes| {
        let (node, rest) = keys::take_node(bytes)?;
        Some((node, keys::whole(keys::take_run(rest))?))
    }
);
