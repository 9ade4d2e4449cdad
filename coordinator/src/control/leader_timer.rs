//! Paces the periodic work that only the leader does. There is no timer without a job, so all such work reports to `status`.

use super::Control;
use crate::core::{
    data::records::background::{Failure, Job, Severity},
    storage::cluster::role::is_standby,
};
use std::{fmt::Display, time::Duration};
use tokio::time::{Interval, MissedTickBehavior, interval};
use tokio_util::sync::CancellationToken;

pub(crate) struct LeaderTimer<'a> {
    control: &'a Control,
    job: Job,
    ticks: Interval,
    /// Whether a round has begun in which nothing has failed.
    is_succeeding: bool,
}

impl<'a> LeaderTimer<'a> {
    pub(crate) fn every(period: Duration, control: &'a Control, job: Job) -> Self {
        let mut ticks = interval(period);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        Self { control, job, ticks, is_succeeding: false }
    }

    /// Like [`Self::tick`], for work that a standby leaves to the first site.
    pub(crate) async fn tick_in_charge(&mut self, stop: &CancellationToken) -> bool {
        while self.tick(stop).await {
            if !matches!(self.control.group.read(is_standby), Ok(true)) {
                return true;
            }
            self.is_succeeding = false;
            self.control.jobs.forget(&self.job);
        }
        false
    }

    /// Ends a round, and waits for the next tick at which this coordinator is the leader. Returns `false` once `stop` is cancelled.
    pub(crate) async fn tick(&mut self, stop: &CancellationToken) -> bool {
        if std::mem::take(&mut self.is_succeeding) {
            self.control.jobs.note(&self.job, Ok(()));
        }
        while stop.run_until_cancelled(self.ticks.tick()).await.is_some() {
            if self.control.group.leads_in_term().is_some() && self.control.group.is_migrated() {
                self.is_succeeding = true;
                return true;
            }
        }
        false
    }

    /// Makes an error the outcome of this round.
    pub(crate) fn check<T>(&mut self, result: Result<T, impl Display>) -> Option<T> {
        if let Err(error) = &result {
            self.fail(Failure::new(Severity::Doubt, error));
        }
        result.ok()
    }

    pub(crate) fn fail(&mut self, failure: Failure) {
        self.is_succeeding = false;
        self.control.jobs.note(&self.job, Err(failure));
    }
}

impl Drop for LeaderTimer<'_> {
    fn drop(&mut self) {
        if std::thread::panicking() {
            self.fail(Failure::fault("it has crashed, and stays off until the coordinator is restarted"));
        } else {
            self.control.jobs.forget(&self.job);
        }
    }
}
