//! Writes to one coordinator while it takes a snapshot of a large state.

use super::{disk_baseline, microtome::rename_requests, simulated_cluster::SimulatedCluster};
use crate::{
    load_generator::{self, LoadSamples, LoadStats},
    process::peak_bytes,
    report::{self, note},
};
use anyhow::Context as _;
use microtome_proto::MaterialId;
use serde::Serialize;
use std::{
    fs,
    net::SocketAddr,
    path::{Path, PathBuf},
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::{Duration, Instant},
};

/// Writing goes on in steps of this length, until one step after a snapshot.
const WRITE_STEP: Duration = Duration::from_secs(10);
const SNAPSHOT_TIMEOUT: Duration = Duration::from_secs(600);
const CONNECTIONS: usize = 8;

#[derive(Debug, Serialize)]
pub(super) struct SnapshotReport {
    snapshots: Vec<SnapshotStats>,
    writes_during: Option<LoadStats>,
    other_writes: Option<LoadStats>,
    /// Syncs of the disk while the coordinator is idle.
    disk_alone: LoadStats,
    peak_mb: f64,
}

#[derive(Clone, Copy, Debug, Serialize)]
struct SnapshotStats {
    seconds: f64,
    mb: f64,
}

pub(super) async fn measure(cluster: &SimulatedCluster) -> anyhow::Result<SnapshotReport> {
    note("writing until a snapshot has been taken");
    let path = cluster.data_folder(0).with_file_name("synced");
    let disk_alone = tokio::task::spawn_blocking(move || disk_baseline::measure(&path, WRITE_STEP / 2)).await??;
    let address = cluster.address(0);
    let materials = cluster.sample.clone();
    let folder = cluster.data_folder(0).join("snapshots");
    let (samples, intervals) = tokio::task::spawn_blocking(move || write(address, &materials, folder)).await??;
    let (writes_during, other_writes) = split_by_snapshot(&samples, &intervals);
    let snapshots = intervals.iter().map(|interval| interval.taken).collect();
    let peak_mb = peak_bytes(cluster.coordinators[0].id())? as f64 / 1e6;
    Ok(SnapshotReport { snapshots, writes_during, other_writes, disk_alone, peak_mb })
}

pub(super) fn show(found: &SnapshotReport) -> anyhow::Result<()> {
    for SnapshotStats { seconds, mb } in &found.snapshots {
        report::line(&format!("a snapshot of {mb:.0} MB took {seconds:.1} s"))?;
    }
    report::line(&format!("the coordinator had at most {:.0} MB", found.peak_mb))?;
    let kinds = [
        ("writes during a snapshot", found.writes_during),
        ("other writes", found.other_writes),
        ("syncs of the disk alone", Some(found.disk_alone)),
    ];
    let mut rows = Vec::new();
    for (name, stats) in kinds {
        let Some(LoadStats { requests, seconds, p50_ms, p99_ms, max_ms, .. }) = stats else { continue };
        let figures = [requests as f64 / seconds, p50_ms, p99_ms, max_ms].map(|figure| format!("{figure:.1}"));
        rows.push([name.to_owned()].into_iter().chain(figures).collect());
    }
    report::table(&["", "a second", "p50 ms", "p99 ms", "longest ms"], rows)
}

/// When a snapshot was taken.
struct Interval {
    from: Instant,
    to: Instant,
    taken: SnapshotStats,
}

/// Writes until a snapshot appears in `folder`. Blocks.
fn write(
    address: SocketAddr,
    materials: &[MaterialId],
    folder: PathBuf,
) -> anyhow::Result<(LoadSamples, Vec<Interval>)> {
    let stopped = Arc::new(AtomicBool::new(false));
    let taken = Arc::new(AtomicBool::new(false));
    let stop_flag = Arc::clone(&stopped);
    let taken_flag = Arc::clone(&taken);
    let watching =
        std::thread::Builder::new().name("watch".to_owned()).spawn(move || watch(&folder, &stop_flag, &taken_flag))?;
    let written = write_until(address, &rename_requests(materials), &taken);
    stopped.store(true, Ordering::Relaxed);
    let intervals = watching.join().ok().context("the snapshot watcher panicked")?;
    Ok((written?, intervals))
}

fn write_until(address: SocketAddr, requests: &Arc<Vec<Vec<u8>>>, taken: &AtomicBool) -> std::io::Result<LoadSamples> {
    let step = || load_generator::samples(address, requests, 0..usize::MAX, CONNECTIONS, WRITE_STEP);
    let mut all = step()?;
    loop {
        // What the coordinator does after a snapshot may hold up writes too.
        let is_last = all.started.elapsed() > SNAPSHOT_TIMEOUT || taken.load(Ordering::Relaxed);
        let more = step()?;
        let later = more.started.duration_since(all.started).as_nanos() as u64;
        all.times.extend(more.times.iter().map(|(ended, took)| (ended + later, *took)));
        all.bytes += more.bytes;
        all.seconds += more.seconds;
        if is_last {
            return Ok(all);
        }
    }
}

/// Times snapshots by their temporary files and sets `taken`. Waits for a snapshot in progress before returning.
fn watch(folder: &Path, stopped: &AtomicBool, taken: &AtomicBool) -> Vec<Interval> {
    let mut intervals = Vec::new();
    let mut from = None;
    loop {
        let names = fs::read_dir(folder).into_iter().flatten().flatten();
        let names: Vec<_> = names.map(|entry| entry.file_name().to_string_lossy().into_owned()).collect();
        let in_progress = names.iter().any(|name| name.starts_with('.'));
        match from {
            None if in_progress => from = Some(Instant::now()),
            Some(begin) if !in_progress => {
                let newest = names.iter().filter(|name| name.ends_with(".snapshot")).max();
                let len = newest.and_then(|name| fs::metadata(folder.join(name)).ok()).map_or(0, |file| file.len());
                let to = Instant::now();
                let seconds = to.duration_since(begin).as_secs_f64();
                intervals.push(Interval { from: begin, to, taken: SnapshotStats { seconds, mb: len as f64 / 1e6 } });
                from = None;
                taken.store(true, Ordering::Relaxed);
            }
            _ => {}
        }
        if from.is_none() && stopped.load(Ordering::Relaxed) {
            return intervals;
        }
        std::thread::sleep(Duration::from_millis(2));
    }
}

/// Splits the writes into those that overlap a snapshot and the rest.
fn split_by_snapshot(samples: &LoadSamples, intervals: &[Interval]) -> (Option<LoadStats>, Option<LoadStats>) {
    let span = |interval: &Interval| {
        let since = |moment: Instant| moment.saturating_duration_since(samples.started).as_nanos() as u64;
        (since(interval.from), since(interval.to))
    };
    let spans: Vec<_> = intervals.iter().map(span).collect();
    let overlaps = |&&(ended, took): &&(u64, u64)| {
        spans.iter().any(|&(from, to)| ended >= from && ended.saturating_sub(took) <= to)
    };
    let (during, rest): (Vec<_>, Vec<_>) = samples.times.iter().partition(overlaps);
    let end = samples.times.iter().map(|(ended, _)| *ended).max().unwrap_or(0);
    let within = spans.iter().map(|&(from, to)| to.min(end).saturating_sub(from)).sum::<u64>() as f64 / 1e9;
    let stats = |times: Vec<&(u64, u64)>, seconds| {
        let times: Vec<_> = times.into_iter().copied().collect();
        (!times.is_empty()).then(|| LoadStats::of(&LoadSamples { started: samples.started, times, bytes: 0, seconds }))
    };
    (stats(during, within), stats(rest, samples.seconds - within))
}
