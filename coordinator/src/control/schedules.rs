//! Fires due schedules on the leader. The state machine ensures that each occurrence fires only once.

use crate::{
    core::{
        command::{Begins, Command, Work},
        schedules::{begins, due, is_missed, next, prepare},
        tables::ScheduleRecord,
        view::ViewError,
    },
    raft::Group,
};
use microtome_proto::{Timestamp, protocol};
use std::{sync::Arc, time::Duration};
use tokio::time::{MissedTickBehavior, interval};
use tokio_util::sync::CancellationToken;

const LOOK_EVERY: Duration = Duration::from_secs(1);

/// Fires due schedules whenever this coordinator is the leader.
pub(crate) async fn begin(group: Arc<Group>, stop: CancellationToken) {
    let mut tick = interval(LOOK_EVERY);
    tick.set_missed_tick_behavior(MissedTickBehavior::Delay);
    loop {
        tokio::select! {
            () = stop.cancelled() => return,
            _ = tick.tick() => {}
        }
        if group.leads_in_term().is_none() || group.protocol() < protocol::PIPELINES {
            continue;
        }
        if let Err(error) = begin_due(&group).await {
            tracing::error!(%error, "cannot read the state");
        }
    }
}

async fn begin_due(group: &Group) -> Result<(), ViewError> {
    let at = Timestamp::now();
    for (due, schedule, record) in group.read(|view| due(view, at))? {
        let begins = match is_missed(&record, due, at) {
            true => Begins::Nothing { reason: format!("no coordinator led at {due}") },
            false => selected(group, &record).await?,
        };
        let (next_at, triggers) = (next(&record, at), record.triggers);
        let command = Work::Fire { schedule: schedule.clone(), due: Some(due), next_at, triggers, begins };
        if let Err(error) = group.propose(Command::Work(command)).await {
            tracing::warn!(%schedule, %error, "cannot fire a schedule until there is a leader");
        }
    }
    Ok(())
}

/// Selects what a schedule would start now. Releases the state between search steps.
pub(crate) async fn selected(group: &Group, record: &ScheduleRecord) -> Result<Begins, ViewError> {
    let mut selection = match group.read(|view| prepare(view, record))? {
        Ok(selection) => selection,
        Err(reason) => return Ok(Begins::Nothing { reason }),
    };
    while group.read(|view| selection.step(view))? {
        tokio::task::yield_now().await;
    }
    Ok(begins(selection, record))
}
