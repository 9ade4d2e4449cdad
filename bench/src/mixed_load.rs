//! Mixed load: concurrent viewers of native and rendered tiles, with and without slow readers. Slow or expensive
//! requests should not delay cheap ones.

use std::io::{Read as _, Write as _};
use std::net::{SocketAddr, TcpStream};
use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use anyhow::{Context as _, ensure};
use clap::Args;
use futures_util::future::try_join_all;
use serde::Serialize;

use crate::CommonArgs;
use crate::link_clients::{Link, MISSING_KEYS_PER_S, RANGE_CLIENTS};
use crate::load_generator::{self, Connection, GetRequest, LoadSamples, LoadStats};
use crate::report::{self, note};
use crate::servers::{ImageServer as _, MicrotomeServer};
use crate::serving::workload::{ImageSpec, ImageWorkload, RegionEncoding};
use crate::slides::{InputSlide, SlideKind, SlidePaths};
use crate::stats::Spread;

/// Side in pixels of the raw regions that slow readers request (48 MB each).
const SLOW_SIDE: u32 = 4000;
/// Read size of a slow reader. With `SLOW_PAUSE` this gives 64 KB/s.
const SLOW_BYTES: usize = 16 << 10;
const SLOW_PAUSE: Duration = Duration::from_millis(250);
const SLOW_READ_TIMEOUT: Duration = Duration::from_secs(60);
/// Paced viewers together ask for one screen of tiles in each interval, on a browser's six connections.
const SCREEN_TILES: usize = 48;
const SCREEN_INTERVAL: Duration = Duration::from_millis(23);
const SCREEN_CONNECTIONS: usize = 6;
/// Time limit of the warm-up.
const WARM_MAX: Duration = Duration::from_secs(60);
/// Maximum number of distinct requests of each kind.
const REQUESTS_MAX: usize = 200_000;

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
    common: CommonArgs,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
enum LoadMix {
    NativeAlone,
    Both,
    BothAndSlow,
    NativeAndLink,
    /// Requests at a fixed rate, as from viewers. The mixes above saturate the CPU, so any further work slows them.
    PacedAlone,
    PacedAndLink,
}

const MIXES: [LoadMix; 6] = [
    LoadMix::NativeAlone,
    LoadMix::Both,
    LoadMix::BothAndSlow,
    LoadMix::NativeAndLink,
    LoadMix::PacedAlone,
    LoadMix::PacedAndLink,
];

impl LoadMix {
    fn describe(self, options: &Crowd) -> String {
        let Crowd { native, drawn, slow, .. } = options;
        match self {
            LoadMix::NativeAlone => format!("{native} native"),
            LoadMix::Both => format!("{native} native, {drawn} rendered"),
            LoadMix::BothAndSlow => format!("{native} native, {drawn} rendered, {slow} slow readers"),
            LoadMix::NativeAndLink => {
                format!("{native} native, {RANGE_CLIENTS} dropped ranges, {MISSING_KEYS_PER_S} missing keys/s")
            }
            LoadMix::PacedAlone => format!("{SCREEN_TILES} native every {SCREEN_INTERVAL:?}"),
            LoadMix::PacedAndLink => "the same, dropped ranges, missing keys".to_owned(),
        }
    }
}

#[derive(Debug, Serialize)]
struct Measurement {
    scene: LoadMix,
    round: u32,
    native: LoadStats,
    drawn: Option<LoadStats>,
    /// Peak resident memory of the node.
    peak_mb: f64,
}

pub(crate) async fn run(options: &Crowd) -> anyhow::Result<()> {
    let program = options.common.program()?;
    let temporary = options.common.temporary()?;
    let folder = temporary.path();
    let slide = SlidePaths::only(options.slide.clone()).aperio(folder)?;
    let ours = MicrotomeServer::start(&program, folder, std::slice::from_ref(&slide)).await?;
    let crowd = Requests::of(&ours, &slide).await?;
    crowd.warm().await?;
    let rounds = options.common.rounds;
    let mut measurements = Vec::new();
    for round in 0..rounds {
        note(&format!("round {} of {rounds}", round + 1));
        for turn in 0..MIXES.len() {
            let mix = MIXES[(turn + round as usize) % MIXES.len()];
            // Each measurement renders different tiles.
            let part = crowd.drawn.len() / (rounds as usize * MIXES.len());
            let from = part * (round as usize * MIXES.len() + turn);
            measurements.push(crowd.measure(options, &ours, mix, round, from..from + part).await?);
        }
    }
    show(options, &slide, &measurements)
}

struct Requests {
    address: SocketAddr,
    native: Arc<Vec<Vec<u8>>>,
    drawn: Arc<Vec<Vec<u8>>>,
    slow: Vec<Vec<u8>>,
    link: Link,
}

impl Requests {
    async fn of(ours: &MicrotomeServer, slide: &InputSlide) -> anyhow::Result<Self> {
        let address = ours.address();
        let requests = |workload: ImageWorkload| {
            let list = workload.list(slide, REQUESTS_MAX);
            let request = |image: &ImageSpec| Some(ours.request_for(SlideKind::Aperio, image)?.request(address));
            let list: Vec<_> = list.iter().filter_map(request).collect();
            ensure!(!list.is_empty(), "the slide is too small for {workload:?}");
            Ok(list)
        };
        let id = ours.material(SlideKind::Aperio).context("no material")?;
        let file = GetRequest::from(format!("/v1/materials/{id}/file")).request(address);
        let regions = requests(ImageWorkload::Region { level: 0, side: SLOW_SIDE, encoding: RegionEncoding::Raw })?;
        Ok(Requests {
            address,
            link: Link::create(&ours.fleet.cluster, address, id).await?,
            native: Arc::new(requests(ImageWorkload::Native)?),
            drawn: Arc::new(requests(ImageWorkload::DeepZoom { tile_size: None, overlap: 0, below: 1 })?),
            slow: regions.into_iter().take(256).flat_map(|region| [region, file.clone()]).collect(),
        })
    }

    /// Requests each native tile once, to keep the node's first-read hash verification out of the measurement.
    async fn warm(&self) -> anyhow::Result<()> {
        let (address, native) = (self.address, Arc::clone(&self.native));
        let once = move || load_generator::run(address, &native, 0..native.len(), 8, WARM_MAX);
        tokio::task::spawn_blocking(once).await??;
        Ok(())
    }

    async fn measure(
        &self,
        options: &Crowd,
        ours: &MicrotomeServer,
        mix: LoadMix,
        round: u32,
        drawn: Range<usize>,
    ) -> anyhow::Result<Measurement> {
        let process = &ours.fleet.nodes[0].process;
        process.reset_peak()?;
        let slow = match mix {
            LoadMix::BothAndSlow => Some(SlowReaders::start(self.address, &self.slow, options.slow.into())?),
            _ => None,
        };
        let has_link = matches!(mix, LoadMix::NativeAndLink | LoadMix::PacedAndLink);
        let link_clients = if has_link { Some(self.link.start_clients().await) } else { None };
        let (address, duration) = (self.address, Duration::from_secs(options.seconds));
        let load = |requests: &Arc<Vec<Vec<u8>>>, numbers, connections: u16| {
            let requests = Arc::clone(requests);
            tokio::task::spawn_blocking(move || {
                load_generator::run(address, &requests, numbers, connections.into(), duration)
            })
        };
        let rendering =
            matches!(mix, LoadMix::Both | LoadMix::BothAndSlow).then(|| load(&self.drawn, drawn, options.drawn));
        let native = match mix {
            LoadMix::PacedAlone | LoadMix::PacedAndLink => {
                let requests = Arc::clone(&self.native);
                tokio::task::spawn_blocking(move || load_generator::block_on_local(paced(address, &requests, duration)))
            }
            _ => load(&self.native, 0..usize::MAX, options.native),
        };
        let native = native.await??;
        let drawn = match rendering {
            Some(rendering) => Some(rendering.await??),
            None => None,
        };
        if let Some(ended) = link_clients.and_then(|mut clients| clients.try_join_next()) {
            ended??;
        }
        if let Some(slow) = slow {
            slow.stop()?;
        }
        Ok(Measurement { scene: mix, round, native, drawn, peak_mb: process.peak_bytes()? as f64 / 1e6 })
    }
}

/// Times each tile from the start of its screen.
async fn paced(address: SocketAddr, requests: &[Vec<u8>], duration: Duration) -> std::io::Result<LoadStats> {
    let mut connections = try_join_all((0..SCREEN_CONNECTIONS).map(|_| Connection::open(address))).await?;
    let (started, mut times, mut ticks) = (Instant::now(), Vec::new(), tokio::time::interval(SCREEN_INTERVAL));
    for screen in requests.chunks_exact(SCREEN_TILES).cycle().take_while(|_| started.elapsed() < duration) {
        ticks.tick().await;
        let asked = Instant::now();
        let fetch = async |(connection, tiles): (&mut Connection, &[Vec<u8>])| {
            let mut times = Vec::new();
            for tile in tiles {
                connection.request(tile).await?;
                times.push((started.elapsed().as_nanos() as u64, asked.elapsed().as_nanos() as u64));
            }
            std::io::Result::Ok(times)
        };
        let parts = connections.iter_mut().zip(screen.chunks(SCREEN_TILES / SCREEN_CONNECTIONS));
        times.extend(try_join_all(parts.map(fetch)).await?.into_iter().flatten());
    }
    Ok(LoadStats::of(&LoadSamples { started, times, bytes: 0, seconds: started.elapsed().as_secs_f64() }))
}

struct SlowReaders {
    stop: Arc<AtomicBool>,
    readers: Vec<JoinHandle<std::io::Result<()>>>,
}

impl SlowReaders {
    /// Returns once every reader has received data, so that rendering their responses is not measured.
    fn start(address: SocketAddr, requests: &[Vec<u8>], count: usize) -> anyhow::Result<Self> {
        let stop = Arc::new(AtomicBool::new(false));
        let mut streams = Vec::new();
        for request in requests.iter().take(count) {
            let mut stream = TcpStream::connect(address)?;
            stream.set_read_timeout(Some(SLOW_READ_TIMEOUT))?;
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
                        std::thread::sleep(SLOW_PAUSE);
                    }
                    Ok(())
                })
            })
            .collect();
        Ok(SlowReaders { stop, readers })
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

fn show(options: &Crowd, slide: &InputSlide, measurements: &[Measurement]) -> anyhow::Result<()> {
    if options.common.json {
        return report::json(&measurements);
    }
    report::line(&format!("Slide: {}. Median (min–max) of the rounds.\n", slide.describe()))?;
    let mut rows = Vec::new();
    for mix in MIXES {
        let mine: Vec<_> = measurements.iter().filter(|measurement| measurement.scene == mix).collect();
        let native: Vec<LoadStats> = mine.iter().map(|measurement| measurement.native).collect();
        let drawn: Vec<LoadStats> = mine.iter().filter_map(|measurement| measurement.drawn).collect();
        let peak = Spread::of(mine.iter().map(|measurement| measurement.peak_mb));
        for (kind, stats) in [("native", native), ("rendered", drawn)] {
            if stats.is_empty() {
                continue;
            }
            let spread = |figure: fn(&LoadStats) -> f64, digits| {
                Spread::of(stats.iter().map(figure)).map_or_else(String::new, |spread| spread.show(digits))
            };
            rows.push(vec![
                mix.describe(options),
                kind.to_owned(),
                spread(|stats| stats.requests as f64 / stats.seconds, 0),
                spread(|stats| stats.p50_ms, 2),
                spread(|stats| stats.p99_ms, 2),
                spread(|stats| stats.max_ms, 1),
                peak.map_or_else(String::new, |spread| spread.show(0)),
            ]);
        }
    }
    report::table(&["there are", "of these", "tiles/s", "p50 ms", "p99 ms", "longest ms", "node's peak MB"], rows)
}
