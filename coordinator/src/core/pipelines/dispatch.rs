//! Dispatches commands for pipelines, run control, batches, schedules and notifications.

use super::{apply, commands::PipelineCommand};
use crate::core::{
    apply_error::ApplyResult,
    batches, notifications,
    outcome::Outcome,
    runs::{self, pausing, shards},
    schedules,
    state::transaction::StateTransaction,
};
use microtome_proto::Timestamp;

pub(crate) fn apply(txn: &mut StateTransaction<'_>, at: Timestamp, command: &PipelineCommand) -> ApplyResult {
    match command {
        PipelineCommand::Install { request, package } => apply::install(txn, at, request.as_deref(), package),
        PipelineCommand::Uninstall { pipeline } => apply::uninstall(txn, at, pipeline),
        PipelineCommand::Pause { run } => pausing::pause(txn, run),
        PipelineCommand::Resume { run } => pausing::resume(txn, run),
        PipelineCommand::Finalizing { run, attempt } => runs::apply::finalizing(txn, run, *attempt),
        PipelineCommand::Split { run, shards } => shards::split(txn, at, run, *shards),
        PipelineCommand::Batch { request, batch } => batches::apply::create(txn, at, request.as_deref(), batch),
        PipelineCommand::CancelBatch { batch } => batches::apply::cancel(txn, at, batch),
        PipelineCommand::Schedule { request, definition, owner, next_at } => {
            schedules::apply::create(txn, at, request.as_deref(), definition, owner.as_ref(), *next_at)
        }
        PipelineCommand::SetSchedule { schedule, enabled, next_at } => {
            schedules::apply::set(txn, at, schedule, *enabled, *next_at)
        }
        PipelineCommand::Unschedule { schedule } => schedules::apply::delete(txn, schedule),
        PipelineCommand::Fire { schedule, due, next_at, triggers, action } => schedules::apply::fire(
            txn,
            at,
            schedule,
            &schedules::apply::Occurrence { due: *due, next_at: *next_at, triggers: *triggers },
            action,
        ),
        PipelineCommand::Notify { to, subject } => {
            notifications::enqueue(txn, at, to, subject)?;
            Ok(Outcome::Done)
        }
        PipelineCommand::NotificationSent { message } => notifications::mark_sent(txn, *message),
        PipelineCommand::NotificationFailed { message, due_at } => notifications::retry_later(txn, *message, *due_at),
    }
}
