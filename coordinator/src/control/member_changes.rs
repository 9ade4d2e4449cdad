//! Finishes the changes of the coordinators that have begun.

use crate::{
    control::{Control, leader_timer::LeaderTimer},
    core::data::records::background::{Failure, Job},
};
use std::{sync::Arc, time::Duration};
use tokio_util::sync::CancellationToken;

const POLL_INTERVAL: Duration = Duration::from_millis(250);

/// Runs until `stop` is cancelled.
pub(crate) async fn finish(control: Arc<Control>, stop: CancellationToken) {
    let mut timer = LeaderTimer::every(POLL_INTERVAL, &control, Job::upkeep("Changing the coordinators"));
    while timer.tick(&stop).await {
        if let Some(Err(problem)) = stop.run_until_cancelled(Box::pin(control.group.finish_change())).await {
            timer.fail(Failure::fault(problem.detail));
        }
    }
}
