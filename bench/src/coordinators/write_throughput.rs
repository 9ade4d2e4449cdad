//! Throughput of durable writes, with one request in flight per connection.

use super::{
    Coordinators,
    consensus_group::{Group, GroupKind},
};
use crate::{load_generator::LoadStats, process::Usage, report::note, stats::Cost};
use serde::Serialize;
use std::time::Duration;

/// Warm-up before each measurement.
const WARM: Duration = Duration::from_millis(500);

#[derive(Clone, Debug, Serialize)]
pub(super) struct WriteMeasurement {
    pub(super) group: GroupKind,
    pub(super) connections: u16,
    pub(super) round: u32,
    pub(super) writes: u64,
    pub(super) writes_per_s: f64,
    pub(super) p50_ms: f64,
    pub(super) p99_ms: f64,
    pub(super) max_ms: f64,
    /// Total for all three servers.
    pub(super) cpu_s_per_1000: f64,
    pub(super) resident_mb: f64,
    /// CPU time of the load generator.
    pub(super) asking_cpu_s_per_1000: f64,
}

/// Measures each group in turn, writing to its leader.
pub(super) async fn measure(groups: &[Group], options: &Coordinators) -> anyhow::Result<Vec<WriteMeasurement>> {
    let mut measured = Vec::new();
    for round in 0..options.common.rounds {
        note(&format!("writes, round {} of {}", round + 1, options.common.rounds));
        for &connections in &options.connections {
            // Rotate the order between rounds.
            for at in 0..groups.len() {
                let group = &groups[(at + round as usize) % groups.len()];
                measured.push(measure_group(group, connections, round, Duration::from_secs(options.seconds)).await?);
            }
        }
    }
    Ok(measured)
}

/// What one write takes.
pub(crate) async fn cost(group: &Group, connections: u16, duration: Duration) -> anyhow::Result<Cost> {
    let measured = measure_group(group, connections, 0, duration).await?;
    Ok(Cost { cpu_s: measured.cpu_s_per_1000 / 1000.0, elapsed_s: measured.writes_per_s.recip() })
}

async fn measure_group(
    group: &Group,
    connections: u16,
    round: u32,
    duration: Duration,
) -> anyhow::Result<WriteMeasurement> {
    let (_, leader) = group.leader().await?;
    let writes = group.writes.clone();
    tokio::task::spawn_blocking(move || writes.load(leader, connections, WARM)).await??;
    let (before, own_before) = (group.usage()?, Usage::own()?);
    let writes = group.writes.clone();
    let samples = tokio::task::spawn_blocking(move || writes.load(leader, connections, duration)).await??;
    let (after, own_after) = (group.usage()?, Usage::own()?);
    let LoadStats { requests, seconds, p50_ms, p99_ms, max_ms, .. } = LoadStats::of(&samples);
    let per_1000 = |before: Usage, after: Usage| (after.cpu_s - before.cpu_s) / requests.max(1) as f64 * 1000.0;
    Ok(WriteMeasurement {
        group: group.kind,
        connections,
        round,
        writes: requests,
        writes_per_s: requests as f64 / seconds,
        p50_ms,
        p99_ms,
        max_ms,
        cpu_s_per_1000: per_1000(before, after),
        resident_mb: after.resident_bytes as f64 / 1e6,
        asking_cpu_s_per_1000: per_1000(own_before, own_after),
    })
}
