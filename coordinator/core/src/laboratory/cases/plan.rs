//! Deletes the materials of deleted cases, a limited number per round. The case record is removed with the last one.

use crate::{
    data::{
        commands::{command::Command, deletions::DeletionCommand},
        encoding::{key_encoding, stored_records::StateError},
        records::{
            cases::{DeletedCases, MaterialsByCase},
            deletions::KeptCases,
        },
        state::reader::TableReader as _,
    },
    storage::nodes::plan_context::PlanContext,
};

pub(crate) fn plan(ctx: &PlanContext<'_>) -> Result<Vec<Command>, StateError> {
    let mut commands = Vec::new();
    for case in ctx.view.scan_keys::<DeletedCases>(&[], None) {
        let case = case?;
        let may_return = ctx.view.get_record::<KeptCases>(&case)?.is_some();
        for entry in ctx.view.scan_records::<MaterialsByCase>(&key_encoding::numbered(case.as_str()), None) {
            if commands.len() == ctx.limits.commands_max {
                return Ok(commands);
            }
            let material = entry?.1;
            commands.push(if may_return {
                Command::Deletion(DeletionCommand::FollowCase { material })
            } else {
                Command::DeleteMaterial { material }
            });
        }
    }
    Ok(commands)
}
