//! Opens many slides in one node and measures how many stay open and their memory cost.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, ensure};
use microtome_proto::MaterialId;
use microtome_slide::synthetic::{self, Options};
use tokio::task::JoinSet;

use crate::load_generator::{self, GetRequest};
use crate::report::note;
use crate::servers::{ImageServer as _, MicrotomeServer, put};

/// Small, because the memory per slide does not depend on the pixel count.
const SMALL: Options = Options { width: 1200, height: 900, seed: 7 };
/// Concurrent uploads and requests.
const CONCURRENCY: usize = 16;
/// Time limit for opening all slides.
const OPEN_TIMEOUT: Duration = Duration::from_secs(600);

pub(super) struct OpenSlideStats {
    /// Number of open slides according to the node's metrics.
    pub(super) open: u32,
    pub(super) bytes_per_slide: f64,
}

/// Uploads `count` slides, restarts the node and requests one tile of each.
pub(super) async fn measure(ours: &mut MicrotomeServer, folder: &Path, count: u32) -> anyhow::Result<OpenSlideStats> {
    let path = folder.join("small.svs");
    synthetic::write(&path, &SMALL, &mut |_| {}).context("cannot generate a small slide")?;
    let slides = upload(ours, &path, count).await?;
    ours.restart()?;
    let address = ours.address();
    let tile = |id: &MaterialId| GetRequest::from(format!("/tiles/{id}/0/0_0.jpg")).request(address);
    let requests: Arc<Vec<_>> = Arc::new(slides.iter().map(tile).collect());
    let metrics = || tokio::task::spawn_blocking(move || metric(address, "microtome_slides_open"));
    ensure!(metrics().await?? == 0, "the node has open slides before the first request");
    note(&format!("requesting a tile of each of {count} slides"));
    let before = ours.usage()?.resident_bytes;
    let all = 0..requests.len();
    let stats =
        tokio::task::spawn_blocking(move || load_generator::run(address, &requests, all, CONCURRENCY, OPEN_TIMEOUT))
            .await??;
    ensure!(stats.requests == u64::from(count), "only {} of {count} slides were requested in time", stats.requests);
    let after = ours.usage()?.resident_bytes;
    Ok(OpenSlideStats {
        open: metrics().await??,
        bytes_per_slide: after.saturating_sub(before) as f64 / f64::from(count),
    })
}

async fn upload(ours: &MicrotomeServer, path: &Path, count: u32) -> anyhow::Result<Vec<MaterialId>> {
    let (mut uploads, mut started, mut slides) = (JoinSet::new(), 0, Vec::new());
    while slides.len() < count as usize {
        while started < count && uploads.len() < CONCURRENCY {
            let (cluster, path) = (ours.fleet.cluster.clone(), path.to_owned());
            uploads.spawn(async move { put(&cluster, &path).await });
            started += 1;
        }
        if slides.len() % 1000 == 0 {
            note(&format!("uploading small slides: {} of {count}", slides.len()));
        }
        slides.push(uploads.join_next().await.context("no upload is in progress")???);
    }
    Ok(slides)
}

/// Reads one of the node's metrics.
fn metric(address: std::net::SocketAddr, name: &str) -> anyhow::Result<u32> {
    let text = load_generator::once(address, &GetRequest::from("/metrics".to_owned()).request(address))?;
    let text = String::from_utf8(text)?;
    let number = text.lines().find_map(|line| line.strip_prefix(name)?.trim().parse().ok());
    number.with_context(|| format!("the node's metrics lack {name}"))
}
