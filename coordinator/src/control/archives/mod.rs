//! The leader's work on archives. Only nodes have access to them.

mod jobs;
mod probes;
mod reads;
mod recovery;
mod scrub;
mod tasks;

use super::{Control, leader_timer::LeaderTimer};
use crate::core::{
    data::{commands::command::Command, records::background::Job},
    safekeeping::archive::policy::{ArchivePolicy, find_unused},
};
use futures_util::future::{join, join_all};
use jobs::ArchiveKeeper;
use microtome_proto::Timestamp;
use std::{sync::Arc, time::Duration};
use tokio_util::sync::CancellationToken;

/// Interval between the steps of a search for unused materials.
const STEP_INTERVAL: Duration = Duration::from_secs(1);
const SEARCH_PAUSE_MAX: Duration = Duration::from_secs(3_600);

pub(crate) async fn run(control: Arc<Control>, policies: Vec<ArchivePolicy>, stop: CancellationToken) {
    let keeper = ArchiveKeeper::new(&control, &policies, &stop);
    let watch = |policy| join(keeper.probe_regularly(policy), keeper.scrub_regularly(policy));
    let all = async {
        tokio::join!(
            archive_unused(&control, &policies, &stop),
            tasks::execute(&keeper),
            join_all(policies.iter().map(watch)),
            keeper.recheck_damage(),
            keeper.watch_removed_archives(),
        )
    };
    stop.run_until_cancelled(Box::pin(all)).await;
}

async fn archive_unused(control: &Control, policies: &[ArchivePolicy], stop: &CancellationToken) {
    let Some(shortest) = policies.iter().filter_map(|policy| policy.after).min() else { return };
    let mut timer = LeaderTimer::every(STEP_INTERVAL, control, Job::upkeep("Looking for files to archive"));
    let mut cursor = None;
    while timer.tick(stop).await {
        let found = control.group.read(|view| find_unused(view, policies, Timestamp::now(), cursor.as_ref()));
        let commands;
        (commands, cursor) = timer.check(found).unwrap_or_default();
        if !commands.is_empty() {
            control.propose_planned(commands.into_iter().map(Command::Archive).collect()).await;
        }
        if cursor.is_none() {
            stop.run_until_cancelled(tokio::time::sleep(SEARCH_PAUSE_MAX.min(shortest / 10))).await;
        }
    }
}
