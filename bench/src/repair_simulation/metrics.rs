//! Metrics and invariant violations of a simulation.

use std::collections::BTreeMap;
use std::fmt;
use std::time::Duration;

use microtome_proto::MaterialId;
use serde::Serialize;

/// Maximum number of violations reported. A few are enough to find the cause.
const VIOLATIONS_MAX: usize = 10;

/// Sums over a scenario.
#[derive(Debug, Default, Serialize)]
pub(crate) struct Tally {
    /// Bytes transferred, including clones that never completed.
    pub(crate) copied: u64,
    /// Minimum bytes needed to fully replicate every repairable material.
    pub(crate) least: u64,
    /// Replicas that were started or completed and then deleted.
    pub(crate) in_vain: u64,
    /// Materials with no replica left on a reachable node.
    pub(crate) out_of_reach: u64,
    pub(crate) commands: u64,
    pub(crate) rounds: u32,
    /// CPU time of all rounds of planning.
    pub(crate) planning: Duration,
    pub(crate) planning_worst: Duration,
    /// CPU time of the last round, in which the cluster is quiet.
    pub(crate) planning_last: Duration,
    pub(crate) broken: Vec<String>,
    /// Number of permanently lost replicas still to replace, by material.
    #[serde(skip)]
    lacking: BTreeMap<MaterialId, usize>,
    /// Time at which the last one was replaced.
    #[serde(skip)]
    pub(crate) healed_ms: Option<u64>,
}

impl Tally {
    /// Ratio of bytes copied to the minimum.
    pub(crate) fn ratio(&self) -> Option<f64> {
        (self.least > 0).then(|| self.copied as f64 / self.least as f64)
    }

    pub(crate) fn round(&mut self, planning: Duration, commands: usize) {
        self.rounds += 1;
        self.planning_last = planning;
        self.planning += planning;
        self.planning_worst = self.planning_worst.max(planning);
        self.commands += commands as u64;
    }

    /// Records the permanent loss of replicas. `others` is the number still reachable.
    pub(crate) fn lost(&mut self, material: MaterialId, size: u64, replicas: usize, others: usize) {
        if others == 0 {
            self.out_of_reach += 1;
        } else {
            self.needs(material, size, replicas);
        }
    }

    /// Records the fewest clones that a material needs.
    pub(crate) fn needs(&mut self, material: MaterialId, size: u64, replicas: usize) {
        if replicas > 0 && self.lacking.insert(material, replicas).is_none() {
            self.least += replicas as u64 * size;
        }
    }

    /// Records a completed clone.
    pub(crate) fn arrived(&mut self, material: &MaterialId, now_ms: u64) {
        let Some(lacking) = self.lacking.get_mut(material) else { return };
        *lacking -= 1;
        if *lacking == 0 {
            self.lacking.remove(material);
        }
        if self.lacking.is_empty() {
            self.healed_ms = Some(now_ms);
        }
    }

    /// Records a violation unless `holds` is true.
    pub(crate) fn check_invariant(&mut self, holds: bool, broken: impl FnOnce() -> String) {
        if !holds && self.broken.len() < VIOLATIONS_MAX {
            self.broken.push(broken());
        }
    }
}

/// Disk utilisation of the reachable nodes.
#[derive(Clone, Copy, Debug, Serialize)]
pub(crate) struct DiskUtilisation {
    least: f64,
    mean: f64,
    most: f64,
}

impl DiskUtilisation {
    pub(crate) fn of(fractions: impl Iterator<Item = f64>) -> Self {
        let (mut fullness, mut count) = (Self { least: 1.0, mean: 0.0, most: 0.0 }, 0.0);
        for fraction in fractions {
            fullness.least = fullness.least.min(fraction);
            fullness.most = fullness.most.max(fraction);
            fullness.mean += fraction;
            count += 1.0;
        }
        Self { mean: fullness.mean / f64::max(count, 1.0), ..fullness }
    }
}

impl fmt::Display for DiskUtilisation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:.1} {:.1} {:.1}", self.least * 100.0, self.mean * 100.0, self.most * 100.0)
    }
}
