//! Ends the uploads that cannot be resumed and whose node is down, so that they hold no quota. A node that runs ends
//! them itself.

use super::records::IncomingReplicas;
use crate::{
    apply_error::ApplyError,
    command::Command,
    deletions::commands::DeletionCommand,
    materials::{records::Materials, write_record::discard},
    plan_context::PlanContext,
    state::{
        key_encoding,
        reader::{StateError, TableReader as _},
        transaction::StateTransaction,
    },
};
use microtome_proto::{Generation, MaterialId, Timestamp};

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

/// Its sender is answered only after the state has the whole file, so nothing that was acknowledged is lost.
pub(crate) fn end(
    txn: &mut StateTransaction<'_>,
    at: Timestamp,
    material: &MaterialId,
    generation: Generation,
) -> Result<(), ApplyError> {
    if let Some(file) = txn.get_record::<Materials>(material)?
        && file.blake3.is_none()
        && file.uploaded_to().is_some_and(|replica| replica.generation == generation)
    {
        discard(txn, at, material)?;
    }
    Ok(())
}
