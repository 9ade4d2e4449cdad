//! Measures how busy the processors are that this node may use. In a container, those are a few of the machine's.

use microtome_pipeline::{ProcessorQuota, own_processor_quota};
use rustix::thread::{CpuSet, sched_getaffinity};
use std::time::{Duration, Instant};
use sysinfo::System;

#[derive(Default)]
pub(super) struct ProcessorUse {
    system: System,
    last_quota: Option<(Instant, ProcessorQuota)>,
}

impl ProcessorUse {
    /// Returns the use since the last call, from 0 to 1. Blocks.
    pub(super) fn sample(&mut self) -> f64 {
        self.of_allowed_processors().max(self.of_quota()).clamp(0.0, 1.0)
    }

    /// Counts other programs too, because they take the same processors.
    fn of_allowed_processors(&mut self) -> f64 {
        self.system.refresh_cpu_usage();
        let allowed = sched_getaffinity(None).ok();
        let percents = self.system.cpus().iter().filter(|cpu| is_allowed(cpu.name(), allowed.as_ref()));
        let percents: Vec<_> = percents.map(|cpu| f64::from(cpu.cpu_usage())).collect();
        percents.iter().sum::<f64>() / 100.0 / percents.len().max(1) as f64
    }

    fn of_quota(&mut self) -> f64 {
        let Some(quota) = own_processor_quota() else { return 0.0 };
        let Some((at, before)) = self.last_quota.replace((Instant::now(), quota)) else { return 0.0 };
        used_share(before, quota, at.elapsed())
    }
}

/// `name` is such as `cpu7`.
fn is_allowed(name: &str, allowed: Option<&CpuSet>) -> bool {
    match (name.trim_start_matches("cpu").parse(), allowed) {
        (Ok(number), Some(allowed)) if number < CpuSet::MAX_CPU => allowed.is_set(number),
        _ => true,
    }
}

fn used_share(before: ProcessorQuota, after: ProcessorQuota, elapsed: Duration) -> f64 {
    after.used.saturating_sub(before.used).div_duration_f64(elapsed) / after.processors
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_node_that_uses_all_its_share_of_a_large_machine_is_busy() {
        let quota = |used_s| ProcessorQuota { processors: 2.0, used: Duration::from_secs(used_s) };
        assert!(used_share(quota(100), quota(110), Duration::from_secs(5)) > 0.99);
        assert!(used_share(quota(100), quota(101), Duration::from_secs(5)) < 0.11);
        let mut pinned = CpuSet::new();
        pinned.set(7);
        assert_eq!(["cpu7", "cpu8"].map(|name| is_allowed(name, Some(&pinned))), [true, false]);
    }
}
