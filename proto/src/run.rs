//! Runs: executions of a pipeline on the node that holds the inputs.

use crate::limits::{
    FILE_KEY_LEN_MAX, NAME_LEN_MAX, NAME_PATTERN, NOTIFY_MAX, PRIORITY_MAX, RUN_INPUTS_MAX, RUN_PARTS_MAX,
};
use crate::{BatchId, Generation, MaterialId, NodeId, RunId, Timestamp};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::fmt;

/// State of a run.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum RunState {
    /// Waiting for its inputs or for a node.
    Waiting,
    /// Assigned to a node, which is starting it.
    Initializing,
    /// Its program is running.
    Running,
    /// Its outputs are being published.
    Finalizing,
    /// Paused by a user. It resumes where it stopped.
    Paused,
    /// Its outputs are published. Final.
    Done,
    /// It failed. Final.
    Error,
    /// Cancelled by a user. Final.
    Canceled,
}

impl RunState {
    /// Whether this is a terminal state.
    pub fn is_final(self) -> bool {
        matches!(self, Self::Done | Self::Error | Self::Canceled)
    }
}

/// Start of the reason for a program that has failed. Its exit code follows.
pub const EXIT_CODE_REASON: &str = "it ended with code ";

/// Progress of a run.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct Progress {
    /// 0 to 1.
    pub value: f64,
    /// The current activity.
    pub label: String,
}

/// One shard of a split run. The shards are disjoint and cover the whole slide.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "Share")]
pub struct Shard {
    /// Zero-based index.
    pub index: u32,
    /// Total number of shards.
    pub count: u32,
}

/// An output stream of a program.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum LogStream {
    /// Standard output.
    Stdout,
    /// Standard error.
    Stderr,
}

impl fmt::Display for LogStream {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Stdout => "stdout",
            Self::Stderr => "stderr",
        })
    }
}

/// The last lines of a program's output, at most 2 KiB per stream.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct Tails {
    /// On standard output.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub stdout: String,
    /// On standard error.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub stderr: String,
}

impl Tails {
    /// Whether nothing was written.
    pub fn is_none(&self) -> bool {
        *self == Self::default()
    }
}

/// A material that a run created.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Output {
    /// The pipeline's name for it, such as `mask` or `summary`.
    pub name: String,
    /// The material.
    pub material: MaterialId,
}

/// A run of a pipeline.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct Run {
    /// Its identifier.
    pub id: RunId,
    /// The pipeline's name.
    pub pipeline: String,
    /// The user's name for it.
    pub name: String,
    /// Its inputs.
    pub inputs: Vec<MaterialId>,
    /// Its parameters.
    pub parameters: serde_json::Value,
    /// Current state.
    pub state: RunState,
    /// Current progress.
    pub progress: Progress,
    /// The node that runs it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub node: Option<NodeId>,
    /// The current attempt; a new one starts when its node dies.
    pub attempt: Generation,
    /// How many attempts there have been.
    pub attempts: u32,
    /// Its outputs.
    pub outputs: Vec<Output>,
    /// The pipeline-specific result. For `tissue` it includes `fraction`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub result: Option<serde_json::Value>,
    /// Why it failed, or what it waits for.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reason: Option<String>,
    /// The last lines that its program wrote, once it has ended.
    #[serde(default, skip_serializing_if = "Tails::is_none")]
    pub logs: Tails,
    /// Bytes of inputs that had to be transferred to the node.
    pub bytes_moved: u64,
    /// Priority. Higher values start first.
    #[serde(default)]
    #[schemars(range(min = -PRIORITY_MAX, max = PRIORITY_MAX))]
    pub priority: i8,
    /// For a split run, the runs of its shards.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub parts: Vec<RunId>,
    /// For a shard, the split run that it belongs to.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub part_of: Option<RunId>,
    /// The batch that it belongs to.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub batch: Option<BatchId>,
    /// When it was submitted.
    pub created_at: Timestamp,
    /// When the current attempt started.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub started_at: Option<Timestamp>,
    /// When it ended.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ended_at: Option<Timestamp>,
}

/// The space and key for a run's outputs. Existing files are overwritten when the run is done.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Destination {
    /// The space.
    #[schemars(length(min = 1, max = NAME_LEN_MAX))]
    pub space: String,
    /// Key template, such as `reports/{name}/{output}`. The placeholders are `{key}` (the first input's key, or else
    /// its name), `{name}` (that name without its extension), `{output}` (the path that the program wrote), `{date}`
    /// (the submission date in UTC) and `{run}` (the run's id).
    #[schemars(length(min = 1, max = FILE_KEY_LEN_MAX))]
    pub key: String,
}

/// Placeholders in the key of a [`Destination`].
pub const PLACEHOLDERS: [&str; 5] = ["{key}", "{name}", "{output}", "{date}", "{run}"];

/// `POST /v1/runs`. The header `Idempotency-Key` makes a retry safe.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct CreateRun {
    /// The pipeline: `tissue`, `count-cells@1.4.0`, or `count-cells` for its newest version.
    pub pipeline: String,
    /// Name of the run. Defaults to the pipeline's name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = NAME_LEN_MAX), regex(pattern = NAME_PATTERN))]
    pub name: Option<String>,
    /// As many materials as the pipeline accepts, up to 1,000, without duplicates.
    #[serde(default)]
    #[schemars(length(max = RUN_INPUTS_MAX), extend("uniqueItems" = true))]
    pub inputs: Vec<MaterialId>,
    /// Parameters, as an object.
    #[serde(default = "empty_object")]
    #[schemars(with = "serde_json::Map<String, serde_json::Value>")]
    pub parameters: serde_json::Value,
    /// Priority. Higher values start first.
    #[serde(default, skip_serializing_if = "is_default")]
    #[schemars(range(min = -PRIORITY_MAX, max = PRIORITY_MAX))]
    pub priority: i8,
    /// Maximum number of nodes to split the run across, if the pipeline supports it. 1 disables splitting. Defaults to
    /// all nodes that hold the slide and have a free slot.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1, max = RUN_PARTS_MAX))]
    pub parts: Option<u32>,
    /// Recipients to notify when it ends: `mailto:ada@lab.example` or a webhook URL. The operator must allow them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = NOTIFY_MAX))]
    pub notify: Vec<String>,
    /// Destination of the output files. By default they are stored next to their inputs.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub to: Option<Destination>,
}

impl CreateRun {
    /// A run of `pipeline` on these materials, without parameters.
    pub fn of(pipeline: &str, inputs: Vec<MaterialId>) -> Self {
        Self {
            pipeline: pipeline.to_owned(),
            name: None,
            inputs,
            parameters: empty_object(),
            priority: 0,
            parts: None,
            notify: Vec::new(),
            to: None,
        }
    }
}

/// `{}`: no parameters.
pub fn empty_object() -> serde_json::Value {
    serde_json::Value::Object(serde_json::Map::new())
}

fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

/// What becomes of a material's results when it is trashed or deleted. Includes the results of results.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct ResultCounts {
    /// Number of files that go with it.
    pub removed: usize,
    /// Number of files that stay, because they are published or held.
    pub kept: usize,
}

/// A slide's result of one analysis in one region. `GET /v1/materials/{id}/analyses` lists them.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[non_exhaustive]
pub struct SlideResult {
    /// The pipeline, with the parameters that differ from their defaults, as the columns of a table have it.
    pub analysis: String,
    /// Why a new run would give other figures. It is empty if the result is current.
    pub outdated: Vec<String>,
    /// The run. It has failed or is unfinished only if none of this outline has succeeded.
    pub run: Run,
}

impl SlideResult {
    /// Creates one.
    pub const fn new(analysis: String, outdated: Vec<String>, run: Run) -> Self {
        Self { analysis, outdated, run }
    }
}
