//! iipsrv: two processes behind nginx, as its documentation recommends.

use std::fs;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use anyhow::bail;

use super::nginx::{self, Nginx};
use super::{ImageServer, JPEG_QUALITY, READY_TIMEOUT, ServerKind};
use crate::load_generator::GetRequest;
use crate::process::{Process, Usage};
use crate::report::note;
use crate::serving::workload::ImageSpec;
use crate::slides::{InputSlide, SlideKind};

const DEBIAN_PATH: &str = "/usr/lib/iipimage-server/iipsrv.fcgi";
/// One for each processor that the other servers use.
const PROCESSES: usize = 2;
/// Tile cache per process in MB. The node has 256 MB in total.
const CACHE_MB: usize = 128;

pub(super) struct Iipsrv {
    name: String,
    nginx: Nginx,
    processes: Vec<Process>,
    /// Folder with links to the slides.
    slides: PathBuf,
}

impl Iipsrv {
    /// Starts one server for each binary that exists.
    pub(super) fn start_all(programs: &[PathBuf], slides: &[InputSlide], folder: &Path) -> anyhow::Result<Vec<Self>> {
        let default = [PathBuf::from(DEBIAN_PATH)];
        let programs = if programs.is_empty() { &default[..] } else { programs };
        let installed: Vec<_> = programs.iter().filter(|program| program.is_file()).collect();
        if installed.is_empty() {
            note("iipsrv not found, skipping it: apt-get install iipimage-server, or --iipsrv FILE");
        }
        let Some(front) = nginx::find() else { return Ok(Vec::new()) };
        let started = installed.iter().enumerate();
        started
            .map(|(index, program)| Iipsrv::start(program, &front, slides, &folder.join(format!("iipsrv-{index}"))))
            .collect()
    }

    fn start(program: &Path, front: &Path, slides: &[InputSlide], folder: &Path) -> anyhow::Result<Self> {
        let links = folder.join("slides");
        fs::create_dir_all(&links)?;
        for slide in slides {
            // iipsrv detects the format by the extension.
            std::os::unix::fs::symlink(&slide.path, links.join(format!("{}.tif", slide.kind.name())))?;
        }
        let log = folder.join("log");
        let mut processes = Vec::new();
        let mut sockets = Vec::new();
        for number in 0..PROCESSES {
            let socket = folder.join(format!("socket-{number}"));
            let mut command = Command::new(program);
            command
                .args(["--bind", &socket.to_string_lossy(), "--backlog", "1024"])
                .env("LOGFILE", &log)
                .env("VERBOSITY", "1")
                .env("JPEG_QUALITY", JPEG_QUALITY.to_string())
                .env("MAX_IMAGE_CACHE_SIZE", CACHE_MB.to_string())
                .env("MAX_CVT", "5000")
                // These scenarios measure rendered tiles.
                .env("CODEC_PASSTHROUGH", "0")
                .stdin(Stdio::null())
                .stdout(Stdio::null())
                .stderr(Stdio::null());
            let mut process = Process::spawn("iipsrv", &mut command)?;
            let started = Instant::now();
            while !socket.exists() {
                process.check()?;
                if started.elapsed() > READY_TIMEOUT {
                    bail!("iipsrv does not listen");
                }
                std::thread::sleep(Duration::from_millis(20));
            }
            processes.push(process);
            sockets.push(socket);
        }
        let name = format!("iipsrv {}", version(&log).unwrap_or_default()).trim().to_owned();
        let nginx = Nginx::start(front, &site(&sockets), &folder.join("nginx"), 100)?;
        Ok(Iipsrv { name, nginx, processes, slides: links })
    }
}

/// Builds the nginx site. Each process serves one connection at a time, so there is no upstream keep-alive and the
/// process is chosen at random.
fn site(sockets: &[PathBuf]) -> String {
    let share = 100 / sockets.len().max(1);
    let last = sockets.len().saturating_sub(1);
    let choices: String = sockets
        .iter()
        .enumerate()
        .map(|(number, socket)| {
            let share = if number == last { "*".to_owned() } else { format!("{share}%") };
            format!("{share} unix:{};\n", socket.display())
        })
        .collect();
    format!(
        "location / {{
            fastcgi_pass $iipsrv;
            fastcgi_param QUERY_STRING $query_string;
            fastcgi_param REQUEST_METHOD $request_method;
            fastcgi_param REQUEST_URI $request_uri;
            fastcgi_param SERVER_PROTOCOL $server_protocol;
            fastcgi_param HTTP_HOST $http_host;
            fastcgi_buffer_size 64k;
            fastcgi_buffers 64 64k;
        }}
    }}
    split_clients $request_id $iipsrv {{
        {choices}"
    )
}

/// Reads the version from the log.
fn version(log: &Path) -> Option<String> {
    let text = fs::read_to_string(log).ok()?;
    let rest = text.split_once("Server. Version ")?.1;
    rest.split_whitespace().next().map(str::to_owned)
}

impl ImageServer for Iipsrv {
    fn kind(&self) -> ServerKind {
        ServerKind::Iipsrv
    }

    fn name(&self) -> &str {
        &self.name
    }

    fn address(&self) -> SocketAddr {
        self.nginx.address()
    }

    fn usage(&self) -> anyhow::Result<Usage> {
        self.processes.iter().try_fold(self.nginx.usage()?, |sum, process| Ok(sum + process.usage()?))
    }

    fn request_for(&self, slide: SlideKind, image: &ImageSpec) -> Option<GetRequest> {
        let file = self.slides.join(format!("{}.tif", slide.name()));
        let file = file.display();
        let path = match *image {
            // Resolutions are counted from the smallest.
            ImageSpec::Recoded(tile) => format!("/?FIF={file}&JTL={},{}", tile.levels - 1, tile.index()),
            ImageSpec::Iiif { x, y, side, to } => format!("/?IIIF={file}/{x},{y},{side},{side}/{to},/0/default.jpg"),
            _ => return None,
        };
        Some(path.into())
    }
}
