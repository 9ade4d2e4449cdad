//! `demo`: starts a local cluster of real processes, uploads and analyses a slide, and prints the viewer URL.

mod failover_check;
mod ports;
mod sample_cases;
mod servers;

use super::{materials::replication_wait, runs, serve::UNOPTIMISED};
use crate::{
    progress::Progress,
    terminal::{OutputClosed, Terminal, note, size},
};
use anyhow::{Context as _, bail};
use clap::Args;
use microtome_client::{Client, FileSource, Source, fetch_all_pages};
use microtome_proto::{
    material::{CreateMaterial, Material, MaterialState},
    run::{CreateRun, Run},
    slide::SlideInfo,
};
use microtome_slide::synthetic;
use ports::Listeners;
use servers::DemoServers;
use std::{
    fs,
    path::{Path, PathBuf},
    sync::Arc,
    time::{Duration, Instant},
};
use tokio::signal::unix::{SignalKind, signal};

/// Size of the synthetic slide, in pixels.
const SYNTHETIC_SLIDE: synthetic::Options = synthetic::Options { width: 12_000, height: 9_000, seed: 1 };
const POPULATION: u32 = 2;
const NODES: u64 = 3;
/// Time limit for the cluster to form.
const START_TIMEOUT: Duration = Duration::from_secs(180);
/// Timeout of one status request, after which the demo checks for exited servers.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// Runs a local demo cluster.
#[derive(Debug, Args)]
pub(crate) struct DemoArgs {
    /// Slide to upload; by default a synthetic slide is generated
    #[arg(long, value_name = "FILE")]
    slide: Option<PathBuf>,
    /// Folder for data and logs; defaults to a temporary folder that is deleted on exit unless the demo fails
    #[arg(long, value_name = "FOLDER")]
    data: Option<PathBuf>,
    /// Port of the web page and the API; by default 7400, or a free one if that is taken
    #[arg(long, value_name = "PORT")]
    port: Option<u16>,
    /// Run a self-test and exit: kill the node that serves the tiles, then verify failover and repair
    #[arg(long)]
    check: bool,
}

/// The uploaded slide and its analysis.
pub(crate) struct DemoSlide {
    material: Material,
    slide: SlideInfo,
    run: Run,
    truth: Option<synthetic::Truth>,
}

/// Runs the demo until it is interrupted or, with `--check`, until the check is done.
pub(crate) async fn run(terminal: Terminal, options: DemoArgs) -> anyhow::Result<()> {
    let (mut terminate, mut interrupt) = (signal(SignalKind::terminate())?, signal(SignalKind::interrupt())?);
    // Sent when the terminal is closed.
    let mut hangup = signal(SignalKind::hangup())?;
    if let Some(missing) = microtome_web::MISSING_PAGE {
        if options.check {
            bail!("the check has failed: {missing}");
        }
        note(missing);
    }
    // A mistyped name must not wait for six servers.
    if let Some(slide) = &options.slide {
        FileSource::open(slide)?;
    }
    let mut temporary = match &options.data {
        Some(_) => None,
        None => Some(
            tempfile::Builder::new().prefix("microtome-demo-").tempdir().context("cannot create a temporary folder")?,
        ),
    };
    let folder = match (&options.data, &temporary) {
        (Some(folder), _) => folder.clone(),
        (None, Some(temporary)) => temporary.path().to_owned(),
        (None, None) => bail!("no folder for the data"),
    };
    fs::create_dir_all(&folder).with_context(|| format!("cannot create the folder {}", folder.display()))?;
    servers::ensure_not_foreign(&folder)?;
    let mut fleet = DemoServers::start(&folder, Listeners::bind(&folder, options.port)?)?;
    // The servers say so only in their log files.
    if cfg!(unoptimised) {
        note(UNOPTIMISED);
    }
    let outcome = tokio::select! {
        outcome = Box::pin(run_steps(terminal, &options, &folder, &mut fleet)) => {
            // Errors refer to log files, so keep them.
            if let (Err(error), Some(temporary)) = (&outcome, &mut temporary)
                && !error.is::<OutputClosed>()
            {
                temporary.disable_cleanup(true);
                note(&format!("the servers' logs and data are kept in {}", folder.display()));
            }
            outcome
        }
        _ = terminate.recv() => stopped(&options),
        _ = interrupt.recv() => stopped(&options),
        _ = hangup.recv() => stopped(&options),
    };
    fleet.stop().await;
    outcome
}

fn stopped(options: &DemoArgs) -> anyhow::Result<()> {
    if options.check {
        bail!("the check was interrupted");
    }
    note("stopping");
    Ok(())
}

async fn run_steps(
    terminal: Terminal,
    options: &DemoArgs,
    folder: &Path,
    fleet: &mut DemoServers,
) -> anyhow::Result<()> {
    let client = Client::new(fleet.coordinators().to_vec(), None);
    wait_for_servers(&client, fleet).await?;
    let (path, truth) = match &options.slide {
        Some(path) => (path.clone(), None),
        None => generate_slide(folder).await?,
    };
    let material = upload(&client, fleet, &path).await?;
    let slide = client.slide_info(&material.id).await.context("the slide cannot be shown")?;
    let run = analyse(&client, &material).await?;
    let demo = DemoSlide { material, slide, run, truth };
    if !options.check {
        if options.slide.is_none() {
            sample_cases::send(&client, folder).await?;
        }
        print(terminal, options, folder, fleet, &demo)?;
        return watch(fleet).await;
    }
    let report = failover_check::run(&client, fleet, &demo).await?;
    if terminal.json {
        return terminal.document(&serde_json::json!({ "passed": true, "seen": report, "run": demo.run }));
    }
    let mut pairs = report.pairs();
    pairs.push(("analysis", analysis(fleet, &demo)));
    terminal.pairs(&pairs)?;
    terminal.lines(["", "The check has passed."])
}

async fn wait_for_servers(cluster: &Client, fleet: &mut DemoServers) -> anyhow::Result<()> {
    let progress = Progress::of_fraction("starting");
    let start = Instant::now();
    loop {
        fleet.check()?;
        let up = match cluster.with_deadline(REQUEST_TIMEOUT).cluster().await {
            Ok(cluster) => cluster.nodes_up,
            Err(_) => 0,
        };
        if up >= NODES {
            return Ok(());
        }
        if start.elapsed() > START_TIMEOUT {
            bail!("only {up} of {NODES} nodes are up after {} seconds", START_TIMEOUT.as_secs());
        }
        progress.set_fraction(up as f64 / NODES as f64, &format!("{up} of {NODES} nodes"));
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

/// Generates the synthetic slide, unless an earlier run left it in the folder.
async fn generate_slide(folder: &Path) -> anyhow::Result<(PathBuf, Option<synthetic::Truth>)> {
    let path = folder.join("synthetic.svs");
    if path.exists() {
        return Ok((path, None));
    }
    let (partial, complete) = (folder.join("synthetic.svs.part"), path.clone());
    let truth = tokio::task::spawn_blocking(move || -> std::io::Result<synthetic::Truth> {
        let progress = Progress::of_fraction("generating a slide");
        let truth = synthetic::write(&partial, &SYNTHETIC_SLIDE, &mut |done| progress.set_fraction(done, ""))?;
        fs::rename(&partial, &complete)?;
        Ok(truth)
    });
    let truth = truth.await?.context("cannot generate a slide")?;
    Ok((path, Some(truth)))
}

/// Uploads the slide, unless an earlier run did, and waits for its replicas.
async fn upload(client: &Client, fleet: &mut DemoServers, path: &Path) -> anyhow::Result<Material> {
    let source = Arc::new(FileSource::open(path)?);
    let name = path.file_name().unwrap_or_default().to_string_lossy().into_owned();
    let existing = fetch_all_pages(async |query| client.materials(&query).await).await?.into_iter().find(|material| {
        let complete = matches!(material.state, MaterialState::Ready | MaterialState::Degraded);
        complete && material.name == name && material.size == source.size()
    });
    let material = match existing {
        Some(material) => material,
        None => {
            let request = CreateMaterial {
                name,
                size: source.size(),
                blake3: None,
                population: Some(POPULATION),
                ..CreateMaterial::default()
            };
            let material = client.create_material(&request).await?;
            let progress = Progress::of_bytes("uploading", source.size());
            client.upload(&material, source, &|now| progress.set(now.sent)).await?;
            material
        }
    };
    replication_wait::wait_for_replicas(client, &material, || fleet.check()).await
}

async fn analyse(client: &Client, material: &Material) -> anyhow::Result<Run> {
    let run = client.create_run(&CreateRun::of("tissue", vec![material.id.clone()])).await?;
    let run = runs::follow(client, &run.id, "finding the tissue").await?;
    runs::ensure_not_failed(&run)?;
    Ok(run)
}

/// Summarises the run: its result, its node and the bytes moved.
fn analysis(fleet: &DemoServers, demo: &DemoSlide) -> String {
    let run = &demo.run;
    let fraction = run.result.as_ref().and_then(|result| result.get("fraction")).and_then(serde_json::Value::as_f64);
    let found = fraction.map_or_else(String::new, |found| format!("{:.1} % of the slide is tissue", found * 100.0));
    let expected = demo.truth.as_ref();
    let expected =
        expected.map(|truth| format!(" (ground truth: {:.1} %)", truth.tissue_fraction * 100.0)).unwrap_or_default();
    let node = demo.material.replicas.iter().find(|replica| Some(&replica.node) == run.node.as_ref());
    let node = node.map(|node| format!(", computed on {}", fleet.name_of(&node.url))).unwrap_or_default();
    format!("{found}{expected}{node}, {} bytes moved", run.bytes_moved)
}

fn print(
    terminal: Terminal,
    options: &DemoArgs,
    folder: &Path,
    fleet: &DemoServers,
    demo: &DemoSlide,
) -> anyhow::Result<()> {
    let (material, slide) = (&demo.material, &demo.slide);
    let base = fleet.coordinators().first().cloned().unwrap_or_default();
    let viewer = format!("{base}{}", material.view);
    let holders: Vec<_> =
        failover_check::live_replicas(material).map(|replica| fleet.name_of(&replica.url).to_owned()).collect();
    if terminal.json {
        return terminal.record(&serde_json::json!({
            "viewer": viewer, "server": base, "coordinators": fleet.coordinators(), "material": material,
            "holders": holders, "run": demo.run, "data": folder,
        }));
    }
    let kept = if options.data.is_some() { "" } else { ", deleted at the end" };
    terminal.lines(["", " 3 coordinators and 3 nodes are running on this machine as separate processes.", ""])?;
    terminal.pairs(&[
        ("viewer", viewer),
        ("console", format!("{base}/")),
        ("slide", format!("{}, {} × {} pixels, {}", material.name, slide.width, slide.height, size(material.size))),
        ("copies", holders.join(" and ")),
        ("analysis", analysis(fleet, demo)),
        ("data", format!("{}{kept}", folder.display())),
    ])?;
    let server = if base == "http://127.0.0.1:7400" { String::new() } else { format!(" --server {base}") };
    // After `cargo run`, the program is not in `PATH`.
    let program = std::env::args_os().next().unwrap_or_else(|| "microtome".into());
    let program = program.display();
    terminal.lines(["", &format!(" Try: {program} ls{server}, {program} nodes ls{server}. Stop with Ctrl-C."), ""])
}

/// Runs forever and reports servers that exit. Users may kill one to watch the failover.
async fn watch(fleet: &mut DemoServers) -> anyhow::Result<()> {
    loop {
        for ended in fleet.exited()? {
            note(&ended);
        }
        tokio::time::sleep(Duration::from_millis(500)).await;
    }
}
