//! Tables for runs and their queues.

use crate::data::{
    encoding::{
        key_encoding,
        tables::{is_default, table},
    },
    records::place::Place,
};
use microtome_proto::{
    BatchId, Generation, MaterialId, NodeId, PipelineId, RunId, Timestamp,
    calibration::PixelSizes,
    internal::{DatabaseFile, InputFolder, quick_lane::QuickLane},
    material::Owner,
    pipeline::INSTALL,
    provenance::{Provenance, RunFolder},
    run::{Destination, Output, RunState, Shard, Tails},
    tes::AcceptedTask,
    token::Parent,
};
use serde::{Deserialize, Serialize};
use std::{collections::BTreeSet, ops::Not};

/// Run options, introduced with protocol 5.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct RunOptions {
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
    #[serde(rename = "parts_max")]
    pub shards_max: u32,
    /// Recipients to notify when the run finishes.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub notify: Vec<String>,
    /// The batch that it belongs to.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub batch: Option<BatchId>,
    /// Identifies the computation, so that batches do not repeat it.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[serde(rename = "deed")]
    pub dedup_key: Option<String>,
    /// Destination of the outputs. `None` stores them with the inputs.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub to: Option<Destination>,
    /// Set if the pipeline takes a folder.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub input_folder: Option<Box<InputFolder>>,
    /// Databases with too many files to list.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub large_databases: Vec<RunFolder>,
    /// Set for a TES task.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub task: Option<Box<AcceptedTask>>,
    /// The fields of the task that have no effect, by their JSON pointer.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub unused_task_fields: Vec<(String, serde_json::Value)>,
    /// Replaces the memory that the package asks for. It changes no result, so it is no part of `dedup_key`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub memory_mb: Option<u64>,
    /// The submitter's credential, with which the run ends.
    #[serde(skip_serializing_if = "is_default")]
    pub parent: Box<Parent>,
}

impl RunOptions {
    /// Returns the spaces to which the run publishes.
    pub(crate) fn destination_spaces(&self) -> BTreeSet<&str> {
        self.to.iter().chain(self.task.iter().flat_map(|task| &task.destinations)).map(|to| to.space.as_str()).collect()
    }
}

/// A run's role when a slide is processed on several nodes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "is", rename_all = "snake_case")]
pub enum RunSplit {
    /// A split run, which waits for its shards and then merges their outputs.
    #[serde(rename = "whole")]
    Parent {
        /// One run per shard, in order.
        #[serde(rename = "parts")]
        shards: Vec<RunId>,
    },
    /// A shard. It is not listed, and ends when its parent does.
    #[serde(rename = "part")]
    Shard {
        /// The parent run.
        #[serde(rename = "of")]
        parent: RunId,
        #[serde(rename = "share")]
        shard: Shard,
    },
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct RunRecord {
    pub pipeline: String,
    /// Name chosen by the user.
    pub name: String,
    pub inputs: Vec<MaterialId>,
    /// The files of its input folder that have since been moved or trashed.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub moved_inputs: Vec<MaterialId>,
    /// Whether it has read an earlier scan, whose work a person has passed on to its present input.
    #[serde(default, skip_serializing_if = "Not::not")]
    pub is_of_earlier_scan: bool,
    pub parameters: serde_json::Value,
    /// The corrected pixel sizes of its inputs when it was submitted. All its shards and attempts use these.
    #[serde(default, skip_serializing_if = "is_default")]
    pub pixel_sizes: PixelSizes,
    /// The submitter. `None` for an administrator.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub owner: Option<Owner>,
    #[serde(default, skip_serializing_if = "is_default")]
    #[serde(rename = "manner")]
    pub options: RunOptions,
    /// Set for split runs and their shards.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[serde(rename = "parting")]
    pub split: Option<RunSplit>,
    pub state: RunState,
    /// For a run paused on a node, whether its program had started.
    #[serde(default, skip_serializing_if = "Not::not")]
    #[serde(rename = "held_running")]
    pub started_before_pause: bool,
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
    #[serde(rename = "made")]
    pub created_materials: Vec<MaterialId>,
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
            moved_inputs: Vec::new(),
            is_of_earlier_scan: false,
            parameters: parameters.clone(),
            pixel_sizes: PixelSizes::new(),
            owner: None,
            options: RunOptions::default(),
            split: None,
            state: RunState::Waiting,
            started_before_pause: false,
            node: None,
            attempt: NO_ATTEMPT,
            attempts: 0,
            created_materials: Vec::new(),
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
    pub fn shard_of(&self) -> Option<(&RunId, Shard)> {
        match &self.split {
            Some(RunSplit::Shard { parent, shard }) => Some((parent, *shard)),
            _ => None,
        }
    }

    /// Returns whether its results follow its inputs, because it does not publish them.
    pub fn has_dependent_results(&self) -> bool {
        !self.inputs.is_empty() && self.pipeline != INSTALL && self.options.destination_spaces().is_empty()
    }

    /// Returns whether it failed because its submitter's rights were gone.
    pub(crate) fn was_stopped(&self) -> bool {
        self.reason.as_ref().is_some_and(|reason| reason.starts_with(STOPPED))
    }

    /// Returns the shards of a split run.
    pub fn shards(&self) -> &[RunId] {
        match &self.split {
            Some(RunSplit::Parent { shards }) => shards,
            _ => &[],
        }
    }

    /// Returns the slot that it may take beyond a node's usual ones.
    pub(crate) fn quick_lane(&self) -> Option<QuickLane> {
        if self.options.batch.is_some() || self.split.is_some() {
            return None;
        }
        QuickLane::of(&self.pipeline, &self.parameters)
    }

    /// Returns the priority in the queue. Split runs and shards go first, because they have already waited once.
    pub fn queue_priority(&self) -> i8 {
        if self.split.is_some() { i8::MAX } else { self.options.priority }
    }
}

/// Begins the reason of work whose submitter's rights are gone.
pub(crate) const STOPPED: &str = "stopped: ";

/// The attempt of a waiting run. Real generations start at 1.
pub const NO_ATTEMPT: Generation = Generation(0);

table!(
    /// All runs, the newest first.
    Runs, b'r', RunId => RunRecord, |id| key_encoding::run_newest_first(id), |bytes| key_encoding::decode_run_newest_first(bytes),
    deleted_with: Nothing("it says what was done, and only its results go with an input"),
    events: Yes,
    search: Partly("only to tell who may see its outputs, and when a column of results has changed"),
    recovery: ONLY_IN_BACKUPS,
    second_site: Partly("an unfinished one begins again"),
    erasure: Partly("a TES task stays, and so do the figures of a published output"),
);

table!(
    /// The provenance of each run, as of its latest attempt.
    RunProvenances, b'#', RunId => Provenance, |id| key_encoding::run(id), |bytes| key_encoding::exact(key_encoding::take_run(bytes)),
    deleted_with: Nothing("it stays with its run"),
    events: READ_ON_DEMAND, search: NOT_SEARCHED, recovery: ONLY_IN_BACKUPS, second_site: Yes, erasure: Yes,
);

table!(
    /// Index: runs waiting for a node, by descending priority and then oldest first.
    WaitingRuns, b'w', (i8, RunId) => (),
    |key| [key_encoding::urgency(key.0), key_encoding::run(&key.1)].concat(),
    |bytes| {
        let (priority, rest) = key_encoding::take_urgency(bytes)?;
        Some((priority, key_encoding::exact(key_encoding::take_run(rest))?))
    },
    index_of: Runs,
);

table!(
    /// Index: unfinished runs that are neither queued nor on a node, because they were paused while waiting, or split.
    SuspendedRuns, b'h', RunId => (), |id| key_encoding::run(id), |bytes| key_encoding::exact(key_encoding::take_run(bytes)),
    index_of: Runs,
);

table!(
    /// Index: runs assigned to a node, including paused ones, with their attempts.
    RunsOnNode, b'x', (NodeId, RunId) => Generation,
    |key| [key_encoding::node(&key.0), key_encoding::run(&key.1)].concat(),
    |bytes| {
        let (node, rest) = key_encoding::take_node(bytes)?;
        Some((node, key_encoding::exact(key_encoding::take_run(rest))?))
    },
    index_of: Runs,
);

/// Number of interrupted attempts after which a run fails, since it may be what crashes its nodes.
pub(crate) const ATTEMPTS_MAX: u32 = 10;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Derivation {
    /// An upload, a published result, or that of a run without inputs.
    Independent,
    ResultOf(RunId),
    /// A result that was recovered without its run.
    Unknown,
}

table!(
    /// Where the inputs of runs were when they were deleted. That still decides who reads a held result.
    DeletedInputs, b'J', MaterialId => (Place, Derivation),
    |id| key_encoding::material(id),
    |bytes| key_encoding::exact(key_encoding::take_material(bytes)),
    deleted_with: Nothing("held results need it after their input has gone"),
    events: NOT_SHOWN, search: NOT_SEARCHED, recovery: ONLY_IN_BACKUPS, second_site: Yes, erasure: NO_PATIENT_DATA,
);
