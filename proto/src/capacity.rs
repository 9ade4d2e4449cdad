//! A node's capacity for programs.

use crate::pipeline::Kind;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Longest list of cached databases and layers in a report.
pub const CACHED_MAX: usize = 64;

/// The resources that all programs on a node share, and what it can run.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct RunCapacity {
    /// Memory, in MiB.
    pub memory_mb: u64,
    /// Processors.
    pub cpus: u32,
    /// GPUs.
    pub gpus: u32,
    /// Memory of each GPU in MiB, or 0 if it is not configured.
    pub gpu_memory_mb: u64,
    /// The kinds of programs that it can run.
    pub kinds: Vec<Kind>,
    /// Whether it may run programs without isolation.
    pub unconfined: bool,
    /// Whether programs run as Slurm jobs. Slurm then decides when resources are free.
    pub slurm: bool,
    /// Names of databases and ids of layers that it need not fetch again.
    pub cached: Vec<String>,
}
