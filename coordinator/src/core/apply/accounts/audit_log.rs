//! Writes an audit log entry for each command with an actor. Automatic commands are not logged.

use super::super::next_counter;
use crate::core::{
    audit_event::describe,
    command::{Outcome, Proposal},
    state_reader::StateError,
    tables::{Audit, AuditRecord},
    transaction::StateTransaction,
};
use microtome_proto::limits::AUDIT_MAX;

/// Appends an entry and removes the oldest one if the log is full.
pub(in super::super) fn append_audit_entry(
    txn: &mut StateTransaction<'_>,
    proposal: &Proposal,
    outcome: &Outcome,
) -> Result<(), StateError> {
    let Some(actor) = &proposal.by else { return Ok(()) };
    let Some(event) = describe(&proposal.command, outcome) else { return Ok(()) };
    let sequence = next_counter(txn, |meta| &mut meta.audit_last)?;
    let record = AuditRecord {
        at: proposal.at,
        by: actor.name.clone(),
        address: actor.address.clone(),
        act: event.action.into_owned(),
        object: event.object,
        detail: event.detail,
    };
    txn.put::<Audit>(&sequence, &record)?;
    if let Some(oldest) = sequence.checked_sub(AUDIT_MAX) {
        txn.remove::<Audit>(&oldest);
    }
    Ok(())
}
