//! Mixed load: concurrent viewers of native and rendered tiles, with and without slow readers. Slow or expensive
//! requests should not delay cheap ones.

use std::io::{Read as _, Write as _};
use std::net::{SocketAddr, TcpStream};
use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::JoinHandle;
use std::time::Duration;

use anyhow::{Context as _, ensure};
use clap::Args;
use serde::Serialize;

use crate::Common;
use crate::load::{self, Seen, Wanted};
use crate::report::{self, note};
use crate::roads::ask::{Ask, Asks, Form};
use crate::servers::{Ours, Server as _};
use crate::slides::{Asked, Files, Which};
use crate::stats::Spread;

/// Side in pixels of the raw regions that slow readers request (48 MB each).
const SLOW_SIDE: u32 = 4000;
/// Read size of a slow reader. With `SLOW_PAUSE` this gives 64 KB/s.
const SLOW_BYTES: usize = 16 << 10;
const SLOW_REST: Duration = Duration::from_millis(250);
const SLOW_WAIT: Duration = Duration::from_secs(60);
/// Time limit of the warm-up.
const WARM_MAX: Duration = Duration::from_secs(60);
/// Maximum number of distinct requests of each kind.
const ADDRESSES: usize = 200_000;

#[derive(Debug, Args)]
pub(crate) struct Crowd {
    /// An Aperio slide [default: a generated one]
    #[arg(long, value_name = "FILE")]
    slide: Option<std::path::PathBuf>,
    /// Number of viewers requesting native tiles
    #[arg(long, default_value_t = 48, value_parser = clap::value_parser!(u16).range(1..=512))]
    native: u16,
    /// Number of viewers requesting rendered tiles, each tile once
    #[arg(long, default_value_t = 16, value_parser = clap::value_parser!(u16).range(1..=512))]
    drawn: u16,
    /// Number of slow readers (64 KB/s), alternately of a 48 MB raw region and of the whole file
    #[arg(long, default_value_t = 8, value_parser = clap::value_parser!(u16).range(1..=512))]
    slow: u16,
    /// Duration of each measurement
    #[arg(long, default_value_t = 5, value_parser = clap::value_parser!(u64).range(1..=600))]
    seconds: u64,
    #[command(flatten)]
    common: Common,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
enum Scene {
    NativeAlone,
    Both,
    BothAndSlow,
}

const SCENES: [Scene; 3] = [Scene::NativeAlone, Scene::Both, Scene::BothAndSlow];

impl Scene {
    fn describe(self, options: &Crowd) -> String {
        let Crowd { native, drawn, slow, .. } = options;
        match self {
            Scene::NativeAlone => format!("{native} native"),
            Scene::Both => format!("{native} native, {drawn} rendered"),
            Scene::BothAndSlow => format!("{native} native, {drawn} rendered, {slow} slow readers"),
        }
    }
}

#[derive(Debug, Serialize)]
struct Measurement {
    scene: Scene,
    round: u32,
    native: Seen,
    drawn: Option<Seen>,
    /// Peak resident memory of the node.
    peak_mb: f64,
}

pub(crate) async fn run(options: &Crowd) -> anyhow::Result<()> {
    let program = options.common.program()?;
    let temporary = options.common.temporary()?;
    let folder = temporary.path();
    let asked = Files::only(options.slide.clone()).aperio(folder)?;
    let ours = Ours::start(&program, folder, std::slice::from_ref(&asked)).await?;
    let crowd = Requests::of(&ours, &asked)?;
    crowd.warm().await?;
    let rounds = options.common.rounds;
    let mut measurements = Vec::new();
    for round in 0..rounds {
        note(&format!("round {} of {rounds}", round + 1));
        for turn in 0..SCENES.len() {
            let scene = SCENES[(turn + round as usize) % SCENES.len()];
            // Each measurement renders different tiles.
            let part = crowd.drawn.len() / (rounds as usize * SCENES.len());
            let from = part * (round as usize * SCENES.len() + turn);
            measurements.push(crowd.measure(options, &ours, scene, round, from..from + part).await?);
        }
    }
    show(options, &asked, &measurements)
}

struct Requests {
    address: SocketAddr,
    native: Arc<Vec<Vec<u8>>>,
    drawn: Arc<Vec<Vec<u8>>>,
    slow: Vec<Vec<u8>>,
}

impl Requests {
    fn of(ours: &Ours, asked: &Asked) -> anyhow::Result<Self> {
        let address = ours.address();
        let requests = |asks: Asks| {
            let list = asks.list(asked, ADDRESSES);
            let request = |ask: &Ask| Some(ours.wanted(Which::Aperio, ask)?.request(address));
            let list: Vec<_> = list.iter().filter_map(request).collect();
            ensure!(!list.is_empty(), "the slide is too small for {asks:?}");
            Ok(list)
        };
        let id = ours.material(Which::Aperio).context("no material")?;
        let file = Wanted::from(format!("/v1/materials/{id}/file")).request(address);
        let regions = requests(Asks::Region { level: 0, side: SLOW_SIDE, form: Form::Raw })?;
        Ok(Requests {
            address,
            native: Arc::new(requests(Asks::Native)?),
            drawn: Arc::new(requests(Asks::DeepZoom { tile_size: None, overlap: 0, below: 1 })?),
            slow: regions.into_iter().take(256).flat_map(|region| [region, file.clone()]).collect(),
        })
    }

    /// Requests each native tile once, to keep the node's first-read hash verification out of the measurement.
    async fn warm(&self) -> anyhow::Result<()> {
        let (address, native) = (self.address, Arc::clone(&self.native));
        let once = move || load::run(address, &native, 0..native.len(), 8, WARM_MAX);
        tokio::task::spawn_blocking(once).await??;
        Ok(())
    }

    async fn measure(
        &self,
        options: &Crowd,
        ours: &Ours,
        scene: Scene,
        round: u32,
        drawn: Range<usize>,
    ) -> anyhow::Result<Measurement> {
        let process = &ours.fleet.nodes[0].process;
        process.forget_peak()?;
        let slow = match scene {
            Scene::BothAndSlow => Some(Slow::start(self.address, &self.slow, options.slow.into())?),
            _ => None,
        };
        let (address, duration) = (self.address, Duration::from_secs(options.seconds));
        let load = |requests: &Arc<Vec<Vec<u8>>>, numbers, connections: u16| {
            let requests = Arc::clone(requests);
            tokio::task::spawn_blocking(move || load::run(address, &requests, numbers, connections.into(), duration))
        };
        let drawing = (scene != Scene::NativeAlone).then(|| load(&self.drawn, drawn, options.drawn));
        let native = load(&self.native, 0..usize::MAX, options.native).await??;
        let drawn = match drawing {
            Some(drawing) => Some(drawing.await??),
            None => None,
        };
        if let Some(slow) = slow {
            slow.stop()?;
        }
        Ok(Measurement { scene, round, native, drawn, peak_mb: process.peak_bytes()? as f64 / 1e6 })
    }
}

struct Slow {
    stop: Arc<AtomicBool>,
    readers: Vec<JoinHandle<std::io::Result<()>>>,
}

impl Slow {
    /// Returns once every reader has received data, so that rendering their responses is not measured.
    fn start(address: SocketAddr, requests: &[Vec<u8>], count: usize) -> anyhow::Result<Self> {
        let stop = Arc::new(AtomicBool::new(false));
        let mut streams = Vec::new();
        for request in requests.iter().take(count) {
            let mut stream = TcpStream::connect(address)?;
            stream.set_read_timeout(Some(SLOW_WAIT))?;
            stream.write_all(request)?;
            streams.push(stream);
        }
        let mut buffer = vec![0; SLOW_BYTES];
        for stream in &mut streams {
            let count = stream.read(&mut buffer).context("a slow reader got no response")?;
            ensure!(buffer[..count].starts_with(b"HTTP/1.1 200"), "a slow reader was rejected");
        }
        let readers = streams
            .into_iter()
            .map(|mut stream| {
                let stop = Arc::clone(&stop);
                std::thread::spawn(move || {
                    let mut buffer = vec![0; SLOW_BYTES];
                    while !stop.load(Ordering::Relaxed) {
                        if stream.read(&mut buffer)? == 0 {
                            return Err(std::io::Error::other("the server disconnected a slow reader"));
                        }
                        std::thread::sleep(SLOW_REST);
                    }
                    Ok(())
                })
            })
            .collect();
        Ok(Slow { stop, readers })
    }

    /// Fails if a reader was disconnected early.
    fn stop(self) -> anyhow::Result<()> {
        self.stop.store(true, Ordering::Relaxed);
        for reader in self.readers {
            reader.join().map_err(|_| anyhow::anyhow!("a slow reader has failed"))??;
        }
        Ok(())
    }
}

fn show(options: &Crowd, asked: &Asked, measurements: &[Measurement]) -> anyhow::Result<()> {
    if options.common.json {
        return report::json(&measurements);
    }
    report::line(&format!("Slide: {}. Median (min–max) of the rounds.\n", asked.describe()))?;
    let mut rows = Vec::new();
    for scene in SCENES {
        let mine: Vec<_> = measurements.iter().filter(|measurement| measurement.scene == scene).collect();
        let native: Vec<Seen> = mine.iter().map(|measurement| measurement.native).collect();
        let drawn: Vec<Seen> = mine.iter().filter_map(|measurement| measurement.drawn).collect();
        let peak = Spread::of(mine.iter().map(|measurement| measurement.peak_mb));
        for (who, seen) in [("native", native), ("rendered", drawn)] {
            if seen.is_empty() {
                continue;
            }
            let spread = |figure: fn(&Seen) -> f64, digits| {
                Spread::of(seen.iter().map(figure)).map_or_else(String::new, |spread| spread.show(digits))
            };
            rows.push(vec![
                scene.describe(options),
                who.to_owned(),
                spread(|seen| seen.requests as f64 / seen.seconds, 0),
                spread(|seen| seen.p50_ms, 2),
                spread(|seen| seen.p99_ms, 2),
                spread(|seen| seen.max_ms, 1),
                peak.map_or_else(String::new, |spread| spread.show(0)),
            ]);
        }
    }
    report::table(&["there are", "of these", "tiles/s", "p50 ms", "p99 ms", "longest ms", "node's peak MB"], rows)
}
