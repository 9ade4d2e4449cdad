//! The `serving` command: image serving scenarios. Microtome and its peers get the same requests, in turn, in each round.
//!
//! - *Cold* never repeats a request within a scenario, so response caches do not help. The file is in the page cache.
//! - *Hot* repeats a small set of requests.
//! - *First* is the first pass over a reused list, in which the node verifies hashes and nginx opens its files.

mod output;
mod prepared_requests;
pub(crate) mod scenarios;
pub(crate) mod workload;

use std::fs::File;
use std::io;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use anyhow::bail;
use clap::Args;
use serde::Serialize;

use crate::CommonArgs;
use crate::load_generator::LoadStats;
use crate::local_cluster::stored_file;
use crate::process::Usage;
use crate::report::note;
use crate::servers::{ImageServer, MicrotomeServer, PeerArgs, ServerKind};
use crate::slides::{InputSlide, SlideKind, SlidePaths};
use prepared_requests::Load;
use scenarios::ServingScenario;
use workload::ImageWorkload;

/// Size of the hot set.
const HOT: usize = 64;
/// Time limit of the first pass.
const FIRST_MAX: Duration = Duration::from_secs(10);

#[derive(Debug, Args)]
pub(crate) struct ServingArgs {
    #[command(flatten)]
    files: SlidePaths,
    #[command(flatten)]
    peers: PeerArgs,
    /// Only scenarios whose names have one of these prefixes [default: all]
    #[arg(long, value_delimiter = ',', value_name = "NAME,…")]
    only: Vec<String>,
    /// Maximum number of distinct, randomly chosen requests per scenario
    #[arg(long, default_value_t = 200_000, value_name = "N", value_parser = clap::value_parser!(u32).range(200..=2_000_000))]
    addresses: u32,
    /// Maximum number of native tiles; each becomes a file for nginx
    #[arg(long, default_value_t = 40_000, value_name = "N", value_parser = clap::value_parser!(u32).range(200..=2_000_000))]
    native: u32,
    /// Numbers of connections to measure with
    #[arg(long, default_values_t = [1, 8, 32], value_delimiter = ',', value_name = "N,…",
          value_parser = clap::value_parser!(u16).range(1..=512))]
    connections: Vec<u16>,
    /// Duration of each measurement
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u64).range(1..=600))]
    seconds: u64,
    #[command(flatten)]
    common: CommonArgs,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
enum CacheMode {
    First,
    Cold,
    Hot,
}

#[derive(Clone, Debug, Serialize)]
struct Measurement {
    server: String,
    mode: CacheMode,
    connections: u16,
    round: u32,
    requests: u64,
    requests_per_s: f64,
    cpu_s_per_1000: f64,
    p50_ms: f64,
    p99_ms: f64,
    answer_bytes_mean: f64,
    resident_mb: f64,
}

impl Measurement {
    fn new(server: &dyn ImageServer, at: (CacheMode, u16, u32), stats: LoadStats, before: Usage, after: Usage) -> Self {
        let (mode, connections, round) = at;
        let requests = stats.requests.max(1) as f64;
        Measurement {
            server: server.name().to_owned(),
            mode,
            connections,
            round,
            requests: stats.requests,
            requests_per_s: stats.requests as f64 / stats.seconds,
            cpu_s_per_1000: (after.cpu_s - before.cpu_s) / requests * 1000.0,
            p50_ms: stats.p50_ms,
            p99_ms: stats.p99_ms,
            answer_bytes_mean: stats.bytes as f64 / requests,
            resident_mb: after.resident_bytes as f64 / 1e6,
        }
    }
}

#[derive(Debug, Serialize)]
struct ServingResult {
    name: String,
    title: String,
    slide: String,
    /// Server names, Microtome first.
    servers: Vec<String>,
    measurements: Vec<Measurement>,
}

pub(crate) async fn run(options: &ServingArgs) -> anyhow::Result<()> {
    let program = options.common.program()?;
    let temporary = options.common.temporary()?;
    let folder = temporary.path();
    let slides = options.files.all(folder)?;
    let scenarios = options.chosen(&slides)?;
    let kinds: Vec<ServerKind> = scenarios.iter().flat_map(|scenario| scenario.servers).copied().collect();
    let ours = MicrotomeServer::start(&program, folder, &slides).await?;
    // Large uploads bypass the page cache, and the peers' files are in it.
    for material in slides.iter().filter_map(|slide| ours.material(slide.kind)) {
        io::copy(&mut File::open(stored_file(folder, material)?)?, &mut io::sink())?;
    }
    let native = match slides.first() {
        Some(slide) if kinds.contains(&ServerKind::CutFiles) => {
            ImageWorkload::Native.list(slide, options.native as usize)
        }
        _ => Vec::new(),
    };
    let mut servers: Vec<Arc<dyn ImageServer>> = vec![Arc::new(ours)];
    let peers = options.peers.start(&kinds, &slides, &native, folder).await?;
    servers.extend(peers.into_iter().map(Arc::from));
    let mut measured = Vec::new();
    for scenario in &scenarios {
        let Some(slide) = slides.iter().find(|slide| slide.kind == scenario.slide) else { continue };
        match measure(options, scenario, slide, &servers).await {
            Ok(one) => measured.push(one),
            // The others can still be measured.
            Err(error) => note(&format!("skipping {}: {error:#}", scenario.name)),
        }
    }
    if measured.is_empty() {
        bail!("nothing could be measured");
    }
    output::show(&measured, options.common.json)
}

impl ServingArgs {
    fn chosen(&self, slides: &[InputSlide]) -> anyhow::Result<Vec<ServingScenario>> {
        let aperio = slides.iter().find(|slide| slide.kind == SlideKind::Aperio);
        let mut scenarios = scenarios::scenarios(aperio.map_or(0, |slide| slide.slide.levels().len()));
        let names: Vec<_> = scenarios.iter().map(|scenario| scenario.name.clone()).collect();
        scenarios
            .retain(|scenario| self.only.is_empty() || self.only.iter().any(|only| scenario.name.starts_with(only)));
        scenarios.retain(|scenario| slides.iter().any(|slide| slide.kind == scenario.slide));
        if scenarios.is_empty() {
            bail!("no such scenario; available: {}", names.join(", "));
        }
        Ok(scenarios)
    }
}

async fn measure(
    options: &ServingArgs,
    scenario: &ServingScenario,
    slide: &InputSlide,
    servers: &[Arc<dyn ImageServer>],
) -> anyhow::Result<ServingResult> {
    // Each of these tiles is also written as a file.
    let limit = if scenario.servers.contains(&ServerKind::CutFiles) { options.native } else { options.addresses };
    let images = scenario.workload.list(slide, limit as usize);
    if images.len() < 2 * HOT {
        bail!("the slide yields only {} distinct requests", images.len());
    }
    let targets = prepared_requests::targets(scenario, &images, servers).await?;
    let modes: &[CacheMode] = if scenario.hot { &[CacheMode::Cold, CacheMode::Hot] } else { &[CacheMode::Cold] };
    let (rounds, counts) = (options.common.rounds as usize, &options.connections);
    let duration = Duration::from_secs(options.seconds);
    note(&format!(
        "{}: at most {} s",
        scenario.name,
        rounds * counts.len() * modes.len() * targets.len() * options.seconds as usize
    ));
    let mut measurements = Vec::new();
    if scenario.wraps {
        let connections = counts[counts.len() / 2];
        for target in &targets {
            let load = Load { requests: &target.cold, numbers: 0..target.cold.len(), duration: FIRST_MAX };
            measurements.push(target.measure((CacheMode::First, connections, 0), load).await?);
        }
    }
    for round in 0..rounds {
        for (index, &connections) in counts.iter().enumerate() {
            for &mode in modes {
                // Rotate the order between rounds.
                for turn in 0..targets.len() {
                    let target = &targets[(turn + round) % targets.len()];
                    let part = ListSlice { number: round * counts.len() + index, of: rounds * counts.len() };
                    let (requests, numbers) = match mode {
                        CacheMode::Hot => (&target.hot, 0..usize::MAX),
                        CacheMode::First | CacheMode::Cold => {
                            (&target.cold, part.of(target.cold.len(), scenario.wraps))
                        }
                    };
                    let load = Load { requests, numbers, duration };
                    measurements.push(target.measure((mode, connections, round as u32), load).await?);
                }
            }
        }
    }
    Ok(ServingResult {
        name: scenario.name.clone(),
        title: scenario.title.clone(),
        slide: slide.describe(),
        servers: targets.iter().map(|target| target.server.name().to_owned()).collect(),
        measurements,
    })
}

/// One of several equal slices of a list.
#[derive(Clone, Copy)]
struct ListSlice {
    number: usize,
    of: usize,
}

impl ListSlice {
    /// Returns the slice's indexes, which are the same for all servers. With `wraps` they cover the whole list once.
    fn of(self, len: usize, wraps: bool) -> Range<usize> {
        let budget = len / self.of;
        let from = self.number * budget;
        if wraps { from..from + len } else { from..from + budget }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn slices_are_disjoint() {
        let parts: Vec<_> = (0..3).map(|number| ListSlice { number, of: 3 }.of(10, false)).collect();
        assert_eq!(parts, [0..3, 3..6, 6..9]);
        assert_eq!(ListSlice { number: 1, of: 3 }.of(10, true), 3..13);
    }
}
