//! nginx baselines, tuned for speed: ranges of the original file, pre-cut tiles, and uploads.

use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::{env, fs, ops, os};

use anyhow::{Context as _, bail, ensure};
use microtome_slide::FileSource;
use rustix::process::{Resource, geteuid, getrlimit};

use super::{ImageServer, ServerKind, wait_for};
use crate::load_generator::GetRequest;
use crate::local_cluster::free_address;
use crate::process::{Process, Usage};
use crate::report::note;
use crate::serving::workload::ImageSpec;
use crate::slides::{InputSlide, SlideKind, tile_ranges};

/// A running nginx.
pub(super) struct Nginx {
    process: Process,
    address: SocketAddr,
}

/// Finds nginx in `PATH` or the `sbin` folders.
pub(super) fn find() -> Option<PathBuf> {
    let path = env::var_os("PATH").unwrap_or_default();
    let folders = env::split_paths(&path).chain([PathBuf::from("/usr/sbin"), PathBuf::from("/usr/local/sbin")]);
    let found = folders.map(|folder| folder.join("nginx")).find(|program| program.is_file());
    if found.is_none() {
        note("nginx not found, skipping it: apt-get install nginx-light");
    }
    found
}

impl Nginx {
    /// Starts nginx in `folder` with the `site` configuration and up to `files` open files.
    pub(super) fn start(program: &Path, site: &str, folder: &Path, files: usize) -> anyhow::Result<Self> {
        fs::create_dir_all(folder)?;
        let address = free_address();
        let config = folder.join("nginx.conf");
        fs::write(&config, configuration(site, folder, address, &DescriptorBudget::of(files)))
            .context("cannot write nginx.conf")?;
        let log = fs::File::create(folder.join("nginx.log"))?;
        let mut command = Command::new(program);
        command.arg("-c").arg(&config).arg("-p").arg(folder).arg("-e").arg(folder.join("error.log"));
        let mut process = Process::spawn("nginx", command.stdin(Stdio::null()).stdout(log.try_clone()?).stderr(log))?;
        wait_for(&mut process, address, || fs::read_to_string(folder.join("nginx.log")).unwrap_or_default())?;
        Ok(Nginx { process, address })
    }

    pub(super) fn address(&self) -> SocketAddr {
        self.address
    }

    pub(super) fn usage(&self) -> anyhow::Result<Usage> {
        self.process.usage()
    }
}

/// Serves raw tile bytes from the original file. This is the minimum cost, as no JPEG tables are prepended.
pub(super) struct RangeServer {
    nginx: Nginx,
    ranges: Vec<ops::Range<u64>>,
}

impl RangeServer {
    pub(super) fn start(program: &Path, slide: &InputSlide, folder: &Path) -> anyhow::Result<Self> {
        let root = folder.join("original");
        fs::create_dir_all(&root)?;
        os::unix::fs::symlink(&slide.path, root.join("slide"))?;
        let nginx = Nginx::start(program, &format!("root \"{}\";", root.display()), &folder.join("nginx-range"), 100)?;
        Ok(RangeServer { nginx, ranges: tile_ranges(&slide.path)? })
    }
}

impl ImageServer for RangeServer {
    fn kind(&self) -> ServerKind {
        ServerKind::Range
    }

    fn name(&self) -> &str {
        "nginx, Range of the original"
    }

    fn address(&self) -> SocketAddr {
        self.nginx.address()
    }

    fn usage(&self) -> anyhow::Result<Usage> {
        self.nginx.usage()
    }

    fn request_for(&self, slide: SlideKind, image: &ImageSpec) -> Option<GetRequest> {
        match image {
            ImageSpec::Native(tile) if slide == SlideKind::Aperio => {
                Some(GetRequest { path: "/slide".into(), range: self.ranges.get(tile.index() as usize).cloned() })
            }
            _ => None,
        }
    }
}

/// Serves one file per tile, with the same bytes as Microtome's responses.
pub(super) struct CutFiles {
    nginx: Nginx,
}

impl CutFiles {
    /// Cuts the tiles into a folder of `cut`.
    pub(super) async fn start(
        program: &Path,
        slide: &InputSlide,
        tiles: &[ImageSpec],
        cut: &Path,
        folder: &Path,
    ) -> anyhow::Result<Self> {
        let name = slide.path.file_name().unwrap_or_default().to_string_lossy();
        // The folder name keeps the tiles of different slides apart.
        fs::create_dir_all(cut)?;
        let root = cut.canonicalize()?.join(format!("cut-{name}-{}", slide.bytes));
        note(&format!("cutting {} tiles", tiles.len()));
        write_tiles(slide, tiles, &root).await?;
        let site = format!("root \"{}\";", root.display());
        let nginx = Nginx::start(program, &site, &folder.join("nginx-cut"), tiles.len())?;
        Ok(CutFiles { nginx })
    }
}

/// Writes the tiles as files, skipping existing ones.
async fn write_tiles(slide: &InputSlide, tiles: &[ImageSpec], root: &Path) -> anyhow::Result<()> {
    let source = FileSource::open(&slide.path)?;
    let mut jpeg = Vec::new();
    for image in tiles {
        let ImageSpec::Native(tile) = image else { bail!("{image:?} is not a native tile") };
        // One folder per column, as in other tile stores.
        let folder = root.join(tile.column.to_string());
        let file = folder.join(format!("{}.jpg", tile.row));
        if file.is_file() {
            continue;
        }
        // Allow signal handling.
        tokio::task::yield_now().await;
        jpeg.clear();
        let native = slide.slide.native_tile(&source, 0, tile.column, tile.row, &mut jpeg)?;
        ensure!(native, "{tile:?} is not native: this slide cannot be used to measure native tiles");
        fs::create_dir_all(&folder)?;
        let unfinished = folder.join("unfinished");
        fs::write(&unfinished, &jpeg)?;
        fs::rename(&unfinished, &file)?;
    }
    Ok(())
}

impl ImageServer for CutFiles {
    fn kind(&self) -> ServerKind {
        ServerKind::CutFiles
    }

    fn name(&self) -> &str {
        "nginx, files cut beforehand"
    }

    fn address(&self) -> SocketAddr {
        self.nginx.address()
    }

    fn usage(&self) -> anyhow::Result<Usage> {
        self.nginx.usage()
    }

    fn request_for(&self, slide: SlideKind, image: &ImageSpec) -> Option<GetRequest> {
        match image {
            ImageSpec::Native(tile) if slide == SlideKind::Aperio => {
                Some(format!("/{}/{}.jpg", tile.column, tile.row).into())
            }
            _ => None,
        }
    }
}

/// Accepts uploads by WebDAV PUT.
pub(crate) struct Dav {
    nginx: Nginx,
    root: PathBuf,
}

impl Dav {
    /// Starts nginx in `folder`. Returns `None` if it is not installed.
    pub(crate) fn start(folder: &Path) -> anyhow::Result<Option<Self>> {
        let Some(program) = find() else { return Ok(None) };
        let root = folder.join("root");
        fs::create_dir_all(&root)?;
        let site = format!("root \"{}\"; dav_methods PUT; client_max_body_size 0;", root.display());
        Ok(Some(Dav { nginx: Nginx::start(&program, &site, folder, 100)?, root }))
    }

    pub(crate) fn address(&self) -> SocketAddr {
        self.nginx.address()
    }

    pub(crate) fn root(&self) -> &Path {
        &self.root
    }

    pub(crate) fn usage(&self) -> anyhow::Result<Usage> {
        self.nginx.usage()
    }
}

/// File descriptor budget of a worker: one per cached file, plus some for connections.
struct DescriptorBudget {
    descriptors: usize,
    cached: usize,
}

impl DescriptorBudget {
    /// Budget for `files` cached files, capped by the hard limit.
    fn of(files: usize) -> DescriptorBudget {
        let hard = getrlimit(Resource::Nofile).maximum.and_then(|most| usize::try_from(most).ok());
        let descriptors = (files + 4000).min(hard.unwrap_or(usize::MAX));
        // nginx rejects a cache size of 0.
        let cached = (files + 1000).min(descriptors.saturating_sub(3000).max(100));
        if cached < files {
            note(&format!("nginx may keep only {cached} of {files} files open, and reopens the others"));
        }
        DescriptorBudget { descriptors, cached }
    }
}

fn configuration(site: &str, folder: &Path, address: SocketAddr, budget: &DescriptorBudget) -> String {
    let (folder, DescriptorBudget { descriptors, cached }) = (folder.display(), budget);
    // Under root, workers would switch to a user who cannot read the temporary folder.
    let user = if geteuid().is_root() { "user root;\n" } else { "" };
    format!(
        "{user}daemon off;
worker_processes 2;
worker_rlimit_nofile {descriptors};
pid {folder}/nginx.pid;
error_log {folder}/error.log;
events {{ worker_connections 1024; }}
http {{
    access_log off;
    sendfile on;
    tcp_nopush on;
    tcp_nodelay on;
    keepalive_timeout 1h;
    keepalive_requests 1000000000;
    open_file_cache max={cached} inactive=1h;
    open_file_cache_valid 1h;
    types {{ image/jpeg jpg; }}
    client_body_temp_path {folder}/body;
    proxy_temp_path {folder}/proxy;
    fastcgi_temp_path {folder}/fastcgi;
    server {{
        listen {address} reuseport;
        {site}
    }}
}}
"
    )
}
