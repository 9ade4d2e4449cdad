//! Applies a schedule's occurrence, which the leader has proposed.

use crate::{
    changes::batches,
    compute::schedules::{
        apply::Occurrence,
        obstacles, owed,
        write_record::{require_schedule, store},
    },
    data::{
        commands::{
            apply_error::{ApplyError, ApplyResult, reject},
            outcome::Outcome,
            pipelines::ScheduledAction,
        },
        records::{
            batches::Batches,
            schedules::{HandledArrivals, ScheduleRecord},
        },
        state::{reader::TableReader as _, transaction::StateTransaction},
    },
};
use microtome_proto::{
    Code, ScheduleId, Timestamp,
    batch::{BatchState, Overlap},
    limits::BATCH_INPUTS_MAX,
};

pub(crate) fn fire(
    txn: &mut StateTransaction<'_>,
    at: Timestamp,
    schedule: &ScheduleId,
    &Occurrence { due, next_at, triggers }: &Occurrence,
    action: &ScheduledAction,
    handled: &HandledArrivals,
) -> ApplyResult {
    let before = require_schedule(txn, schedule)?;
    if due.is_some() && (before.disabled || before.next_at != due) {
        return reject(
            Code::StaleGeneration,
            format!("this occurrence of {schedule} has already fired or was cancelled"),
        );
    }
    // Fire again for events since the inputs were selected.
    let next_at = if before.triggers > triggers { Some(at) } else { next_at };
    let mut after = ScheduleRecord { next_at, queued: false, reason: None, ..before.clone() };
    owed::remove(txn, schedule, &handled.done)?;
    after.skipped += owed::remove(txn, schedule, &handled.skipped)?;
    let last = match &before.last_batch {
        Some(last) => txn.get_record::<Batches>(last)?.filter(|batch| batch.state == BatchState::Running),
        None => None,
    };
    // Unlike a cron time, an event does not recur, so it is never skipped.
    let overlap = match before.definition.overlap {
        Overlap::Skip if before.trigger().is_some() && due.is_some() => Overlap::Queue,
        overlap => overlap,
    };
    let started = match (action, last, overlap) {
        (ScheduledAction::Nothing { reason }, ..) => {
            after.reason = Some(reason.clone());
            None
        }
        (ScheduledAction::Batch { .. }, Some(_), Overlap::Skip) if due.is_none() => {
            return reject(Code::Conflict, format!("the previous batch of {schedule} has not finished"));
        }
        (ScheduledAction::Batch { .. }, Some(_), Overlap::Skip) => {
            after.reason = Some(obstacles::STILL_BUSY.to_owned());
            None
        }
        (ScheduledAction::Batch { .. }, Some(_), Overlap::Queue) => {
            after.queued = true;
            None
        }
        (ScheduledAction::Batch { batch }, last, _) => {
            if let (Some(_), Some(last)) = (last, &before.last_batch) {
                batches::apply::cancel(txn, at, last)?;
            }
            match batches::apply::start(txn, at, None, batch, Some(schedule.clone())) {
                Ok(id) => {
                    // No result of its own will show that such a file is done.
                    if batch.force || batch.together {
                        owed::remove(txn, schedule, &batch.inputs)?;
                        owed::remove_backlog(txn, schedule, batch.backlog.as_ref())?;
                    }
                    // Without a backlog, there may be more files than fit in one batch.
                    after.queued = before.trigger().is_some() && batch.inputs.len() >= BATCH_INPUTS_MAX;
                    Some(id)
                }
                // The occurrence still counts as fired.
                Err(ApplyError::Rejected(_, reason)) => {
                    after.reason = Some(reason);
                    None
                }
                Err(error) => return Err(error),
            }
        }
    };
    // Cancelling the previous batch may have changed the record.
    let before = require_schedule(txn, schedule)?;
    after.last_batch = started.clone().or(after.last_batch);
    store(txn, schedule, Some(&before), Some(&after))?;
    Ok(started.map_or(Outcome::Done, |batch| Outcome::Batch { batch }))
}
