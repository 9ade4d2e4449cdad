//! Finds the slides that were made of a series, wherever they are now.

use super::{inbox::Destination, publish::POLL_INTERVAL};
use crate::replicas::store::ReplicaStore;
use anyhow::ensure;
use microtome_client::Client;
use microtome_proto::{arrival::ArrivedFile, token::Transfer};
use std::{
    collections::{BTreeMap, HashSet},
    time::{Duration, Instant},
};

/// A sender that always uses the same UIDs has any number.
const COMPARED_MAX: usize = 20;
const COMPARISON_TIMEOUT: Duration = Duration::from_secs(60);

pub(super) struct StoredSlide {
    pub(super) number: u32,
    pub(super) arrived: ArrivedFile,
    /// Empty if it has lost its replicas.
    pub(super) files: HashSet<String>,
}

/// The latest comes last.
pub(super) async fn stored_slides(store: &ReplicaStore, to: &Destination) -> anyhow::Result<Vec<StoredSlide>> {
    let client = &store.client;
    let mut numbered = under(client, &to.space, &to.key_prefix).await?;
    if numbered.is_empty()
        && let Some(prefix) = &to.earlier_key_prefix
        && let Some((number, slide)) = under(client, &to.space, prefix).await?.pop_last()
        && client.material(&slide.material).await?.name == to.name
    {
        numbered.insert(number, slide);
    }
    let skipped = numbered.len().saturating_sub(COMPARED_MAX);
    let mut slides = Vec::new();
    for (number, arrived) in numbered.into_iter().skip(skipped) {
        let mut files = HashSet::new();
        if arrived.is_present {
            let client = store.client_for(Transfer::Fetch, &arrived.material).await?;
            files.extend(client.slide_files(&arrived.material).await?.files.into_iter().map(|file| file.path));
        }
        slides.push(StoredSlide { number, arrived, files });
    }
    Ok(slides)
}

/// Returns the most complete slide of each number.
async fn under(client: &Client, space: &str, prefix: &str) -> anyhow::Result<BTreeMap<u32, ArrivedFile>> {
    let number = |key: &str| key.strip_prefix(prefix)?.strip_suffix(".zip")?.parse().ok();
    let start = Instant::now();
    loop {
        let mut arrived = client.all_arrivals(space, prefix).await?;
        if !arrived.iter().any(|file| file.is_settling && file.is_present) {
            arrived.sort_by_key(|file| file.size);
            return Ok(arrived.into_iter().filter_map(|file| Some((number(&file.key)?, file))).collect());
        }
        ensure!(start.elapsed() < COMPARISON_TIMEOUT, "its slide is still being compared with the earlier one");
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}
