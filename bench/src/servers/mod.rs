//! A common interface to Microtome and its peers: address, resource usage and request URLs. Peers that are not
//! installed are skipped with installation advice.

mod iipsrv;
mod microtome;
mod nginx;
mod openslide;

use std::net::{SocketAddr, TcpStream};
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use anyhow::bail;
use clap::Args;

use crate::load_generator::GetRequest;
use crate::process::{Process, Usage};
use crate::serving::workload::ImageSpec;
use crate::slides::{InputSlide, SlideKind};

pub(crate) use microtome::MicrotomeServer;
pub(crate) use nginx::Dav;

/// JPEG quality of the peers on libjpeg's scale. Same as the node's.
const JPEG_QUALITY: u8 = 85;
const READY_TIMEOUT: Duration = Duration::from_secs(20);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ServerKind {
    Microtome,
    /// nginx, with ranges of the original file.
    Range,
    /// nginx, with pre-cut tiles.
    CutFiles,
    /// openslide-python.
    OpenSlide,
    Iipsrv,
}

/// A running server.
pub(crate) trait ImageServer {
    fn kind(&self) -> ServerKind;

    /// Name shown in the tables.
    fn name(&self) -> &str;

    fn address(&self) -> SocketAddr;

    /// Total resource usage of its processes so far.
    fn usage(&self) -> anyhow::Result<Usage>;

    /// Returns the request for an image, or `None` if the server does not support it.
    fn request_for(&self, slide: SlideKind, image: &ImageSpec) -> Option<GetRequest>;
}

/// Locations of the peers.
#[derive(Debug, Args)]
pub(crate) struct PeerArgs {
    /// A Python with openslide-python, openslide-bin and gunicorn
    #[arg(long, value_name = "FILE", default_value = "python3")]
    python: PathBuf,
    /// An iipsrv.fcgi; may be repeated [default: Debian's]
    #[arg(long, value_name = "FILE")]
    iipsrv: Vec<PathBuf>,
    /// Keep the pre-cut tiles for nginx in this folder for later runs [default: not kept]
    #[arg(long, value_name = "FOLDER")]
    cut: Option<PathBuf>,
}

impl PeerArgs {
    /// Starts the requested peers that are installed.
    pub(crate) async fn start(
        &self,
        kinds: &[ServerKind],
        slides: &[InputSlide],
        native: &[ImageSpec],
        folder: &Path,
    ) -> anyhow::Result<Vec<Box<dyn ImageServer>>> {
        let mut servers: Vec<Box<dyn ImageServer>> = Vec::new();
        let aperio = slides.iter().find(|slide| slide.kind == SlideKind::Aperio);
        if let (Some(slide), Some(program)) = (aperio, nginx::find()) {
            if kinds.contains(&ServerKind::Range) {
                servers.push(Box::new(nginx::RangeServer::start(&program, slide, folder)?));
            }
            if kinds.contains(&ServerKind::CutFiles) {
                let cut = self.cut.as_deref().unwrap_or(folder);
                servers.push(Box::new(nginx::CutFiles::start(&program, slide, native, cut, folder).await?));
            }
        }
        if kinds.contains(&ServerKind::OpenSlide)
            && let Some(server) = openslide::OpenSlide::start(&self.python, slides, folder)?
        {
            servers.push(Box::new(server));
        }
        if kinds.contains(&ServerKind::Iipsrv) {
            for server in iipsrv::Iipsrv::start_all(&self.iipsrv, slides, folder)? {
                servers.push(Box::new(server));
            }
        }
        Ok(servers)
    }
}

/// Waits until the process listens on `address`. Errors include the output of `read_log`.
fn wait_for(process: &mut Process, address: SocketAddr, read_log: impl Fn() -> String) -> anyhow::Result<()> {
    let started = Instant::now();
    while TcpStream::connect(address).is_err() {
        if let Err(error) = process.check() {
            return Err(error.context(read_log().trim().to_owned()));
        }
        if started.elapsed() > READY_TIMEOUT {
            bail!("nothing is listening on {address}: {}", read_log().trim());
        }
        std::thread::sleep(Duration::from_millis(20));
    }
    Ok(())
}
