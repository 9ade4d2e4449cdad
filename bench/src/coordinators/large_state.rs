//! A coordinator with a generated large state, and what its start costs.

use super::write_values::KEYS;
use crate::{
    large_state_generator::{self, ClusterSize, PackedState},
    load_generator,
    local_cluster::{self, address_of},
    process::{Usage, peak_bytes},
};
use anyhow::bail;
use microtome_coordinator::{
    Config,
    core::data::{records::materials::MaterialsByAge, state::reader::TableReader as _},
};
use microtome_proto::{MaterialId, NodeId, cluster::Cluster};
use rand::{SeedableRng as _, rngs::StdRng};
use serde::Serialize;
use std::{
    path::{Path, PathBuf},
    time::{Duration, Instant},
};
use test_servers::Server;

const SEED: u64 = 7;
/// Grace period in which a new leader marks no node as down. All nodes have reported by then.
pub(super) const GRACE_PERIOD: Duration = Duration::from_secs(15);
const STARTUP_TIMEOUT: Duration = Duration::from_secs(300);
pub(super) const NAME: &str = "coordinator";

#[derive(Clone, Copy, Debug, Serialize)]
pub(super) struct StartupStats {
    /// Time until the coordinator reports all nodes and materials.
    pub(super) seconds: f64,
    pub(super) cpu_s: f64,
    /// Memory after startup.
    pub(super) resident_mb: f64,
    pub(super) peak_mb: f64,
}

/// Fills the data folder.
pub(super) fn seed(data_dir: PathBuf, size: ClusterSize) -> anyhow::Result<()> {
    let urls: Vec<_> = (0..size.nodes as usize).map(large_state_generator::url).collect();
    seed_with_nodes_at(data_dir, &urls, size.materials).map(drop)
}

pub(super) fn seed_with_nodes_at(
    data_dir: PathBuf,
    urls: &[String],
    materials: u32,
) -> anyhow::Result<(PackedState, Vec<NodeId>)> {
    let (state, nodes) = large_state_generator::generate_laboratory(urls, materials, &mut StdRng::seed_from_u64(SEED))?;
    microtome_coordinator::backup::restore_state(&Config { data_dir, ..Config::default() }.into(), &state)?;
    Ok((state, nodes))
}

/// Returns some materials, which are spread evenly.
pub(super) fn sample(state: &PackedState, materials: u32) -> anyhow::Result<Vec<MaterialId>> {
    let step = (materials as usize / KEYS).max(1);
    let all = state.scan_records::<MaterialsByAge>(&[], None).step_by(step).take(KEYS);
    Ok(all.map(|entry| entry.map(|(_, id)| id)).collect::<Result<_, _>>()?)
}

/// Starts the coordinator and waits until it reports how many materials it has.
pub(super) async fn start(program: &Path, folder: &Path, size: ClusterSize) -> anyhow::Result<(Server, StartupStats)> {
    let started = Instant::now();
    // The process exits with the thread that spawned it, so spawn it from a long-lived thread.
    let server = local_cluster::start(Server::isolated(program, folder, NAME, &["coordinator"]))?;
    let address = address_of(&server)?;
    loop {
        let request = b"GET /v1/cluster HTTP/1.1\r\nHost: localhost\r\n\r\n";
        let response = tokio::task::spawn_blocking(move || load_generator::once(address, request)).await?;
        if let Ok(response) = response {
            let cluster: Cluster = serde_json::from_slice(&response)?;
            if cluster.materials != u64::from(size.materials) || cluster.nodes != u64::from(size.nodes) {
                bail!("unexpected state: {} materials on {} nodes", cluster.materials, cluster.nodes);
            }
            break;
        }
        if started.elapsed() > STARTUP_TIMEOUT {
            bail!("the coordinator does not respond");
        }
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
    let stats = startup_stats(&server, started)?;
    Ok((server, stats))
}

pub(super) fn startup_stats(server: &Server, started: Instant) -> anyhow::Result<StartupStats> {
    let seconds = started.elapsed().as_secs_f64();
    let Usage { cpu_s, resident_bytes } = Usage::of(server.id())?;
    let peak_mb = peak_bytes(server.id())? as f64 / 1e6;
    Ok(StartupStats { seconds, cpu_s, resident_mb: resident_bytes as f64 / 1e6, peak_mb })
}
