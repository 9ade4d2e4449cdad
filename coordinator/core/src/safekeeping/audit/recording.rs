//! Writes the entries for an applied command.

use super::{
    account_events::rank_of_new_user,
    command_events::coverage,
    events::{AuditEvent, Coverage},
    log::{append, automatic},
    name_index, run_inputs,
};
use crate::{
    data::{
        commands::{
            command::{Command, Proposal},
            outcome::Outcome,
        },
        encoding::stored_records::StateError,
        records::materials::Materials,
        state::{since, transaction::StateTransaction},
    },
    storage::cluster::id_allocation::meta,
};

/// Adds the entries for a command whose changes are in `txn`.
pub(crate) fn record(txn: &mut StateTransaction<'_>, proposal: &Proposal, outcome: &Outcome) -> Result<(), StateError> {
    let Proposal { at, by, command } = proposal;
    let coverage = coverage(command, outcome);
    // Servers repeat their commands until they see the result.
    if matches!(coverage, Coverage::Exempt(_) | Coverage::Unchanged) || (by.is_none() && !txn.has_changes()?) {
        return Ok(());
    }
    if meta(txn)?.protocol() < since::AUDIT_CHAIN {
        return by
            .clone()
            .zip(coverage.event_before_grants())
            .map_or(Ok(()), |(by, event)| append(txn, *at, by, event));
    }
    let by = by.clone().unwrap_or_else(automatic);
    run_inputs::remember_submitter(txn, outcome, &by)?;
    if let Coverage::Run(run, step) = coverage {
        run_inputs::record(txn, *at, run, step)?;
    } else if let Some(mut event) = coverage.event() {
        if let Some(rank) = rank_of_new_user(command)
            && meta(txn)?.protocol() >= since::AUDIT_OF_NEW_USERS_RANKS
        {
            event.detail.push_str(&rank);
        }
        if let Command::MoveToCase { material, .. } = command {
            run_inputs::record_moved_result(txn, *at, &by, material)?;
            for result in txn.changed_keys::<Materials>().iter().filter(|id| *id != material) {
                append(txn, *at, by.clone(), AuditEvent { object: result.to_string(), ..event.clone() })?;
            }
        }
        append(txn, *at, by, event)?;
    }
    match command {
        // The most frequent commands, which rename nothing.
        Command::CreateMaterial(_) | Command::RecordAccesses { .. } | Command::SetAttributes(_) => Ok(()),
        _ => name_index::update(txn),
    }
}
