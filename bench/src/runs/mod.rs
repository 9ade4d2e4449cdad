//! Run benchmarks: overhead, analysis speed, the gain from splitting, and the cost of a long queue. The baselines are a
//! task queue and typical analysis scripts in Python.

mod analyses;
mod cluster_setup;
mod overhead;
mod python_baselines;
mod queue;
mod split;

use std::path::{Path, PathBuf};

use anyhow::{Context as _, ensure};
use clap::{Args, ValueEnum};
use microtome_slide::synthetic;
use serde::Serialize;

use crate::CommonArgs;
use crate::report::{self, note};
use crate::slides::{InputSlide, SlideKind};
use crate::stats::Spread;
use python_baselines::Python;

/// Sample slide used to estimate bytes per pixel.
const SAMPLE: synthetic::Options = synthetic::Options { width: 8_000, height: 6_000, seed: 1 };

#[derive(Debug, Args)]
pub(crate) struct Runs {
    /// Benchmarks to run [default: all]
    #[arg(long, value_delimiter = ',', value_name = "NAME,…")]
    only: Vec<RunBenchmark>,
    /// A slide to analyse, as large as possible [default: a generated one]
    #[arg(long, value_name = "FILE")]
    slide: Option<PathBuf>,
    /// Size of the generated slide in MB
    #[arg(long, default_value_t = 200, conflicts_with = "slide", value_parser = clap::value_parser!(u32).range(10..=100_000))]
    size_mb: u32,
    /// A Python with the peers' dependencies [default: a new virtual environment, from PyPI]
    #[arg(long, value_name = "FILE")]
    python: Option<PathBuf>,
    /// In Python, count nuclei in every Nth tile and extrapolate; 20 GB otherwise take most of an hour
    #[arg(long, default_value_t = 1, value_name = "N", value_parser = clap::value_parser!(u32).range(1..=1_000))]
    sample: u32,
    /// Number of trivial runs, submitted first sequentially, then all at once
    #[arg(long, default_value_t = 100, value_name = "N", value_parser = clap::value_parser!(u32).range(1..=5_000))]
    count: u32,
    /// Number of queued runs, in thousands
    #[arg(long, default_value_t = 10, value_name = "N", value_parser = clap::value_parser!(u32).range(1..=10))]
    thousands: u32,
    #[command(flatten)]
    common: CommonArgs,
}

/// The parts of this benchmark.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum RunBenchmark {
    /// Trivial runs
    Overhead,
    /// Analyses of a slide
    Analyses,
    /// The same analysis, split across nodes
    Parts,
    /// Queued runs
    Queue,
}

#[derive(Debug, Default, Serialize)]
struct Report {
    overhead: Vec<overhead::OverheadMeasurement>,
    analyses: Option<analyses::AnalysisReport>,
    parts: Option<split::SplitReport>,
    queue: Vec<queue::QueueMeasurement>,
}

pub(crate) async fn run(options: &Runs) -> anyhow::Result<()> {
    let program = options.common.program()?;
    let temporary = options.common.temporary()?;
    let is_selected = |benchmark| options.only.is_empty() || options.only.contains(&benchmark);
    let python = if is_selected(RunBenchmark::Overhead) || is_selected(RunBenchmark::Analyses) {
        Python::find(options.python.as_deref(), temporary.path()).await?
    } else {
        None
    };
    let mut report = Report::default();
    // Each benchmark's folder is deleted before the next one needs the disk space.
    if is_selected(RunBenchmark::Overhead) {
        let folder = options.common.temporary()?;
        report.overhead = overhead::measure(&program, folder.path(), python.as_ref(), options).await?;
    }
    if is_selected(RunBenchmark::Analyses) || is_selected(RunBenchmark::Parts) {
        let slide = slide(options, temporary.path())?;
        if is_selected(RunBenchmark::Analyses) {
            let folder = options.common.temporary()?;
            report.analyses = Some(analyses::measure(&program, folder.path(), python.as_ref(), &slide, options).await?);
        }
        if is_selected(RunBenchmark::Parts) {
            let folder = options.common.temporary()?;
            report.parts = Some(split::measure(&program, folder.path(), &slide, options.common.rounds).await?);
        }
    }
    if is_selected(RunBenchmark::Queue) {
        let folder = options.common.temporary()?;
        report.queue = queue::measure(&program, folder.path(), options).await?;
    }
    if options.common.json {
        return report::json(&report);
    }
    overhead::show(&report.overhead)?;
    report.analyses.iter().try_for_each(analyses::AnalysisReport::show)?;
    report.parts.iter().try_for_each(split::SplitReport::show)?;
    queue::show(&report.queue)
}

/// Opens the given slide, or generates one of about the requested size.
fn slide(options: &Runs, folder: &Path) -> anyhow::Result<InputSlide> {
    if let Some(path) = &options.slide {
        return InputSlide::open(SlideKind::Aperio, path);
    }
    note(&format!("generating a slide of {} MB", options.size_mb));
    let path = folder.join("synthetic.svs");
    let generate = |options| synthetic::write(&path, &options, &mut |_| {}).context("cannot generate a slide");
    let times = f64::from(options.size_mb) * 1e6 / generate(SAMPLE)?.bytes as f64;
    let side = |pixels: u32| (f64::from(pixels) * times.sqrt()) as u32;
    generate(synthetic::Options { width: side(SAMPLE.width), height: side(SAMPLE.height), ..SAMPLE })?;
    InputSlide::open(SlideKind::Aperio, &path)
}

/// Fails if the replicas would not fit on the disk.
fn check_free_space(folder: &Path, replicas: u64, size: u64) -> anyhow::Result<()> {
    let disk = rustix::fs::statvfs(folder)?;
    // Nodes keep part of the disk in reserve.
    let (free, needed) = (disk.f_bavail * disk.f_frsize, replicas * size + disk.f_blocks * disk.f_frsize / 40);
    let gigabytes = |bytes: u64| bytes as f64 / 1e9;
    ensure!(
        free >= needed,
        "{} has {:.0} GB free, but {replicas} replicas of the slide need {:.0}: choose another disk with --folder",
        folder.display(),
        gigabytes(free),
        gigabytes(needed)
    );
    Ok(())
}

/// Formats "median (min–max)" over the rounds. Empty without measurements.
fn over_rounds(figures: impl IntoIterator<Item = f64>, digits: usize) -> String {
    Spread::of(figures).map_or_else(String::new, |spread| spread.show(digits))
}

/// Formats the spread of the per-round ratios.
fn ratio(of: impl IntoIterator<Item = f64>, to: impl IntoIterator<Item = f64>) -> String {
    Spread::of_ratios(of.into_iter().zip(to)).map_or_else(String::new, |spread| spread.show(2))
}
