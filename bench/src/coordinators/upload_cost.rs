//! The leader's CPU time for an upload with its second copy, in a small and in a large cluster.

use super::simulated_cluster::SimulatedCluster;
use crate::{large_state_generator::ClusterSize, process::Usage, report, stats::Spread};
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use serde::Serialize;
use std::{
    path::Path,
    sync::atomic::{AtomicU64, Ordering},
    time::{Duration, Instant},
};
use tokio::time::sleep;

const FEW_NODES: u32 = 10;
const MATERIALS: u32 = 20_000;
const IDLE_FOR: Duration = Duration::from_secs(4);

struct Load {
    name: &'static str,
    uploads: u64,
    at_once: usize,
    pause: Duration,
}

/// In a burst, many uploads share a planning round.
const LOADS: [Load; 2] = [
    Load { name: "16 at once", uploads: 1_000, at_once: 16, pause: Duration::ZERO },
    Load { name: "one each 50 ms", uploads: 100, at_once: 1, pause: Duration::from_millis(50) },
];

#[derive(Debug, Serialize)]
pub(super) struct UploadCost {
    nodes: u32,
    load: &'static str,
    /// Without what the leader needs anyway.
    cpu_ms: f64,
    /// What it needs anyway, in cores.
    idle_cores: f64,
}

pub(super) async fn measure(
    program: &Path,
    folder: &Path,
    many_nodes: u32,
    rounds: u32,
) -> anyhow::Result<Vec<UploadCost>> {
    let mut measured = Vec::new();
    for nodes in [FEW_NODES, many_nodes] {
        let size = ClusterSize { nodes, materials: MATERIALS };
        let mut cluster = SimulatedCluster::start(program, &folder.join(nodes.to_string()), size).await?;
        cluster.add_followers().await?;
        let leader = cluster.coordinators[cluster.leader().await?].id();
        for _ in 0..rounds {
            let before = Usage::of(leader)?.cpu_s;
            sleep(IDLE_FOR).await;
            let idle_cores = (Usage::of(leader)?.cpu_s - before) / IDLE_FOR.as_secs_f64();
            for load in &LOADS {
                let started = Instant::now();
                let before = Usage::of(leader)?.cpu_s;
                upload(&cluster, load).await?;
                let cpu_s = Usage::of(leader)?.cpu_s - before - idle_cores * started.elapsed().as_secs_f64();
                let cpu_ms = cpu_s * 1e3 / load.uploads as f64;
                measured.push(UploadCost { nodes, load: load.name, cpu_ms, idle_cores });
            }
        }
    }
    Ok(measured)
}

/// Returns when all files are inspected and copied.
async fn upload(cluster: &SimulatedCluster, load: &Load) -> anyhow::Result<()> {
    let count = |counter: &AtomicU64| counter.load(Ordering::Relaxed);
    let done = || count(&cluster.counts.copies_of_uploads).min(count(&cluster.counts.inspections));
    let goal = done() + load.uploads;
    let one = async |_| {
        sleep(load.pause).await;
        cluster.upload().await
    };
    stream::iter(0..load.uploads).map(one).buffer_unordered(load.at_once).try_collect::<()>().await?;
    cluster.wait_until("all uploads are copied", async || done() >= goal).await
}

pub(super) fn show(all: &[UploadCost]) -> anyhow::Result<()> {
    let mut rows = Vec::new();
    for load in &LOADS {
        let (few, many): (Vec<_>, Vec<_>) =
            all.iter().filter(|cost| cost.load == load.name).partition(|cost| cost.nodes == FEW_NODES);
        let figures = [
            Spread::of(few.iter().map(|cost| cost.cpu_ms)),
            Spread::of(many.iter().map(|cost| cost.cpu_ms)),
            Spread::of_ratios(many.iter().zip(&few).map(|(many, few)| (many.cpu_ms, few.cpu_ms))),
            Spread::of(many.iter().map(|cost| cost.idle_cores)),
        ];
        rows.push([load.name.to_owned()].into_iter().chain(figures.iter().flatten().map(|it| it.show(2))).collect());
    }
    report::table(&["uploads", "CPU ms with few nodes", "with many", "ratio", "cores for the many, when idle"], rows)
}
