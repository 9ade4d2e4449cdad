//! Raises the cluster's protocol version at the end of a rolling upgrade.

use crate::raft::RaftGroup;
use std::{sync::Arc, time::Duration};
use tokio::time::{MissedTickBehavior, interval};
use tokio_util::sync::CancellationToken;

const POLL_INTERVAL: Duration = Duration::from_millis(250);

/// Raises the protocol version once all coordinators support it. Runs until `stop` is cancelled.
pub(crate) async fn raise(group: Arc<RaftGroup>, stop: CancellationToken) {
    let mut tick = interval(POLL_INTERVAL);
    tick.set_missed_tick_behavior(MissedTickBehavior::Delay);
    loop {
        tokio::select! {
            () = stop.cancelled() => return,
            _ = tick.tick() => {}
        }
        if group.leads_in_term().is_some() {
            tokio::select! {
                () = stop.cancelled() => return,
                () = group.raise_protocol() => {}
            }
        }
    }
}
