//! Dispatches commands for pipelines, run control, batches, schedules and notifications.

use super::{Applied, batches, messages, pipelines, runs, schedules};
use crate::core::{
    command::{Outcome, Work},
    draft::Draft,
};
use microtome_proto::Timestamp;

pub(super) fn apply(draft: &mut Draft<'_>, at: Timestamp, command: &Work) -> Applied {
    match command {
        Work::Install { request, package } => pipelines::install(draft, at, request.as_deref(), package),
        Work::Uninstall { pipeline } => pipelines::uninstall(draft, at, pipeline),
        Work::Pause { run } => runs::pause(draft, run),
        Work::Resume { run } => runs::resume(draft, run),
        Work::Finalizing { run, attempt } => runs::finalizing(draft, run, *attempt),
        Work::Part { run, parts } => runs::part(draft, at, run, *parts),
        Work::Batch { request, batch } => batches::create(draft, at, request.as_deref(), batch),
        Work::CancelBatch { batch } => batches::cancel(draft, at, batch),
        Work::Schedule { request, wanted, owner, next_at } => {
            schedules::create(draft, at, request.as_deref(), wanted, owner.as_ref(), *next_at)
        }
        Work::SetSchedule { schedule, enabled, next_at } => schedules::set(draft, at, schedule, *enabled, *next_at),
        Work::Unschedule { schedule } => schedules::delete(draft, schedule),
        Work::Fire { schedule, due, next_at, triggers, begins } => schedules::fire(
            draft,
            at,
            schedule,
            &schedules::Time { due: *due, next_at: *next_at, triggers: *triggers },
            begins,
        ),
        Work::Tell { to, subject } => {
            messages::post(draft, at, to, subject)?;
            Ok(Outcome::Done)
        }
        Work::Told { message } => messages::told(draft, *message),
        Work::NotTold { message, due_at } => messages::not_told(draft, *message, *due_at),
    }
}
