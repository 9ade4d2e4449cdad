//! Finds the uploads that cannot be resumed and whose node is down.

use crate::{
    data::{
        commands::{command::Command, deletions::DeletionCommand},
        encoding::{key_encoding, stored_records::StateError},
        records::materials::{Materials, replicas::IncomingReplicas},
        state::reader::TableReader as _,
    },
    storage::nodes::plan_context::PlanContext,
};

pub(crate) fn plan(ctx: &PlanContext<'_>) -> Result<Vec<Command>, StateError> {
    let mut commands = Vec::new();
    // In a restored state, the upload may have been completed and acknowledged since the backup.
    if ctx.awaits_review {
        return Ok(commands);
    }
    for (node, _) in ctx.statuses.iter().filter(|(_, status)| status.is_member() && !status.counts()) {
        for entry in ctx.view.scan_records::<IncomingReplicas>(&key_encoding::node(node), None) {
            let ((_, material), incoming) = entry?;
            let is_cut = !incoming.copying
                && ctx.view.get_record::<Materials>(&material)?.is_some_and(|file| {
                    // A second node that has it all can still complete it.
                    file.is_single_request && file.arrived_blake3().is_none()
                });
            if is_cut && commands.len() < ctx.limits.commands_max {
                let generation = incoming.generation;
                commands.push(Command::Deletion(DeletionCommand::EndCutUpload { material, generation }));
            }
        }
    }
    Ok(commands)
}
