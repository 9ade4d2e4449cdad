//! Limits for the pipelines that users install into a space.

use super::{Manifest, Resources};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The most that one run of a space's pipeline may request.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
#[schemars(extend("required" = []))]
pub struct PipelineLimits {
    /// Wall-clock seconds.
    pub time_s: u64,
    /// CPU seconds.
    pub cpu_s: u64,
    /// Memory, in MiB.
    pub memory_mb: u64,
    /// Processes and threads.
    pub processes: u32,
    /// Disk space, in MiB.
    pub disk_mb: u64,
    /// Reserved processors.
    pub cpus: u32,
    /// GPUs.
    pub gpus: u32,
}

impl Default for PipelineLimits {
    fn default() -> Self {
        let Resources { time_s, cpu_s, processes, disk_mb, .. } = Resources::default();
        Self { time_s, cpu_s, memory_mb: 4096, processes, disk_mb, cpus: 4, gpus: 0 }
    }
}

impl PipelineLimits {
    /// Checks a manifest against the limits of `space`.
    ///
    /// # Errors
    /// Returns a message that names the exceeded limit.
    pub fn check(&self, manifest: &Manifest, space: &str) -> Result<(), String> {
        let Resources { time_s, cpu_s, memory_mb, processes, disk_mb, .. } = manifest.resources;
        let requests = [
            ("time_s", time_s, self.time_s),
            ("cpu_s", cpu_s, self.cpu_s),
            ("memory_mb", memory_mb, self.memory_mb),
            ("processes", processes.into(), self.processes.into()),
            ("disk_mb", disk_mb, self.disk_mb),
            ("cpus", manifest.cpus.into(), self.cpus.into()),
            ("gpus", manifest.gpus.into(), self.gpus.into()),
        ];
        match requests.into_iter().find(|(_, requested, limit)| requested > limit) {
            Some((key, requested, limit)) => Err(format!(
                "'{key}' is {requested}, but the space '{space}' allows {limit}: lower it, or ask an administrator"
            )),
            None => Ok(()),
        }
    }
}
