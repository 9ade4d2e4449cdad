//! openslide-python: its own Deep Zoom generator and regions, served by gunicorn. The program is `bench/peers/openslide_app.py`.

use std::fs;
use std::net::SocketAddr;
use std::path::Path;
use std::process::{Command, Stdio};

use anyhow::Context as _;

use super::{ImageServer, JPEG_QUALITY, ServerKind, wait_for};
use crate::load_generator::GetRequest;
use crate::local_cluster::free_address;
use crate::process::{Process, Usage};
use crate::report::note;
use crate::serving::workload::ImageSpec;
use crate::slides::{InputSlide, SlideKind};

const PROGRAM: &str = include_str!("../../peers/openslide_app.py");

pub(super) struct OpenSlide {
    process: Process,
    address: SocketAddr,
}

/// Returns whether `modules` can be imported. Prints installation advice if not.
fn python(python: &Path, modules: &str) -> bool {
    let result = Command::new(python).args(["-c", &format!("import {modules}")]).stderr(Stdio::null()).status();
    let available = result.is_ok_and(|status| status.success());
    if !available {
        note(&format!(
            "{} cannot import {modules}, skipping openslide-python: \
             python3 -m venv V; V/bin/pip install openslide-python openslide-bin gunicorn; --python V/bin/python",
            python.display()
        ));
    }
    available
}

impl OpenSlide {
    /// Uses two workers with four threads each, which supports keep-alive like the other servers.
    pub(super) fn start(program: &Path, slides: &[InputSlide], folder: &Path) -> anyhow::Result<Option<Self>> {
        if !python(program, "openslide, gunicorn") {
            return Ok(None);
        }
        let folder = folder.join("openslide");
        fs::create_dir_all(&folder)?;
        fs::write(folder.join("openslide_app.py"), PROGRAM)?;
        let paths: serde_json::Map<_, _> =
            slides.iter().map(|slide| (slide.kind.name().to_owned(), slide.path.to_string_lossy().into())).collect();
        let address = free_address();
        let log = fs::File::create(folder.join("log"))?;
        let mut command = Command::new(program);
        command
            .args(["-m", "gunicorn", "--workers", "2", "--worker-class", "gthread", "--threads", "4"])
            .args(["--keep-alive", "3600", "--timeout", "600", "--log-level", "warning"])
            .args(["--bind", &address.to_string(), "openslide_app:application"])
            .arg("--chdir")
            .arg(&folder)
            .env("BENCH_SLIDES", serde_json::to_string(&paths)?)
            .env("BENCH_JPEG_QUALITY", JPEG_QUALITY.to_string())
            .stdin(Stdio::null())
            .stdout(log.try_clone()?)
            .stderr(log);
        let mut process = Process::spawn("gunicorn", &mut command)?;
        let read_log = || fs::read_to_string(folder.join("log")).unwrap_or_default();
        wait_for(&mut process, address, read_log).context("gunicorn failed to start")?;
        Ok(Some(OpenSlide { process, address }))
    }
}

impl ImageServer for OpenSlide {
    fn kind(&self) -> ServerKind {
        ServerKind::OpenSlide
    }

    fn name(&self) -> &str {
        "openslide-python"
    }

    fn address(&self) -> SocketAddr {
        self.address
    }

    fn usage(&self) -> anyhow::Result<Usage> {
        self.process.usage()
    }

    fn request_for(&self, slide: SlideKind, image: &ImageSpec) -> Option<GetRequest> {
        let slide = slide.name();
        let path = match *image {
            ImageSpec::Native(tile) | ImageSpec::Recoded(tile) => {
                let (size, level) = (tile.side, tile.deep_zoom_level);
                format!("/{slide}/dz/{size}_0/{level}/{}_{}", tile.column, tile.row)
            }
            ImageSpec::DeepZoom { tile_size, overlap, level, column, row } => {
                format!("/{slide}/dz/{tile_size}_{overlap}/{level}/{column}_{row}")
            }
            ImageSpec::Region { level, x, y, side, encoding: form } => {
                format!("/{slide}/region/{}/{level}/{x}_{y}_{side}", form.suffix())
            }
            ImageSpec::Iiif { x, y, side, to } => format!("/{slide}/scaled/{x}_{y}_{side}/{to}"),
        };
        Some(path.into())
    }
}
