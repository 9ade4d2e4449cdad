//! Fires due schedules on the leader. The state machine ensures that each occurrence fires only once.

use super::Control;
use crate::{
    control::leader_timer::LeaderTimer,
    core::{
        compute::{
            batches::selection::BatchSelection,
            runs::lost_rights::stopped,
            schedules::{
                due::{due, is_missed, next, prepare, scheduled_action},
                obstacles::{
                    CLOCK_CORRECTED, MISSED, failing_runs, has_lost_its_owner, is_obstacle, is_too_far_ahead,
                    lacks_node,
                },
            },
            selection::Selected,
        },
        data::{
            commands::{
                command::Command,
                pipelines::{PipelineCommand, ScheduledAction},
            },
            encoding::stored_records::StateError,
            records::{
                background::{Failure, Job},
                schedules::{HandledArrivals, ScheduleRecord, Schedules},
            },
            state::{pagination::PresentError, reader::TableReader as _},
        },
        people::access::Action,
        safekeeping::recovery::review::restore_state,
    },
};
use microtome_proto::{ScheduleId, Timestamp};
use std::{
    sync::Arc,
    time::{Duration, Instant},
};
use tokio_util::sync::CancellationToken;

const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// So that a schedule is known to have stopped before the night in which it is missed.
const CHECK_INTERVAL: Duration = Duration::from_secs(5);

/// Fires due schedules, and checks the others, whenever this coordinator is the leader.
pub(crate) async fn run(control: Arc<Control>, stop: CancellationToken) {
    let mut timer = LeaderTimer::every(POLL_INTERVAL, &control, Job::upkeep("Looking for due schedules"));
    let mut next_check = Instant::now();
    while timer.tick_in_charge(&stop).await {
        timer.check(fire_due(&control).await);
        let now = Instant::now();
        if now >= next_check {
            timer.check(check_all(&control).await);
            // The checks take at most a tenth of the time.
            next_check = now + CHECK_INTERVAL.max(now.elapsed() * 10);
        }
    }
}

async fn fire_due(control: &Control) -> Result<(), StateError> {
    let at = Timestamp::now();
    for (due, id, record) in control.group.read(|view| due(view, at))? {
        if awaits_review(control, &record)? {
            continue;
        }
        let action = if is_missed(&record, due, at) {
            nothing(format!("{MISSED} {due}"))
        } else {
            select_action(control, &id, &record).await?
        };
        fire(control, &id, &record, action).await?;
    }
    Ok(())
}

/// It may have been stopped since the backup, and would overwrite newer results.
fn awaits_review(control: &Control, record: &ScheduleRecord) -> Result<bool, StateError> {
    let restore = control.group.read(restore_state)?;
    Ok(restore.awaits_review && Some(record.created_at) < restore.restored_at)
}

async fn fire(
    control: &Control,
    id: &ScheduleId,
    record: &ScheduleRecord,
    (action, handled): (ScheduledAction, HandledArrivals),
) -> Result<(), StateError> {
    let next_at = next(record, Timestamp::now());
    let command = PipelineCommand::Fire {
        schedule: id.clone(),
        due: record.next_at,
        next_at,
        triggers: record.triggers,
        action,
        handled,
    };
    if let Err(error) = control.group.propose(Command::Pipeline(command)).await {
        tracing::warn!(schedule = %id, %error, "cannot fire a schedule until there is a leader");
    }
    if let Some(fired) = control.group.read(|view| view.get_record::<Schedules>(id))? {
        note(control, id, record, fired.obstacle());
    }
    Ok(())
}

fn note(control: &Control, id: &ScheduleId, record: &ScheduleRecord, obstacle: Option<&str>) {
    let lack = control.with_snapshot(|snapshot| lacks_node(&snapshot, record)).unwrap_or_default();
    let outcome = if let Some(obstacle) = obstacle.or(lack.as_deref()) {
        Err(Failure::fault(obstacle))
    } else if let Ok(Some(failure)) = control.group.read(|view| failing_runs(view, record)) {
        Err(failure)
    } else {
        Ok(())
    };
    control.jobs.note(&Job::schedule(id, &record.definition.name), outcome);
}

async fn check_all(control: &Control) -> Result<(), StateError> {
    let all: Vec<_> = control.group.read(|view| view.scan_keys::<Schedules>(&[], None).collect::<Result<_, _>>())?;
    for id in all {
        if let Some(record) = control.group.read(|view| view.get_record::<Schedules>(&id))?
            && !awaits_review(control, &record)?
        {
            check(control, &id, &record).await?;
        }
        tokio::task::yield_now().await;
    }
    Ok(())
}

async fn check(control: &Control, id: &ScheduleId, record: &ScheduleRecord) -> Result<(), StateError> {
    let now = Timestamp::now();
    if record.disabled {
        if control.group.read(|view| has_lost_its_owner(view, record))? {
            note(control, id, record, Some("it was disabled, and its owner's account is deleted"));
        } else {
            control.jobs.forget(&Job::schedule(id, &record.definition.name));
        }
        return Ok(());
    }
    let is_far_ahead = is_too_far_ahead(record, now);
    if is_far_ahead && record.trigger().is_none() {
        return fire(control, id, record, nothing(CLOCK_CORRECTED.to_owned())).await;
    }
    if record.obstacle().is_none() && !is_far_ahead {
        note(control, id, record, control.group.read(|view| prepare(view, record, now))?.err().as_deref());
        return Ok(());
    }
    match select_action(control, id, record).await? {
        (ScheduledAction::Nothing { reason }, _) if is_obstacle(&reason) => note(control, id, record, Some(&reason)),
        // The event that it has missed does not come again.
        action if record.trigger().is_some() => fire(control, id, record, action).await?,
        _ => note(control, id, record, None),
    }
    Ok(())
}

/// Selects what a schedule would start now. Releases the state between search steps.
pub(crate) async fn select_action(
    control: &Control,
    id: &ScheduleId,
    record: &ScheduleRecord,
) -> Result<(ScheduledAction, HandledArrivals), StateError> {
    let group = &control.group;
    let mut selection = match group.read(|view| prepare(view, record, Timestamp::now()))? {
        Ok(selection) => selection,
        Err(reason) => return Ok(nothing(reason)),
    };
    selection.schedule = Some(id.clone());
    let selected = match selected_files(control, &selection).await {
        Ok(selected) => selected,
        Err(PresentError::State(error)) => return Err(error),
        Err(PresentError::Query(problem)) => return Ok(nothing(problem.detail)),
    };
    let mut selection = control.collect(selection, selected).await?;
    let handled = std::mem::take(&mut selection.handled);
    Ok(match group.read(|view| selection.decide(view))? {
        Ok(_) => (scheduled_action(selection, record), handled),
        Err(refusal) => nothing(stopped(refusal)),
    })
}

async fn selected_files(control: &Control, batch: &BatchSelection) -> Result<Selected, PresentError> {
    let Some(selector) = batch.scheduled_selector()? else { return Ok(Selected::default()) };
    control.select(&batch.caller, Action::Analyse, selector).await
}

fn nothing(reason: String) -> (ScheduledAction, HandledArrivals) {
    (ScheduledAction::Nothing { reason }, HandledArrivals::default())
}
