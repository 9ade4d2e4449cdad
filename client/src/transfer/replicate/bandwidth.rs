//! Follows the source's limit on the bandwidth of replication.

use crate::{BandwidthLimit, Client};
use std::{sync::Arc, time::Duration};
use tokio::time::sleep;
use tokio_util::task::AbortOnDropHandle;

/// How often the source is asked for its bandwidth limit.
const LIMIT_INTERVAL: Duration = Duration::from_secs(3);

/// Keeps `limit` at the source's setting until the handle is dropped.
pub(super) async fn follow_limit(source: Client, limit: Arc<BandwidthLimit>) -> AbortOnDropHandle<()> {
    update_limit(&source, &limit).await;
    AbortOnDropHandle::new(tokio::spawn(async move {
        loop {
            sleep(LIMIT_INTERVAL).await;
            update_limit(&source, &limit).await;
        }
    }))
}

/// Keeps the last limit if the source does not tell it.
async fn update_limit(source: &Client, limit: &BandwidthLimit) {
    if let Ok(bandwidth) = source.bandwidth().await {
        limit.set(bandwidth.replicate);
    }
}
