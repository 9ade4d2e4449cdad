//! Analyses of a large slide, compared with Python. Both read the node's file from disk.

use std::path::Path;
use std::time::Instant;

use anyhow::Context as _;
use microtome_proto::MaterialId;
use microtome_proto::run::CreateRun;
use serde::{Deserialize, Serialize};

use super::cluster_setup::{RunCluster, RunClusterSize, evict};
use super::python_baselines::{Python, Script};
use super::{Runs, check_free_space, over_rounds, ratio};
use crate::report::{self, note};
use crate::slides::InputSlide;

const OURS: &str = "microtome";
const PEER: &str = "Python";
/// Each analysis and the result key that is compared.
const ANALYSES: [(&str, &str); 2] = [("tissue", "fraction"), ("nuclei", "nuclei")];

#[derive(Debug, Serialize)]
pub(super) struct AnalysisReport {
    slide: String,
    bytes: u64,
    pixels: u64,
    /// Python counted nuclei in one of every `sample` tiles.
    sample: u32,
    rounds: Vec<AnalysisMeasurement>,
}

#[derive(Debug, Serialize)]
struct AnalysisMeasurement {
    who: &'static str,
    analysis: &'static str,
    round: u32,
    #[serde(flatten)]
    cost: Cost,
}

#[derive(Debug, Serialize, Deserialize)]
struct Cost {
    /// Tissue fraction or number of nuclei.
    found: f64,
    /// For Microtome: from submission to the end of the run.
    seconds: f64,
    cpu_s: f64,
    peak_bytes: u64,
}

pub(super) async fn measure(
    program: &Path,
    folder: &Path,
    python: Option<&Python>,
    slide: &InputSlide,
    options: &Runs,
) -> anyhow::Result<AnalysisReport> {
    let (rounds, sample) = (options.common.rounds, options.sample.to_string());
    check_free_space(folder, 1, slide.bytes)?;
    let servers = RunCluster::start(program, folder, RunClusterSize { coordinators: 1, nodes: 1, slots: 1 }).await?;
    note("uploading the slide");
    let input = servers.put(&slide.path, 1).await?;
    let file = servers.stored(0, &input);
    let mut measured = Vec::new();
    for round in 0..rounds {
        for (analysis, key) in ANALYSES {
            note(&format!("{analysis}, round {} of {rounds}", round + 1));
            evict(&file)?;
            let cost = measure_microtome(&servers, &input, analysis, key).await?;
            measured.push(AnalysisMeasurement { who: OURS, analysis, round, cost });
            if let Some(python) = python {
                evict(&file)?;
                let cost =
                    python.run(Script::SlideAnalyses, &[analysis.as_ref(), file.as_ref(), sample.as_ref()]).await?;
                measured.push(AnalysisMeasurement { who: PEER, analysis, round, cost });
            }
        }
    }
    let pixels = slide.slide.levels().first().map_or(0, |level| level.width * level.height);
    Ok(AnalysisReport { slide: slide.describe(), bytes: slide.bytes, pixels, sample: options.sample, rounds: measured })
}

async fn measure_microtome(
    servers: &RunCluster,
    input: &MaterialId,
    analysis: &str,
    key: &str,
) -> anyhow::Result<Cost> {
    let node = &servers.nodes[0].process;
    node.reset_peak()?;
    let (before, started) = (node.usage()?, Instant::now());
    let run = servers.cluster.create_run(&CreateRun::of(analysis, vec![input.clone()])).await?;
    let run = servers.wait_until_done(&run.id).await?;
    let (seconds, after) = (started.elapsed().as_secs_f64(), node.usage()?);
    let found = run.result.as_ref().and_then(|result| result[key].as_f64());
    let found = found.with_context(|| format!("the result of '{analysis}' has no '{key}'"))?;
    Ok(Cost { found, seconds, cpu_s: after.cpu_s - before.cpu_s, peak_bytes: node.peak_bytes()? })
}

impl AnalysisReport {
    pub(super) fn show(&self) -> anyhow::Result<()> {
        let of = |analysis: &'static str, who: &'static str, figure: fn(&Cost) -> f64| {
            let all = self.rounds.iter().filter(move |one| one.analysis == analysis && one.who == who);
            all.map(move |one| figure(&one.cost))
        };
        let sampled = match self.sample {
            1 => String::new(),
            sample => format!(" Python counted nuclei in one tile of {sample}; its figures are extrapolated."),
        };
        report::line(&format!(
            "\nAnalyses of a slide, read from the disk: {}. Median (min–max) of the rounds.{sampled}\n",
            self.slide
        ))?;
        let (mut rows, mut ratios) = (Vec::new(), Vec::new());
        for (analysis, _) in ANALYSES {
            for who in [OURS, PEER].into_iter().filter(|&who| of(analysis, who, |cost| cost.found).next().is_some()) {
                let rate = |amount: f64| over_rounds(of(analysis, who, |cost| cost.seconds).map(|s| amount / s), 0);
                rows.push(vec![
                    format!("{analysis}, {who}"),
                    over_rounds(of(analysis, who, |cost| cost.seconds), 1),
                    rate(self.bytes as f64 / 1e6),
                    rate(self.pixels as f64 / 1e6),
                    over_rounds(of(analysis, who, |cost| cost.cpu_s), 1),
                    over_rounds(of(analysis, who, |cost| cost.peak_bytes as f64 / 1e6), 0),
                    of(analysis, who, |cost| cost.found).next().map_or_else(String::new, |found| match found {
                        0.0..=1.0 => format!("{found:.4}"),
                        _ => format!("{found:.0}"),
                    }),
                ]);
            }
            let ratio = |figure| ratio(of(analysis, PEER, figure), of(analysis, OURS, figure));
            if of(analysis, PEER, |cost| cost.found).next().is_some() {
                ratios.push(vec![
                    format!("{analysis}, {PEER} : {OURS}"),
                    ratio(|cost| cost.seconds),
                    ratio(|cost| cost.cpu_s),
                    ratio(|cost| cost.peak_bytes as f64),
                    ratio(|cost| cost.found),
                ]);
            }
        }
        let header = ["what, who", "s", "MB/s", "million pixels/s", "CPU s", "peak memory MB", "found"];
        report::table(&header, rows)?;
        report::line("")?;
        report::table(&["in the same round", "s", "CPU s", "peak memory", "found"], ratios)
    }
}
