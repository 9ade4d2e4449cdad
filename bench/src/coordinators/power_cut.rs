//! All coordinators are killed and started again. Then all nodes start at once, while somebody uploads.

use super::simulated_cluster::SimulatedCluster;
use crate::{
    large_state_generator::ClusterSize,
    report::{self, note},
    stats::Spread,
};
use serde::Serialize;
use std::{
    path::Path,
    sync::atomic::Ordering,
    time::{Duration, Instant},
};
use tokio::time::sleep;

const NODES: [u32; 2] = [20, 200];
/// That makes 5,000 replicas.
const MATERIALS_PER_NODE: u32 = 2_381;
const UPLOAD_PAUSE: Duration = Duration::from_millis(20);
/// The leader has this long to order copies that are not needed.
const AFTERMATH: Duration = Duration::from_secs(2);

#[derive(Debug, Serialize)]
pub(super) struct PowerCut {
    nodes: u32,
    /// From the start of the nodes until all have reported their inventories.
    seconds: f64,
    /// The same from the start of the coordinators.
    whole_s: f64,
    /// Meanwhile, from the first inventory on.
    uploads: u32,
    longest_upload_s: f64,
    elections: u64,
    needless_copies: u64,
}

pub(super) async fn measure(program: &Path, folder: &Path, rounds: u32) -> anyhow::Result<Vec<PowerCut>> {
    let mut measured = Vec::new();
    for nodes in NODES {
        let size = ClusterSize { nodes, materials: nodes * MATERIALS_PER_NODE };
        let mut cluster = SimulatedCluster::start(program, &folder.join(nodes.to_string()), size).await?;
        cluster.add_followers().await?;
        for round in 1..=rounds {
            note(&format!("a power cut, round {round} of {rounds}"));
            measured.push(cut_power(&mut cluster).await?);
        }
    }
    Ok(measured)
}

async fn cut_power(cluster: &mut SimulatedCluster) -> anyhow::Result<PowerCut> {
    cluster.stop_nodes().await;
    for coordinator in &mut cluster.coordinators {
        coordinator.kill();
    }
    let power_is_back = Instant::now();
    (0..cluster.coordinators.len()).try_for_each(|index| cluster.restart(index))?;
    cluster.wait_until("there is a leader", async || cluster.leader().await.is_ok()).await?;
    let term = cluster.client.cluster().await?.term;
    cluster.counts.inventories.store(0, Ordering::Relaxed);
    let started = Instant::now();
    cluster.start_nodes();

    let nodes = cluster.nodes.len() as u32;
    let reported = || cluster.counts.inventories.load(Ordering::Relaxed);
    let all_report = async {
        cluster.wait_until("all nodes have reported", async || reported() == u64::from(nodes)).await?;
        anyhow::Ok(started.elapsed().as_secs_f64())
    };
    let uploading = async {
        cluster.wait_until("a node has reported", async || reported() > 0).await?;
        let mut times = Vec::new();
        while reported() < u64::from(nodes) {
            let began = Instant::now();
            cluster.wait_until("an upload succeeds", async || cluster.upload().await.is_ok()).await?;
            times.push(began.elapsed().as_secs_f64());
            sleep(UPLOAD_PAUSE).await;
        }
        anyhow::Ok(times)
    };
    let (seconds, upload_times) = tokio::try_join!(all_report, uploading)?;
    sleep(AFTERMATH).await;
    Ok(PowerCut {
        nodes,
        seconds,
        whole_s: seconds + (started - power_is_back).as_secs_f64(),
        uploads: upload_times.len() as u32,
        longest_upload_s: upload_times.into_iter().fold(0.0, f64::max),
        elections: cluster.client.cluster().await?.term - term,
        needless_copies: cluster.counts.needless_copies.swap(0, Ordering::Relaxed),
    })
}

pub(super) fn show(all: &[PowerCut]) -> anyhow::Result<()> {
    let mut rows = Vec::new();
    for nodes in NODES {
        let cuts = || all.iter().filter(|cut| cut.nodes == nodes);
        let figures = [
            Spread::of(cuts().map(|cut| cut.seconds)),
            Spread::of(cuts().map(|cut| cut.whole_s)),
            Spread::of(cuts().map(|cut| f64::from(cut.uploads))),
            Spread::of(cuts().map(|cut| cut.longest_upload_s)),
        ];
        let mut row = vec![nodes.to_string()];
        row.extend(figures.iter().flatten().map(|figure| figure.show(2)));
        row.push(cuts().map(|cut| cut.elections).sum::<u64>().to_string());
        row.push(cuts().map(|cut| cut.needless_copies).sum::<u64>().to_string());
        rows.push(row);
    }
    report::table(
        &["nodes", "s for the nodes", "s in all", "uploads", "longest upload, s", "elections", "needless copies"],
        rows,
    )
}
