//! Raises the cluster's protocol version at the end of a rolling upgrade.

use crate::{control::leader_timer::LeaderTimer, raft::RaftGroup};
use std::{sync::Arc, time::Duration};
use tokio_util::sync::CancellationToken;

const POLL_INTERVAL: Duration = Duration::from_millis(250);

/// Raises the protocol version once all coordinators support it. Runs until `stop` is cancelled.
pub(crate) async fn raise(group: Arc<RaftGroup>, stop: CancellationToken) {
    let mut timer = LeaderTimer::every(POLL_INTERVAL);
    while timer.tick(&group, &stop).await {
        stop.run_until_cancelled(Box::pin(group.raise_protocol())).await;
    }
}
