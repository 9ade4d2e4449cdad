//! The first worklist and the first search after the leader of a large cluster is killed.

use super::simulated_cluster::SimulatedCluster;
use crate::{
    process::Usage,
    report::{self, note},
    stats::Spread,
};
use serde::Serialize;
use std::time::Instant;

const WORKLIST: &str = "/v1/search/cases?closed=false&limit=30";
const SEARCH: &str = "/v1/search/materials?q=00007&limit=30";

#[derive(Debug, Serialize)]
pub(super) struct NewLeaderMeasurement {
    /// From the kill until the worklist is there.
    worklist_s: f64,
    /// The search that follows.
    search_s: f64,
    /// The same worklist before the kill.
    usual_worklist_s: f64,
    /// Of the coordinator that has become the leader.
    memory_mb: f64,
}

pub(super) async fn measure(cluster: &mut SimulatedCluster, rounds: u32) -> anyhow::Result<Vec<NewLeaderMeasurement>> {
    let mut measured = Vec::new();
    for round in 1..=rounds {
        note(&format!("a new leader, round {round} of {rounds}"));
        let leader = cluster.leader().await?;
        let survivor = (leader + 1) % cluster.coordinators.len();
        time(cluster, survivor, WORKLIST).await?;
        let usual_worklist_s = time(cluster, survivor, WORKLIST).await?;
        cluster.coordinators[leader].kill();
        let worklist_s = time(cluster, survivor, WORKLIST).await?;
        let search_s = time(cluster, survivor, SEARCH).await?;
        let memory_mb = Usage::of(cluster.coordinators[cluster.leader().await?].id())?.resident_bytes as f64 / 1e6;
        measured.push(NewLeaderMeasurement { worklist_s, search_s, usual_worklist_s, memory_mb });
        if round < rounds {
            cluster.restart(leader)?;
            cluster.wait_until_idle().await?;
        }
    }
    Ok(measured)
}

/// Asks a coordinator until it answers.
async fn time(cluster: &SimulatedCluster, index: usize, path: &str) -> anyhow::Result<f64> {
    let url = format!("http://{}{path}", cluster.address(index));
    let http = reqwest::Client::new();
    let is_answered = async || match http.get(&url).send().await {
        Ok(response) => response.status().is_success() && response.bytes().await.is_ok(),
        Err(_) => false,
    };
    let started = Instant::now();
    cluster.wait_until(path, is_answered).await?;
    Ok(started.elapsed().as_secs_f64())
}

pub(super) fn show(all: &[NewLeaderMeasurement]) -> anyhow::Result<()> {
    let figures = [
        Spread::of(all.iter().map(|it| it.worklist_s)),
        Spread::of(all.iter().map(|it| it.search_s)),
        Spread::of(all.iter().map(|it| it.usual_worklist_s)),
        Spread::of(all.iter().map(|it| it.memory_mb)),
    ];
    let row = figures.iter().flatten().map(|figure| figure.show(2)).collect();
    report::table(&["worklist after the kill, s", "search, s", "usual worklist, s", "memory MB"], vec![row])
}
