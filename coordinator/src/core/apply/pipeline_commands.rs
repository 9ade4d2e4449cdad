//! Dispatches commands for pipelines, run control, batches, schedules and notifications.

use super::{ApplyResult, batches, notifications, pipelines, runs, schedules};
use crate::core::{
    command::{Outcome, PipelineCommand},
    transaction::StateTransaction,
};
use microtome_proto::Timestamp;

pub(super) fn apply(txn: &mut StateTransaction<'_>, at: Timestamp, command: &PipelineCommand) -> ApplyResult {
    match command {
        PipelineCommand::Install { request, package } => pipelines::install(txn, at, request.as_deref(), package),
        PipelineCommand::Uninstall { pipeline } => pipelines::uninstall(txn, at, pipeline),
        PipelineCommand::Pause { run } => runs::pause(txn, run),
        PipelineCommand::Resume { run } => runs::resume(txn, run),
        PipelineCommand::Finalizing { run, attempt } => runs::finalizing(txn, run, *attempt),
        PipelineCommand::Split { run, shards } => runs::split(txn, at, run, *shards),
        PipelineCommand::Batch { request, batch } => batches::create(txn, at, request.as_deref(), batch),
        PipelineCommand::CancelBatch { batch } => batches::cancel(txn, at, batch),
        PipelineCommand::Schedule { request, definition, owner, next_at } => {
            schedules::create(txn, at, request.as_deref(), definition, owner.as_ref(), *next_at)
        }
        PipelineCommand::SetSchedule { schedule, enabled, next_at } => {
            schedules::set(txn, at, schedule, *enabled, *next_at)
        }
        PipelineCommand::Unschedule { schedule } => schedules::delete(txn, schedule),
        PipelineCommand::Fire { schedule, due, next_at, triggers, action } => schedules::fire(
            txn,
            at,
            schedule,
            &schedules::Occurrence { due: *due, next_at: *next_at, triggers: *triggers },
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
