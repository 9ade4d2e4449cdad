//! A coordinator with a large state: memory, startup time, heartbeat cost, and writes while many nodes fail.

use super::{
    heartbeats::{HeartbeatLoad, HeartbeatStats},
    microtome::rename_requests,
    write_values::KEYS,
};
use crate::{
    large_state_generator::{self, ClusterSize, PackedState},
    load_generator::{self, LoadStats},
    local_cluster::{self, EPHEMERAL_ADDRESS, Server},
    process::Usage,
    report::note,
};
use anyhow::bail;
use microtome_coordinator::{
    Config,
    core::{materials::records::MaterialsByAge, state::reader::TableReader as _},
};
use microtome_proto::{MaterialId, NodeId, cluster::Cluster};
use rand::{SeedableRng as _, rngs::StdRng};
use serde::Serialize;
use std::{
    fs,
    path::{Path, PathBuf},
    time::{Duration, Instant},
};

const SEED: u64 = 7;
/// Grace period in which a new leader marks no node as down. All nodes have reported by then.
pub(super) const GRACE_PERIOD: Duration = Duration::from_secs(15);
const HEARTBEAT_DURATION: Duration = Duration::from_secs(20);
const WRITE_FOR: Duration = Duration::from_secs(60);
const STARTUP_TIMEOUT: Duration = Duration::from_secs(300);
pub(super) const NAME: &str = "coordinator";

#[derive(Debug, Serialize)]
pub(super) struct LargeStateReport {
    pub(super) nodes: u32,
    pub(super) materials: u32,
    /// Startup from a snapshot only, as after a restore.
    pub(super) first_start: StartupStats,
    pub(super) second_start: StartupStats,
    /// Measured after the restart, whose CPU time it includes.
    pub(super) first_search: StartupStats,
    /// Heartbeats without other load.
    pub(super) beats: HeartbeatStats,
    pub(super) beats_cpu_s_per_1000: f64,
    /// Writes and heartbeats in the minute after a third of the nodes has gone silent.
    pub(super) writes_in_outage: LoadStats,
    pub(super) beats_in_outage: HeartbeatStats,
    /// Peak memory since the restart.
    pub(super) peak_mb: f64,
    /// Memory at the end.
    pub(super) resident_mb: f64,
}

#[derive(Clone, Copy, Debug, Serialize)]
pub(super) struct StartupStats {
    /// Time until the coordinator reports all nodes and materials.
    pub(super) seconds: f64,
    pub(super) cpu_s: f64,
    /// Memory after startup.
    pub(super) resident_mb: f64,
    pub(super) peak_mb: f64,
}

pub(super) async fn measure(program: &Path, folder: &Path, size: ClusterSize) -> anyhow::Result<LargeStateReport> {
    fs::create_dir_all(folder)?;
    let data = folder.join(NAME);
    note(&format!("generating a state with {} nodes and {} materials", size.nodes, size.materials));
    let (nodes, materials) = tokio::task::spawn_blocking(move || seed(data, size)).await??;

    note("starting the coordinator");
    let (server, first_start) = start(program, folder, size).await?;
    let heartbeat_load = HeartbeatLoad::start(server.address()?, &nodes, size.disk_total())?;
    tokio::time::sleep(GRACE_PERIOD).await;
    let (since, before) = (Instant::now(), server.process.usage()?);
    tokio::time::sleep(HEARTBEAT_DURATION).await;
    let (beats, after) = (heartbeat_load.take(since), server.process.usage()?);

    drop(heartbeat_load);
    drop(server);

    note("restarting the coordinator");
    let (server, second_start) = start(program, folder, size).await?;
    let heartbeat_load = HeartbeatLoad::start(server.address()?, &nodes, size.disk_total())?;
    let (started, address) = (Instant::now(), server.address()?);
    let request = b"GET /v1/search/materials?q=slide HTTP/1.1\r\nHost: localhost\r\n\r\n";
    tokio::task::spawn_blocking(move || load_generator::once(address, request)).await??;
    let first_search = startup_stats(&server, started)?;
    note("measuring writes while a third of the nodes fails");
    drop(heartbeat_load);
    let (since, heartbeat_load) =
        (Instant::now(), HeartbeatLoad::start(address, &nodes[..nodes.len() * 2 / 3], size.disk_total())?);
    let requests = rename_requests(&materials);
    let writing = move || load_generator::samples(address, &requests, 0..usize::MAX, 1, WRITE_FOR);
    let writes_in_outage = LoadStats::of(&tokio::task::spawn_blocking(writing).await??);
    let beats_in_outage = heartbeat_load.take(since);
    let usage = server.process.usage()?;
    let peak = server.process.peak_bytes()?;
    Ok(LargeStateReport {
        nodes: size.nodes,
        materials: size.materials,
        first_start,
        second_start,
        first_search,
        beats,
        beats_cpu_s_per_1000: (after.cpu_s - before.cpu_s) / beats.answered.max(1) as f64 * 1000.0,
        writes_in_outage,
        beats_in_outage,
        peak_mb: peak as f64 / 1e6,
        resident_mb: usage.resident_bytes as f64 / 1e6,
    })
}

/// Fills the data folder. Returns the nodes and a sample of materials to update.
pub(super) fn seed(data_dir: PathBuf, size: ClusterSize) -> anyhow::Result<(Vec<NodeId>, Vec<MaterialId>)> {
    let urls: Vec<_> = (0..size.nodes as usize).map(large_state_generator::url).collect();
    let (state, nodes) = seed_with_nodes_at(data_dir, &urls, size.materials)?;
    Ok((nodes, sample(&state, size.materials)?))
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
    let server = local_cluster::start(program, NAME, EPHEMERAL_ADDRESS, folder, |command| command.arg("coordinator"))?;
    let address = server.address()?;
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
    let Usage { cpu_s, resident_bytes } = server.process.usage()?;
    let peak_mb = server.process.peak_bytes()? as f64 / 1e6;
    Ok(StartupStats { seconds, cpu_s, resident_mb: resident_bytes as f64 / 1e6, peak_mb })
}
