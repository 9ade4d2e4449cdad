//! A run's resource requirements, and whether a node meets them.

use crate::{
    data::{
        encoding::stored_records::StateError,
        records::{pipelines::Pipelines, runs::RunOptions},
        state::reader::{StateReader, TableReader as _},
    },
    storage::{
        nodes::status::{NodeStatus, NodeStatuses},
        placement::obstacle::NodeObstacle,
    },
};
use microtome_proto::{MaterialId, PipelineId, capacity::RunCapacity, pipeline::Kind};
use std::{collections::BTreeMap, fmt};

/// Resources that the runs on a node share.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Amounts {
    pub memory_mb: u64,
    pub cpus: u32,
    pub gpus: u32,
}

impl Amounts {
    pub(super) const UNLIMITED: Self = Self { memory_mb: u64::MAX, cpus: u32::MAX, gpus: u32::MAX };

    pub(super) fn of(capacity: &RunCapacity) -> Self {
        Self { memory_mb: capacity.memory_mb, cpus: capacity.cpus, gpus: capacity.gpus }
    }

    pub(super) fn covers(self, other: Self) -> bool {
        self.memory_mb >= other.memory_mb && self.cpus >= other.cpus && self.gpus >= other.gpus
    }

    pub(super) fn minus(self, other: Self) -> Self {
        Self {
            memory_mb: self.memory_mb.saturating_sub(other.memory_mb),
            cpus: self.cpus.saturating_sub(other.cpus),
            gpus: self.gpus.saturating_sub(other.gpus),
        }
    }
}

impl fmt::Display for Amounts {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} MiB of memory", self.memory_mb)?;
        for (count, unit) in [(self.cpus, "processor"), (self.gpus, "GPU")].into_iter().filter(|(count, _)| *count > 0)
        {
            write!(f, ", {count} {unit}{}", if count == 1 { "" } else { "s" })?;
        }
        Ok(())
    }
}

/// The needs of a package's program. Built-in analyses have none.
#[derive(Debug, Clone, Default)]
pub struct RunNeeds {
    pub amounts: Amounts,
    gpu_memory_mb: u64,
    kind: Option<Kind>,
    /// Users' code and extra mounts need namespaces.
    needs_isolation: bool,
    pub layer: Option<MaterialId>,
}

/// Looks up the needs of runs, and reads each pipeline only once.
#[derive(Default)]
pub(crate) struct NeedsCache(BTreeMap<PipelineId, RunNeeds>);

impl NeedsCache {
    pub(crate) fn get(&mut self, view: &dyn StateReader, options: &RunOptions) -> Result<RunNeeds, StateError> {
        let is_plain = options.task.is_none() && options.large_databases.is_empty() && options.memory_mb.is_none();
        let Some(id) = options.package.as_ref().filter(|_| is_plain) else { return RunNeeds::of(view, options) };
        if let Some(needs) = self.0.get(id) {
            return Ok(needs.clone());
        }
        Ok(self.0.entry(id.clone()).or_insert(RunNeeds::of(view, options)?).clone())
    }
}

impl RunNeeds {
    /// # Errors
    /// Fails if the state cannot be read.
    pub fn of(view: &dyn StateReader, options: &RunOptions) -> Result<Self, StateError> {
        let pipeline = options.package.as_ref().map(|id| view.get_record::<Pipelines>(id)).transpose()?.flatten();
        let Some(pipeline) = pipeline else { return Ok(Self::default()) };
        let layer = pipeline.layer().cloned();
        let Some(mut manifest) = pipeline.installed.map(|of| of.manifest) else { return Ok(Self::default()) };
        if let Some(accepted) = &options.task {
            manifest = accepted.task.applied_to(manifest);
        }
        if let Some(memory_mb) = options.memory_mb {
            manifest.resources.memory_mb = memory_mb;
        }
        let has_mounts = layer.is_some() || options.task.is_some() || manifest.gpus > 0;
        let is_of_space = pipeline.options.space.is_some();
        Ok(Self {
            amounts: Amounts { memory_mb: manifest.resources.memory_mb, cpus: manifest.cpus, gpus: manifest.gpus },
            gpu_memory_mb: manifest.gpu_memory_mb,
            kind: Some(manifest.kind),
            needs_isolation: manifest.kind == Kind::Process && (is_of_space || has_mounts),
            layer,
        })
    }

    /// Whether a node could run it if it were idle. `None` is a node that has not reported yet.
    pub(super) fn suit(&self, capacity: Option<&RunCapacity>) -> bool {
        capacity.is_none_or(|capacity| self.fit_in(capacity) && self.can_start_on(capacity))
    }

    fn fit_in(&self, capacity: &RunCapacity) -> bool {
        Amounts::of(capacity).covers(self.amounts) && capacity.gpu_memory_mb >= self.gpu_memory_mb
    }

    fn can_start_on(&self, capacity: &RunCapacity) -> bool {
        self.kind.is_none_or(|kind| capacity.kinds.contains(&kind)) && !(self.needs_isolation && capacity.unconfined)
    }

    /// Returns a message with the largest node if the run is too large for every node. Nodes that have not reported
    /// might be large enough.
    pub fn too_large_for(&self, nodes: &NodeStatuses<'_>) -> Option<String> {
        let mut reported = Vec::new();
        for status in run_nodes(nodes) {
            reported.push((&status.record.name, capacity_of(status).filter(|capacity| !self.fit_in(capacity))?));
        }
        let size = |capacity: &RunCapacity| {
            (capacity.gpus.min(self.amounts.gpus), capacity.cpus.min(self.amounts.cpus), capacity.memory_mb)
        };
        let (name, largest) = reported.into_iter().max_by_key(|(_, capacity)| size(capacity))?;
        let describe = |amounts: Amounts, gpu_memory_mb: u64| match self.gpu_memory_mb {
            1.. if amounts.gpus > 0 => format!("{amounts} with {gpu_memory_mb} MiB"),
            _ => amounts.to_string(),
        };
        Some(format!(
            "it needs {}, but the largest node, '{name}', has {}",
            describe(self.amounts, self.gpu_memory_mb),
            describe(Amounts::of(largest), largest.gpu_memory_mb)
        ))
    }

    /// Returns what is missing if no member could ever take the run.
    pub(crate) fn lacking_node(&self, nodes: &NodeStatuses<'_>) -> Option<String> {
        if run_nodes(nodes).any(|status| status.observation.is_none() || self.suit(capacity_of(status))) {
            return None;
        }
        Some(self.missing_node(nodes))
    }

    /// Returns what a run waits for if no node that takes runs now is suitable.
    pub(super) fn missing_node(&self, nodes: &NodeStatuses<'_>) -> String {
        let suits = |status: &NodeStatus<'_>| takes_runs(status) && self.suit(capacity_of(status));
        if let Some((id, status)) = nodes.iter().find(|(_, status)| suits(status)) {
            let cause = match NodeObstacle::of_holder(status) {
                _ if status.is_draining() => {
                    format!("is being drained. Add a node, or run 'microtome nodes uncordon {id}'")
                }
                None if status.has_faulty_disk => NodeObstacle::FaultyDisk.describe(id, status),
                obstacle => obstacle.unwrap_or(NodeObstacle::Cordoned).describe(id, status),
            };
            return format!("a node that takes runs like this one: {} {cause}", nodes.name_and_id(id));
        }
        let available: Vec<_> = run_nodes(nodes).filter(|status| status.accepts_work()).map(capacity_of).collect();
        let is_large_enough = available.iter().flatten().any(|capacity| self.fit_in(capacity));
        match self.kind {
            _ if available.is_empty() => {
                "a node that takes runs: an administrator has to start one with runs_max above 0".to_owned()
            }
            _ if !is_large_enough => format!("a node with {}", self.amounts),
            Some(Kind::Container) => "a node that can run containers, which needs podman".to_owned(),
            Some(Kind::Wasm) => "a node that was built with the feature 'wasm'".to_owned(),
            _ => "a node that can isolate programs, which needs bubblewrap and user namespaces".to_owned(),
        }
    }
}

pub(super) fn capacity_of<'a>(status: &NodeStatus<'a>) -> Option<&'a RunCapacity> {
    status.observation?.report.programs.as_deref()
}

/// Whether a node is a member that is not configured to take no runs.
pub(super) fn takes_runs(status: &NodeStatus<'_>) -> bool {
    status.is_member() && status.observation.is_none_or(|seen| seen.report.runs_max != Some(0))
}

fn run_nodes<'a, 'b>(nodes: &'a NodeStatuses<'b>) -> impl Iterator<Item = &'a NodeStatus<'b>> {
    nodes.iter().map(|(_, status)| status).filter(|status| takes_runs(status))
}
