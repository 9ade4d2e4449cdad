//! Applies the audit log's own commands.

use super::files;
use crate::{
    changes::old_data::audit_entries::chain_older_entries,
    data::{
        commands::{apply_error::ApplyResult, audit::AuditCommand, outcome::Outcome},
        state::transaction::StateTransaction,
    },
    safekeeping::audit::{reads, run_inputs},
};
use microtome_proto::Timestamp;

pub(crate) fn apply(txn: &mut StateTransaction<'_>, at: Timestamp, command: &AuditCommand) -> ApplyResult {
    match command {
        AuditCommand::ChainOlderEntries { older } => chain_older_entries(txn, at, older)?,
        AuditCommand::MoveToFile { file } => files::move_entries(txn, at, file)?,
        AuditCommand::ContinueFolder => run_inputs::continue_folder(txn)?,
        AuditCommand::RecordReads { reads } => reads::record(txn, at, reads)?,
    }
    Ok(Outcome::Done)
}
