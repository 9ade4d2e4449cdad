//! Keeps the state's period in step with the configuration, and ends the time of kept cases. Files end by expiry.

use crate::{
    data::{
        commands::{command::Command, deletions::DeletionCommand},
        encoding::stored_records::StateError,
        records::{cluster::Meta, deletions::KeptCasesByEnd},
        state::reader::TableReader as _,
    },
    storage::nodes::plan_context::PlanContext,
};

pub(crate) fn plan(ctx: &PlanContext<'_>) -> Result<Vec<Command>, StateError> {
    let meta = ctx.view.get_record::<Meta>(&())?.unwrap_or_default();
    let mut commands = Vec::new();
    let keep_s = Some(ctx.limits.keep_deleted_s);
    if meta.keep_deleted_s != keep_s {
        commands.push(Command::Deletion(DeletionCommand::SetPeriod { keep_s }));
    }
    if meta.suspends_expiry(ctx.at) {
        return Ok(commands);
    }
    for key in ctx.view.scan_keys::<KeptCasesByEnd>(&[], None).take(ctx.limits.commands_max) {
        let (until, case) = key?;
        if until > ctx.at {
            break;
        }
        commands.push(Command::Deletion(DeletionCommand::Purge { case: Some(case), materials: Vec::new() }));
    }
    Ok(commands)
}
