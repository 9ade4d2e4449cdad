//! Cost of opening a slide: time to first tile, bytes read, and memory per open slide. Compares the bare reader, a
//! freshly started node and openslide-python on the same file with a warm page cache.

mod many_slides;

use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Instant;
use std::{fs, io};

use anyhow::{Context as _, ensure};
use clap::Args;
use microtome_slide::{FileSource, ReadAt, Slide};
use serde::{Deserialize, Serialize};

use crate::CommonArgs;
use crate::load_generator::{self, GetRequest};
use crate::process::Usage;
use crate::report::{self, note};
use crate::servers::{ImageServer as _, MicrotomeServer, python};
use crate::slides::{InputSlide, SlideKind, SlidePaths};
use crate::stats::Spread;

const PEER: &str = include_str!("../../peers/openslide_open.py");

#[derive(Debug, Args)]
pub(crate) struct Opening {
    /// An Aperio slide, as large as possible [default: a generated one]
    #[arg(long, value_name = "FILE")]
    slide: Option<PathBuf>,
    /// A Python with openslide-python and openslide-bin
    #[arg(long, value_name = "FILE", default_value = "python3")]
    python: PathBuf,
    /// Number of slides kept open in the reader and in one node (small slides are uploaded for this)
    #[arg(long, default_value_t = 10_000, value_name = "N", value_parser = clap::value_parser!(u32).range(1..=1_000_000))]
    open: u32,
    /// Number of slides kept open in openslide-python
    #[arg(long, default_value_t = 100, value_name = "N", value_parser = clap::value_parser!(u32).range(1..=10_000))]
    peer_open: u32,
    #[command(flatten)]
    common: CommonArgs,
}

#[derive(Debug, Serialize, Deserialize)]
struct OpenMeasurement {
    #[serde(default)]
    who: String,
    /// Time to open the slide. Empty if it cannot be observed.
    open_ms: Vec<f64>,
    /// Time to first tile.
    tile_ms: Vec<f64>,
    /// Bytes read from the file until then.
    read_bytes: Vec<f64>,
    /// Memory per open slide.
    #[serde(default)]
    bytes_per_slide: Option<f64>,
    #[serde(default)]
    held_open: u32,
}

pub(crate) async fn run(options: &Opening) -> anyhow::Result<()> {
    let program = options.common.program()?;
    let temporary = options.common.temporary()?;
    let folder = temporary.path();
    let input = SlidePaths::only(options.slide.clone()).aperio(folder)?;
    let mut all = vec![measure_reader(options, &input).await?];
    all.push(measure_node(options, &program, folder, &input).await?);
    if python(&options.python, "openslide") {
        all.push(measure_peer(options, folder, &input)?);
    }
    if options.common.json {
        return report::json(&all);
    }
    report::line(&format!("Slide: {}, warm page cache. Median (min–max).\n", input.describe()))?;
    let rows = all.iter().map(|one| {
        let spread = |values: &[f64], digits| {
            Spread::of(values.iter().copied()).map_or_else(String::new, |spread| spread.show(digits))
        };
        let kilobytes: Vec<_> = one.read_bytes.iter().map(|bytes| bytes / 1e3).collect();
        vec![
            one.who.clone(),
            spread(&one.open_ms, 3),
            spread(&one.tile_ms, 3),
            spread(&kilobytes, 1),
            one.bytes_per_slide.map_or_else(String::new, |bytes| format!("{:.1}", bytes / 1e3)),
            if one.held_open == 0 { String::new() } else { one.held_open.to_string() },
        ]
    });
    let header = ["who", "open ms", "first tile ms", "KB read", "KB of memory per open slide", "held open"];
    report::table(&header, rows.collect())
}

/// A file that counts the bytes read.
struct CountingFile {
    file: FileSource,
    bytes: AtomicU64,
}

impl ReadAt for CountingFile {
    fn len(&self) -> u64 {
        self.file.len()
    }

    fn read_exact_at(&self, buf: &mut [u8], offset: u64) -> io::Result<()> {
        self.bytes.fetch_add(buf.len() as u64, Ordering::Relaxed);
        self.file.read_exact_at(buf, offset)
    }
}

/// Measures the bare reader. All slides share one file descriptor: only memory is measured here, and limiting
/// descriptors is the node's job.
async fn measure_reader(options: &Opening, input: &InputSlide) -> anyhow::Result<OpenMeasurement> {
    note("opening with the slide reader");
    let mut opened = OpenMeasurement {
        who: "reader".into(),
        open_ms: vec![],
        tile_ms: vec![],
        read_bytes: vec![],
        bytes_per_slide: None,
        held_open: options.open,
    };
    let (column, row) = middle(input)?;
    // Round 0 warms up the code and the file's tables.
    for round in 0..=options.common.rounds {
        let source = Arc::new(CountingFile { file: FileSource::open(&input.path)?, bytes: AtomicU64::new(0) });
        let (started, mut tile) = (Instant::now(), Vec::new());
        let slide = Slide::open(Arc::clone(&source) as Arc<dyn ReadAt>)?;
        let open_ms = started.elapsed().as_secs_f64() * 1e3;
        ensure!(slide.native_tile(source.as_ref(), 0, column, row, &mut tile)?, "the slide has no native tiles");
        if round > 0 {
            opened.open_ms.push(open_ms);
            opened.tile_ms.push(started.elapsed().as_secs_f64() * 1e3);
            opened.read_bytes.push(source.bytes.load(Ordering::Relaxed) as f64);
        }
    }
    let source: Arc<dyn ReadAt> = Arc::new(FileSource::open(&input.path)?);
    let mut held = Vec::with_capacity(options.open as usize);
    let before = Usage::own()?.resident_bytes;
    for _ in 0..options.open {
        held.push(Slide::open(Arc::clone(&source))?);
        // Allow signal handling.
        tokio::task::yield_now().await;
    }
    let after = Usage::own()?.resident_bytes;
    opened.bytes_per_slide = Some(after.saturating_sub(before) as f64 / held.len() as f64);
    Ok(opened)
}

/// Measures connecting, opening and fetching a tile after each restart of the node.
async fn measure_node(
    options: &Opening,
    program: &Path,
    folder: &Path,
    requested: &InputSlide,
) -> anyhow::Result<OpenMeasurement> {
    let mut ours = MicrotomeServer::start(program, folder, std::slice::from_ref(requested)).await?;
    let id = ours.material(SlideKind::Aperio).context("no material")?.clone();
    let (column, row) = middle(requested)?;
    let mut opened = OpenMeasurement {
        who: "node, HTTP".into(),
        open_ms: vec![],
        tile_ms: vec![],
        read_bytes: vec![],
        bytes_per_slide: None,
        held_open: 0,
    };
    for _ in 0..options.common.rounds {
        ours.restart()?;
        let address = ours.address();
        // A health check first keeps server startup out of the measurement.
        let health = GetRequest::from("/healthz".to_owned()).request(address);
        let tile = GetRequest::from(format!("/tiles/{id}/0/{column}_{row}.jpg")).request(address);
        let process = &ours.fleet.nodes[0].process;
        let requested = |request: Vec<u8>| tokio::task::spawn_blocking(move || load_generator::once(address, &request));
        requested(health).await??;
        let (before, started) = (process.read_bytes()?, Instant::now());
        let body = requested(tile).await??;
        opened.tile_ms.push(started.elapsed().as_secs_f64() * 1e3);
        // Includes the tile itself.
        opened.read_bytes.push(process.read_bytes()?.saturating_sub(before) as f64);
        ensure!(body.starts_with(b"\xff\xd8"), "the node's response is not a JPEG");
    }
    let many = many_slides::measure(&mut ours, folder, options.open).await?;
    opened.bytes_per_slide = Some(many.bytes_per_slide);
    opened.held_open = many.open;
    Ok(opened)
}

/// Runs the openslide-python script, which times itself.
fn measure_peer(options: &Opening, folder: &Path, input: &InputSlide) -> anyhow::Result<OpenMeasurement> {
    note("opening with openslide-python");
    let file = folder.join("openslide_open.py");
    fs::write(&file, PEER)?;
    let output = Command::new(&options.python)
        .arg(&file)
        .arg(&input.path)
        .args([options.common.rounds.to_string(), options.peer_open.to_string()])
        .stderr(Stdio::inherit())
        .output()?;
    ensure!(output.status.success(), "openslide-python cannot open the slide");
    let opened: OpenMeasurement =
        serde_json::from_slice(&output.stdout).context("invalid output from openslide_open.py")?;
    Ok(OpenMeasurement { who: "openslide-python".into(), held_open: options.peer_open, ..opened })
}

/// A tile in the middle of level 0.
fn middle(input: &InputSlide) -> anyhow::Result<(u32, u32)> {
    let top = input.slide.levels().first().context("the slide has no level")?;
    Ok((top.columns / 2, top.rows / 2))
}
