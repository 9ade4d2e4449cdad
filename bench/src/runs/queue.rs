//! Cost of thousands of queued runs, compared with an otherwise identical coordinator measured at the same time.

use std::fs;
use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::Context as _;
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use microtome_proto::batch::CreateBatch;
use microtome_proto::internal::{Heartbeat, Register};
use microtome_proto::limits::BATCH_INPUTS_MAX;
use microtome_proto::node::NodeReport;
use microtome_proto::protocol::PROTOCOL;
use microtome_proto::run::{CreateRun, RunState};
use microtome_proto::{MaterialId, NodeId};
use serde::Serialize;

use super::cluster_setup::{RunCluster, RunClusterSize, has_sandbox};
use super::{Runs, over_rounds, ratio};
use crate::report::{self, note};
use crate::stats::percentile;

/// Concurrent uploads.
const CONCURRENCY: usize = 16;
/// Time for the submissions to be planned and written.
const SETTLE_TIME: Duration = Duration::from_secs(10);
const ROUND: Duration = Duration::from_secs(10);
const HEARTBEAT_INTERVAL: Duration = Duration::from_millis(100);
/// Keeps the node busy.
const SLEEPER: [&str; 2] = ["sleep", "86400"];

#[derive(Debug, Serialize)]
pub(super) struct QueueMeasurement {
    waiting: u32,
    round: u32,
    /// CPU seconds per second.
    cpu: f64,
    resident_bytes: u64,
    /// Heartbeat latency.
    beat_p50_ms: f64,
    beat_p99_ms: f64,
}

type Figure = fn(&QueueMeasurement) -> f64;

/// A cluster of one coordinator, and one node that is busy.
struct QueueSetup {
    servers: RunCluster,
    waiting: u32,
    /// A fake node that only sends heartbeats.
    node: NodeId,
}

pub(super) async fn measure(program: &Path, folder: &Path, options: &Runs) -> anyhow::Result<Vec<QueueMeasurement>> {
    if !has_sandbox() {
        return Ok(Vec::new());
    }
    let mut setups = Vec::new();
    for thousands in [0, options.thousands] {
        setups.push(setup(program, &folder.join(format!("waiting-{thousands}")), thousands).await?);
    }
    tokio::time::sleep(SETTLE_TIME).await;
    let mut measured = Vec::new();
    for round in 0..options.common.rounds {
        note(&format!("queued runs, round {} of {}", round + 1, options.common.rounds));
        measured.extend(self::round(&setups, round).await?);
    }
    Ok(measured)
}

async fn setup(program: &Path, folder: &Path, thousands: u32) -> anyhow::Result<QueueSetup> {
    let servers = RunCluster::start(program, folder, RunClusterSize { coordinators: 1, nodes: 1, slots: 1 }).await?;
    note(&format!("uploading {BATCH_INPUTS_MAX} small files"));
    let file = folder.join("notes.txt");
    fs::write(&file, "A file for each run of a batch.")?;
    let uploads = stream::iter(0..BATCH_INPUTS_MAX).map(|_| servers.put(&file, 1));
    let inputs: Vec<MaterialId> = uploads.buffer_unordered(CONCURRENCY).try_collect().await?;
    let sleeper = servers.install("sleeper", &SLEEPER).await?;
    let run = servers.cluster.create_run(&CreateRun::of(&sleeper, vec![inputs[0].clone()])).await?;
    servers.wait_for_state(&run.id, RunState::Running).await?;
    let started = Instant::now();
    for _ in 0..thousands {
        let request = CreateBatch { force: true, ..CreateBatch::of(&sleeper, inputs.clone()) };
        servers.cluster.create_batch(&request).await?;
    }
    let waiting = thousands * BATCH_INPUTS_MAX as u32;
    if waiting > 0 {
        note(&format!("{waiting} runs were submitted in {:.1} s", started.elapsed().as_secs_f64()));
    }
    let register = Register {
        instance: instance(),
        cluster: None,
        name: "asks".to_owned(),
        // Never contacted, because the node never gets orders.
        url: "http://127.0.0.1:9".to_owned(),
        zone: None,
        labels: Default::default(),
        version: env!("CARGO_PKG_VERSION").to_owned(),
        protocol: PROTOCOL,
        start: None,
        report: empty_report(),
    };
    let node = servers.cluster.register(&register).await?.node;
    Ok(QueueSetup { servers, waiting, node })
}

fn instance() -> String {
    format!("{:032x}", 7)
}

/// Report of a node with no free space and no run slots.
fn empty_report() -> NodeReport {
    NodeReport { protocol: PROTOCOL, runs_max: Some(0), ..NodeReport::default() }
}

/// Measures all setups at the same time.
async fn round(setups: &[QueueSetup], round: u32) -> anyhow::Result<Vec<QueueMeasurement>> {
    let beat = Heartbeat { instance: instance(), report: empty_report(), ..Heartbeat::default() };
    let usage = |setup: &QueueSetup| setup.servers.coordinators[0].process.usage();
    let before = setups.iter().map(usage).collect::<anyhow::Result<Vec<_>>>()?;
    let (started, mut beats) = (Instant::now(), vec![Vec::new(); setups.len()]);
    let (mut ticks, mut first) = (tokio::time::interval(HEARTBEAT_INTERVAL), 0);
    while started.elapsed() < ROUND {
        ticks.tick().await;
        // Rotate the order, because the first request has to wake the CPU.
        first += 1;
        for at in (0..setups.len()).map(|nth| (first + nth) % setups.len()) {
            let (QueueSetup { servers, node, .. }, sent) = (&setups[at], Instant::now());
            servers.cluster.heartbeat(node, &beat).await.context("a heartbeat failed")?;
            beats[at].push(sent.elapsed().as_nanos() as u64);
        }
    }
    let seconds = started.elapsed().as_secs_f64();
    let measured = setups.iter().zip(before).zip(&mut beats).map(|((setup, before), beats)| {
        let after = usage(setup)?;
        beats.sort_unstable();
        let milliseconds = |share| percentile(beats, share) as f64 / 1e6;
        Ok(QueueMeasurement {
            waiting: setup.waiting,
            round,
            cpu: (after.cpu_s - before.cpu_s) / seconds,
            resident_bytes: after.resident_bytes,
            beat_p50_ms: milliseconds(0.5),
            beat_p99_ms: milliseconds(0.99),
        })
    });
    measured.collect()
}

pub(super) fn show(all: &[QueueMeasurement]) -> anyhow::Result<()> {
    let Some(most) = all.iter().map(|one| one.waiting).max() else { return Ok(()) };
    let of = |waiting, figure: Figure| all.iter().filter(move |one| one.waiting == waiting).map(figure);
    report::line(
        "\nA coordinator with queued runs and one without, measured at the same time. Median (min–max) of the \
         rounds.\n",
    )?;
    let figures: [(Figure, usize); 4] = [
        (|one| one.cpu * 1e3, 1),
        (|one| one.resident_bytes as f64 / 1e6, 0),
        (|one| one.beat_p50_ms, 2),
        (|one| one.beat_p99_ms, 2),
    ];
    let row = |waiting: u32| {
        let cells = figures.map(|(figure, digits)| over_rounds(of(waiting, figure), digits));
        [waiting.to_string()].into_iter().chain(cells).collect()
    };
    let ratios = figures.map(|(figure, _)| ratio(of(most, figure), of(0, figure)));
    let ratios = [format!("{most} : 0")].into_iter().chain(ratios).collect();
    let header = ["runs that wait", "CPU ms/s", "memory MB", "heartbeat p50 ms", "heartbeat p99 ms"];
    report::table(&header, vec![row(0), row(most), ratios])
}
