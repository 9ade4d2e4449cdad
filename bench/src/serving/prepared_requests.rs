//! Encodes a scenario's requests for each server and checks the responses before measuring.

use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use anyhow::Context as _;

use super::scenarios::ServingScenario;
use super::workload::ImageSpec;
use super::{CacheMode, HOT, Measurement};
use crate::load_generator;
use crate::report::note;
use crate::response::image_size;
use crate::servers::ImageServer;

/// Number of responses checked before measuring.
const PROBES: usize = 4;

/// A server with its encoded requests.
pub(super) struct Target {
    pub(super) server: Arc<dyn ImageServer>,
    pub(super) hot: Arc<Vec<Vec<u8>>>,
    pub(super) cold: Arc<Vec<Vec<u8>>>,
}

pub(super) struct Load<'a> {
    pub(super) requests: &'a Arc<Vec<Vec<u8>>>,
    pub(super) numbers: Range<usize>,
    pub(super) duration: Duration,
}

impl Target {
    pub(super) async fn measure(&self, at: (CacheMode, u16, u32), load: Load<'_>) -> anyhow::Result<Measurement> {
        let Load { requests, numbers, duration } = load;
        let server = self.server.as_ref();
        let (address, requests, before) = (server.address(), Arc::clone(requests), server.usage()?);
        let run = move || load_generator::run(address, &requests, numbers, at.1.into(), duration);
        let stats = tokio::task::spawn_blocking(run).await?;
        let stats = stats.with_context(|| format!("while measuring {}", server.name()))?;
        Ok(Measurement::new(server, at, stats, before, server.usage()?))
    }
}

/// Returns the servers that support the scenario and produce the same image sizes as Microtome.
pub(super) async fn targets(
    scenario: &ServingScenario,
    images: &[ImageSpec],
    servers: &[Arc<dyn ImageServer>],
) -> anyhow::Result<Vec<Target>> {
    let mut targets: Vec<Target> = Vec::new();
    let mut sizes = Vec::new();
    for server in scenario.servers.iter().flat_map(|kind| servers.iter().filter(move |server| server.kind() == *kind)) {
        let requests: Option<Vec<Vec<u8>>> = images
            .iter()
            .map(|image| Some(server.request_for(scenario.slide, image)?.request(server.address())))
            .collect();
        let result = match requests {
            Some(mut requests) => {
                let cold = Arc::new(requests.split_off(HOT));
                let target = Target { server: Arc::clone(server), hot: Arc::new(requests), cold };
                probe(&target).await.map(|actual| (target, actual))
            }
            None => Err(anyhow::anyhow!("unsupported request")),
        };
        match result {
            Ok((target, actual)) if targets.is_empty() || actual == sizes => {
                sizes = actual;
                targets.push(target);
            }
            Ok((_, actual)) => {
                let name = server.name();
                note(&format!("{}: skipping {name}: it returns sizes {actual:?}, Microtome {sizes:?}", scenario.name));
            }
            // Without Microtome there is nothing to compare with.
            Err(error) if targets.is_empty() => return Err(error.context("Microtome does not respond")),
            Err(error) => note(&format!("{}: skipping {}: {error:#}", scenario.name, server.name())),
        }
    }
    Ok(targets)
}

/// Requests the hot set once and returns the sizes of the first images, or `(bytes, 1)` for raw data.
async fn probe(target: &Target) -> anyhow::Result<Vec<(u32, u32)>> {
    let (address, hot) = (target.server.address(), Arc::clone(&target.hot));
    let result = tokio::task::spawn_blocking(move || {
        let sizes: std::io::Result<Vec<_>> = hot
            .iter()
            .take(PROBES)
            .map(|request| {
                let body = load_generator::once(address, request)?;
                Ok(image_size(&body).unwrap_or((body.len() as u32, 1)))
            })
            .collect();
        load_generator::run(address, &hot, 0..hot.len(), 4, Duration::from_secs(60))?;
        sizes
    });
    Ok(result.await??)
}
