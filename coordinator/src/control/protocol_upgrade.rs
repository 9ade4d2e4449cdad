//! Raises the cluster's protocol version at the end of a rolling upgrade.

use crate::{
    control::{Control, leader_timer::LeaderTimer},
    core::data::records::background::Job,
};
use std::{sync::Arc, time::Duration};
use tokio_util::sync::CancellationToken;

const POLL_INTERVAL: Duration = Duration::from_millis(250);

/// Raises the protocol version once all coordinators support it. Runs until `stop` is cancelled.
pub(crate) async fn raise(control: Arc<Control>, stop: CancellationToken) {
    let mut timer = LeaderTimer::every(POLL_INTERVAL, &control, Job::upkeep("Watching for the end of an upgrade"));
    while timer.tick(&stop).await {
        stop.run_until_cancelled(Box::pin(control.group.raise_protocol())).await;
    }
}
