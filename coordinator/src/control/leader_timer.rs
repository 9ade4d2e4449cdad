//! Paces the periodic work that only the leader does.

use crate::{core::standby::records::is_standby, raft::RaftGroup};
use std::time::Duration;
use tokio::time::{Interval, MissedTickBehavior, interval};
use tokio_util::sync::CancellationToken;

pub(super) struct LeaderTimer(Interval);

impl LeaderTimer {
    pub(super) fn every(period: Duration) -> Self {
        let mut ticks = interval(period);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        Self(ticks)
    }

    /// Like [`Self::tick`], for work that a standby leaves to the first site.
    pub(super) async fn tick_in_charge(&mut self, group: &RaftGroup, stop: &CancellationToken) -> bool {
        while self.tick(group, stop).await {
            if !matches!(group.read(is_standby), Ok(true)) {
                return true;
            }
        }
        false
    }

    /// Waits for the next tick at which this coordinator is the leader. Returns `false` once `stop` is cancelled.
    pub(super) async fn tick(&mut self, group: &RaftGroup, stop: &CancellationToken) -> bool {
        while stop.run_until_cancelled(self.0.tick()).await.is_some() {
            if group.leads_in_term().is_some() {
                return true;
            }
        }
        false
    }
}
