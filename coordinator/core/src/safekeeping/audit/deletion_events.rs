//! The entries of the commands for the trash.

#![deny(clippy::wildcard_enum_match_arm)]

use super::events::{
    AuditEvent,
    Coverage::{self, Entry, Exempt, OwnEntries},
};
use crate::data::commands::{deletions::DeletionCommand, outcome::Outcome};
use microtome_proto::wording::period;

pub(super) fn of_deletion(command: &DeletionCommand, outcome: &Outcome) -> Coverage<'static> {
    let mut fate = "for good".to_owned();
    if let Outcome::Deleted { deletion: Some(deletion) } = outcome {
        fate = deletion.to_string();
    }
    match command {
        DeletionCommand::SetPeriod { keep_s } => {
            Entry(AuditEvent::new("set_keep_deleted", "").with(keep_s.map_or_else(|| "none".to_owned(), period)))
        }
        DeletionCommand::DeleteFile { material, .. } => Entry(AuditEvent::new("delete_material", material).with(fate)),
        DeletionCommand::DeleteCase { case, .. } => Entry(AuditEvent::new("delete_case", case).with(fate)),
        DeletionCommand::FollowCase { material } => {
            Entry(AuditEvent::new("delete_material", material).with("with its case"))
        }
        DeletionCommand::Undo { .. }
        | DeletionCommand::TakeKeysBack { .. }
        | DeletionCommand::Purge { .. }
        | DeletionCommand::Erase { .. }
        | DeletionCommand::GiveWay { .. } => OwnEntries,
        DeletionCommand::DropStandIns { .. } => Exempt("deletes only replicas beyond the population"),
        DeletionCommand::EndCutUpload { .. } | DeletionCommand::EndConcatenation { .. } => {
            Exempt("ends an upload that was never complete")
        }
        DeletionCommand::LeaveSpace { .. } => Exempt("prepares the removal of a space, which has its entry"),
    }
}
