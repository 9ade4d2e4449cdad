//! Run overhead, measured with `tissue` on a tiny slide and a program that prints the time. This covers submission,
//! assignment, sandboxing and publishing outputs. The baseline is a task queue with the same two jobs.

use std::collections::BTreeMap;
use std::ffi::OsStr;
use std::path::Path;
use std::time::{SystemTime, UNIX_EPOCH};

use anyhow::{Context as _, ensure};
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use microtome_proto::run::{CreateRun, Run};
use microtome_slide::synthetic;
use serde::{Deserialize, Serialize};

use super::cluster_setup::{RunCluster, RunClusterSize, has_sandbox};
use super::python_baselines::{Python, Script};
use super::{Runs, over_rounds, ratio};
use crate::report::{self, note};
use crate::stats::percentile;

const TINY: synthetic::Options = synthetic::Options { width: 700, height: 500, seed: 1 };
const NODES: usize = 3;
const SLOTS: usize = 2;
/// Concurrent submissions.
const CONCURRENCY: usize = 16;
/// The smallest program that reports its start time.
const EMPTY: [&str; 2] = ["date", "+%s%N"];

const TISSUE: &str = "tissue";
const PROGRAM: &str = "program";
const ONE: &str = "1 coordinator";
const THREE: &str = "3 coordinators";
const CELERY: &str = "Celery";
const RATIOS: [(&str, &str); 2] = [(ONE, CELERY), (THREE, ONE)];

#[derive(Debug, Serialize)]
pub(super) struct OverheadMeasurement {
    who: &'static str,
    what: &'static str,
    round: u32,
    /// Time from submission to start.
    start_p50_ms: f64,
    start_p99_ms: f64,
    /// Time from submission to recorded completion.
    end_p50_ms: f64,
    end_p99_ms: f64,
    /// Runs per second when all are submitted at once.
    per_s: f64,
}

#[derive(Debug, Default, Deserialize)]
struct Times {
    start_ms: Vec<f64>,
    end_ms: Vec<f64>,
    per_s: f64,
}

impl Times {
    fn measured(&self, who: &'static str, what: &'static str, round: u32) -> OverheadMeasurement {
        let share = |times: &[f64], share| {
            let mut nanoseconds: Vec<_> = times.iter().map(|time| (time * 1e6) as u64).collect();
            nanoseconds.sort_unstable();
            percentile(&nanoseconds, share) as f64 / 1e6
        };
        OverheadMeasurement {
            who,
            what,
            round,
            start_p50_ms: share(&self.start_ms, 0.5),
            start_p99_ms: share(&self.start_ms, 0.99),
            end_p50_ms: share(&self.end_ms, 0.5),
            end_p99_ms: share(&self.end_ms, 0.99),
            per_s: self.per_s,
        }
    }
}

/// A cluster and the runs to submit to it.
struct OverheadSetup {
    who: &'static str,
    servers: RunCluster,
    runs: Vec<(&'static str, CreateRun)>,
}

pub(super) async fn measure(
    program: &Path,
    folder: &Path,
    python: Option<&Python>,
    options: &Runs,
) -> anyhow::Result<Vec<OverheadMeasurement>> {
    let slide = folder.join("tiny.svs");
    synthetic::write(&slide, &TINY, &mut |_| {}).context("cannot generate a small slide")?;
    let has_sandbox = has_sandbox();
    let mut setups = Vec::new();
    for (who, coordinators) in [(ONE, 1), (THREE, 3)] {
        let size = RunClusterSize { coordinators, nodes: NODES, slots: SLOTS };
        let servers = RunCluster::start(program, &folder.join(format!("of-{coordinators}")), size).await?;
        let input = servers.put(&slide, NODES as u32).await?;
        // Too small to split.
        let unsplit = |pipeline: &str| CreateRun { parts: Some(1), ..CreateRun::of(pipeline, vec![input.clone()]) };
        let mut runs = vec![(TISSUE, unsplit(TISSUE))];
        if has_sandbox {
            runs.push((PROGRAM, unsplit(&servers.install("empty", &EMPTY).await?)));
        }
        // Warm up, so that each node has unpacked the package and probed its sandbox.
        for (_, request) in &runs {
            throughput(&servers, request, 4 * (NODES * SLOTS) as u32).await?;
        }
        setups.push(OverheadSetup { who, servers, runs });
    }
    let queue = python.filter(|_| is_installed("redis-server"));
    let mut measured = Vec::new();
    for round in 0..options.common.rounds {
        note(&format!("small runs, round {} of {}", round + 1, options.common.rounds));
        for OverheadSetup { who, servers, runs } in &setups {
            for (what, request) in runs {
                measured.push(times(servers, request, options.count).await?.measured(who, what, round));
            }
        }
        if let Some(python) = queue {
            let (count, slots) = (options.count.to_string(), (NODES * SLOTS).to_string());
            let mut arguments: Vec<&OsStr> = vec![count.as_ref(), slots.as_ref(), slide.as_ref()];
            if has_sandbox {
                arguments.extend(EMPTY.map(OsStr::new));
            }
            let results: BTreeMap<String, Times> = python.run(Script::TaskQueue, &arguments).await?;
            for what in [TISSUE, PROGRAM] {
                measured.extend(results.get(what).map(|times| times.measured(CELERY, what, round)));
            }
        }
    }
    Ok(measured)
}

fn is_installed(program: &str) -> bool {
    let is_installed = std::process::Command::new(program).arg("--version").output().is_ok();
    if !is_installed {
        note(&format!("{program} not found, skipping Celery (apt-get install {program})"));
    }
    is_installed
}

/// Submits `count` runs sequentially, then `count` at once.
async fn times(servers: &RunCluster, request: &CreateRun, count: u32) -> anyhow::Result<Times> {
    let mut times = Times::default();
    for _ in 0..count {
        let submitted = now_ms()?;
        let run = servers.cluster.create_run(request).await?;
        let run = servers.wait_until_done(&run.id).await?;
        times.start_ms.push(started_ms(&run)? - submitted);
        times.end_ms.push(ended_ms(&run)? - submitted);
    }
    times.per_s = throughput(servers, request, count).await?;
    Ok(times)
}

/// Submits `count` runs at once and returns the runs completed per second.
async fn throughput(servers: &RunCluster, request: &CreateRun, count: u32) -> anyhow::Result<f64> {
    let submitted = now_ms()?;
    let submissions = stream::iter(0..count).map(|_| servers.cluster.create_run(request));
    let runs: Vec<Run> = submissions.buffer_unordered(CONCURRENCY).try_collect().await?;
    let mut last = submitted;
    for run in &runs {
        last = f64::max(last, ended_ms(&servers.wait_until_done(&run.id).await?)?);
    }
    ensure!(last > submitted, "the runs ended before they were submitted: the clock was set back");
    Ok(f64::from(count) * 1e3 / (last - submitted))
}

/// Start time as printed by the program, or else the time of assignment to a node.
fn started_ms(run: &Run) -> anyhow::Result<f64> {
    match run.logs.stdout.trim().parse::<f64>() {
        Ok(nanoseconds) => Ok(nanoseconds / 1e6),
        Err(_) => Ok(run.started_at.context("a run has not started")?.as_millis() as f64),
    }
}

fn ended_ms(run: &Run) -> anyhow::Result<f64> {
    Ok(run.ended_at.context("a run has not ended")?.as_millis() as f64)
}

fn now_ms() -> anyhow::Result<f64> {
    Ok(SystemTime::now().duration_since(UNIX_EPOCH)?.as_secs_f64() * 1e3)
}

pub(super) fn show(all: &[OverheadMeasurement]) -> anyhow::Result<()> {
    if all.is_empty() {
        return Ok(());
    }
    let of = |what: &'static str, who: &'static str, figure: fn(&OverheadMeasurement) -> f64| {
        all.iter().filter(move |one| one.what == what && one.who == who).map(figure)
    };
    report::line(&format!(
        "\nTrivial runs on {NODES} nodes with {SLOTS} slots each: milliseconds since submission for sequential runs, \
         and runs per second when all are submitted at once. 'tissue' starts when it is assigned to a node; the \
         program reports its own start. Median (min–max) of the rounds.\n"
    ))?;
    let (mut rows, mut ratios) = (Vec::new(), Vec::new());
    for what in [TISSUE, PROGRAM] {
        for who in [ONE, THREE, CELERY].into_iter().filter(|&who| of(what, who, |one| one.per_s).next().is_some()) {
            rows.push(vec![
                format!("{what}, {who}"),
                over_rounds(of(what, who, |one| one.start_p50_ms), 0),
                over_rounds(of(what, who, |one| one.start_p99_ms), 0),
                over_rounds(of(what, who, |one| one.end_p50_ms), 0),
                over_rounds(of(what, who, |one| one.end_p99_ms), 0),
                over_rounds(of(what, who, |one| one.per_s), 1),
            ]);
        }
        for (one, other) in RATIOS {
            let ratio = |figure| ratio(of(what, one, figure), of(what, other, figure));
            if of(what, one, |one| one.per_s).zip(of(what, other, |one| one.per_s)).count() > 0 {
                ratios.push(vec![
                    format!("{what}, {one} : {other}"),
                    ratio(|one| one.start_p50_ms),
                    ratio(|one| one.end_p50_ms),
                    ratio(|one| one.per_s),
                ]);
            }
        }
    }
    report::table(&["what, who", "start p50 ms", "start p99 ms", "end p50 ms", "end p99 ms", "runs/s"], rows)?;
    report::line("")?;
    report::table(&["in the same round", "start p50", "end p50", "runs/s"], ratios)
}
