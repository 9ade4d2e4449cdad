//! Cost of listing a page of materials, with a small and a large cluster state.

use super::{
    heartbeats::HeartbeatLoad,
    large_state::{GRACE_PERIOD, seed, start},
};
use crate::{
    large_state_generator::ClusterSize,
    load_generator::{self, GetRequest, LoadStats},
    report::note,
};
use microtome_coordinator::core::{materials::records::MaterialsByAge, state::reader::Table as _};
use serde::Serialize;
use std::{path::Path, sync::Arc, time::Duration};

/// Number of materials in the small state.
const SMALL: u32 = 1_000;
/// The API's default page size.
const PAGE: u32 = 100;
const CONNECTIONS: usize = 8;
const DURATION: Duration = Duration::from_secs(3);
/// Number of distinct pages requested.
const PAGES: u32 = 64;

#[derive(Debug, Serialize)]
pub(super) struct ListMeasurement {
    pub(super) materials: u32,
    pub(super) round: u32,
    /// Whether pages are spread over the list. Otherwise only the first page is requested.
    pub(super) is_anywhere: bool,
    pub(super) pages_per_s: f64,
    pub(super) seen: LoadStats,
}

pub(super) async fn measure(
    program: &Path,
    folder: &Path,
    size: ClusterSize,
    rounds: u32,
) -> anyhow::Result<Vec<ListMeasurement>> {
    let mut servers = Vec::new();
    for materials in [SMALL, size.materials] {
        note(&format!("a coordinator with {materials} materials"));
        let (folder, size) = (folder.join(materials.to_string()), ClusterSize { materials, ..size });
        std::fs::create_dir_all(&folder)?;
        let data = folder.join(super::large_state::NAME);
        let (nodes, _) = tokio::task::spawn_blocking(move || seed(data, size)).await??;
        let (server, _) = start(program, &folder, size).await?;
        // Without heartbeats the coordinator would be busy handling the loss of all nodes.
        let heartbeat_load = HeartbeatLoad::start(server.address()?, &nodes, size.disk_total())?;
        servers.push((materials, server, heartbeat_load));
    }
    tokio::time::sleep(GRACE_PERIOD).await;
    let mut all = Vec::new();
    for round in 0..rounds {
        note(&format!("lists, round {} of {rounds}", round + 1));
        for (materials, server, _) in &servers {
            for is_anywhere in [false, true] {
                let address = server.address()?;
                let pages = pages(*materials, is_anywhere);
                let requests = Arc::new(pages.map(|page| page.request(address)).collect::<Vec<_>>());
                let run_load = move || load_generator::run(address, &requests, 0..usize::MAX, CONNECTIONS, DURATION);
                let seen = tokio::task::spawn_blocking(run_load).await??;
                let pages_per_s = seen.requests as f64 / seen.seconds;
                all.push(ListMeasurement { materials: *materials, round, is_anywhere, pages_per_s, seen });
            }
        }
    }
    Ok(all)
}

/// The first page, or pages whose cursors are spread evenly over the list.
fn pages(materials: u32, is_anywhere: bool) -> Box<dyn Iterator<Item = GetRequest>> {
    let first = format!("/v1/materials?limit={PAGE}");
    if !is_anywhere {
        return Box::new(std::iter::once(GetRequest::from(first)));
    }
    // Materials are counted from 1, and listed with the newest first.
    let last = materials.saturating_sub(PAGE).max(1);
    Box::new((0..PAGES).map(move |number| {
        let sequence = u64::from(PAGE) + u64::from(last) * u64::from(number) / u64::from(PAGES);
        let key = MaterialsByAge::encode(&sequence);
        let cursor: String = key.iter().map(|byte| format!("{byte:02x}")).collect();
        GetRequest::from(format!("{first}&cursor={cursor}"))
    }))
}
