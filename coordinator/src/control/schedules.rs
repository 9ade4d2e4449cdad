//! Fires due schedules on the leader. The state machine ensures that each occurrence fires only once.

use crate::{
    control::leader_timer::LeaderTimer,
    core::{
        command::Command,
        pipelines::commands::{PipelineCommand, ScheduledAction},
        recovery::review::restore_state,
        runs::lost_rights::stopped,
        schedules::{
            due::{due, is_missed, next, prepare, scheduled_action},
            owed::HandledArrivals,
            records::ScheduleRecord,
        },
        state::reader::StateError,
    },
    raft::RaftGroup,
};
use microtome_proto::{ScheduleId, Timestamp};
use std::{sync::Arc, time::Duration};
use tokio_util::sync::CancellationToken;

const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// Fires due schedules whenever this coordinator is the leader.
pub(crate) async fn run(group: Arc<RaftGroup>, stop: CancellationToken) {
    let mut timer = LeaderTimer::every(POLL_INTERVAL);
    while timer.tick_in_charge(&group, &stop).await {
        if let Err(error) = fire_due(&group).await {
            tracing::error!(%error, "cannot read the state");
        }
    }
}

async fn fire_due(group: &RaftGroup) -> Result<(), StateError> {
    let at = Timestamp::now();
    let restore = group.read(restore_state)?;
    for (due, schedule, record) in group.read(|view| due(view, at))? {
        // It may have been stopped since the backup, and would overwrite newer results.
        if restore.awaits_review && Some(record.created_at) < restore.restored_at {
            continue;
        }
        let (action, handled) = if is_missed(&record, due, at) {
            nothing(format!("no coordinator led at {due}"))
        } else {
            select_action(group, &schedule, &record).await?
        };
        let (next_at, triggers) = (next(&record, at), record.triggers);
        let command =
            PipelineCommand::Fire { schedule: schedule.clone(), due: Some(due), next_at, triggers, action, handled };
        if let Err(error) = group.propose(Command::Pipeline(command)).await {
            tracing::warn!(%schedule, %error, "cannot fire a schedule until there is a leader");
        }
    }
    Ok(())
}

/// Selects what a schedule would start now. Releases the state between search steps.
pub(crate) async fn select_action(
    group: &RaftGroup,
    id: &ScheduleId,
    record: &ScheduleRecord,
) -> Result<(ScheduledAction, HandledArrivals), StateError> {
    let mut selection = match group.read(|view| prepare(view, record, Timestamp::now()))? {
        Ok(selection) => selection,
        Err(reason) => return Ok(nothing(reason)),
    };
    selection.include_owed(id);
    while group.read(|view| selection.step(view))? {
        tokio::task::yield_now().await;
    }
    let handled = std::mem::take(&mut selection.handled);
    Ok(match group.read(|view| selection.decide(view))? {
        Ok(_) => (scheduled_action(selection, record), handled),
        Err(refusal) => nothing(stopped(refusal)),
    })
}

fn nothing(reason: String) -> (ScheduledAction, HandledArrivals) {
    (ScheduledAction::Nothing { reason }, HandledArrivals::default())
}
