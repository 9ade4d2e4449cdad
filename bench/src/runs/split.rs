//! One run, unsplit and split across nodes that all hold the slide. The nodes share this machine, so wall time says
//! little. The CPU time of the slowest shard predicts the time on separate machines.

use std::path::Path;
use std::time::Instant;

use anyhow::ensure;
use microtome_proto::run::CreateRun;
use serde::Serialize;

use super::cluster_setup::{RunCluster, RunClusterSize, evict};
use super::{check_free_space, over_rounds, ratio};
use crate::report::{self, note};
use crate::slides::InputSlide;

const NODES: u32 = 3;
const ANALYSIS: &str = "nuclei";

#[derive(Debug, Serialize)]
pub(super) struct SplitReport {
    slide: String,
    rounds: Vec<SplitMeasurement>,
}

#[derive(Debug, Serialize)]
struct SplitMeasurement {
    parts: u32,
    round: u32,
    /// From submission to the end of the run.
    seconds: f64,
    /// Total for all nodes.
    cpu_s: f64,
    /// CPU time of the node with the slowest shard.
    largest_cpu_s: f64,
}

pub(super) async fn measure(
    program: &Path,
    folder: &Path,
    slide: &InputSlide,
    rounds: u32,
) -> anyhow::Result<SplitReport> {
    check_free_space(folder, NODES.into(), slide.bytes)?;
    let servers =
        RunCluster::start(program, folder, RunClusterSize { coordinators: 1, nodes: NODES as usize, slots: 1 }).await?;
    note(&format!("uploading the slide to {NODES} nodes"));
    let input = servers.put(&slide.path, NODES).await?;
    let usage = || servers.nodes.iter().map(|node| Ok(node.process.usage()?.cpu_s)).collect::<anyhow::Result<Vec<_>>>();
    let (mut measured, mut found) = (Vec::new(), None);
    for round in 0..rounds {
        for parts in 1..=NODES {
            note(&format!("{ANALYSIS} in {parts} shards, round {} of {rounds}", round + 1));
            (0..servers.nodes.len()).try_for_each(|node| evict(&servers.stored(node, &input)))?;
            let (before, started) = (usage()?, Instant::now());
            let request = CreateRun { parts: Some(parts), ..CreateRun::of(ANALYSIS, vec![input.clone()]) };
            let run = servers.cluster.create_run(&request).await?;
            let run = servers.wait_until_done(&run.id).await?;
            let seconds = started.elapsed().as_secs_f64();
            let used: Vec<f64> = usage()?.iter().zip(&before).map(|(after, before)| after - before).collect();
            let shards = run.parts.len().max(1);
            ensure!(shards == parts as usize, "expected {parts} shards, got {shards}");
            ensure!(
                *found.get_or_insert_with(|| run.result.clone()) == run.result,
                "the result differs with {parts} shards"
            );
            let largest_cpu_s = used.iter().copied().fold(0.0, f64::max);
            measured.push(SplitMeasurement { parts, round, seconds, cpu_s: used.iter().sum(), largest_cpu_s });
        }
    }
    Ok(SplitReport { slide: slide.describe(), rounds: measured })
}

impl SplitReport {
    pub(super) fn show(&self) -> anyhow::Result<()> {
        let of = |parts, figure: fn(&SplitMeasurement) -> f64| {
            self.rounds.iter().filter(move |one| one.parts == parts).map(figure)
        };
        report::line(&format!(
            "\nOne run of '{ANALYSIS}' split across {NODES} nodes on this machine: {}. Median (min–max) of the \
             rounds; the last column is the expected speedup on separate machines.\n",
            self.slide
        ))?;
        let rows = (1..=NODES).map(|parts| {
            vec![
                parts.to_string(),
                over_rounds(of(parts, |one| one.seconds), 1),
                over_rounds(of(parts, |one| one.cpu_s), 1),
                over_rounds(of(parts, |one| one.largest_cpu_s), 1),
                ratio(of(1, |one| one.largest_cpu_s), of(parts, |one| one.largest_cpu_s)),
            ]
        });
        let header = ["parts", "s", "CPU s of all nodes", "CPU s of the dearest part", "one piece : dearest part"];
        report::table(&header, rows.collect())
    }
}
