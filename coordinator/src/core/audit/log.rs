//! Stores and lists an entry for each command with an actor. Automatic commands are not logged.

use super::command_events::describe;
use crate::core::{
    cluster::id_allocation::next_counter,
    command::Proposal,
    listing::pagination::{PresentError, page},
    outcome::Outcome,
    state::{
        key_encoding,
        reader::StateError,
        tables::{is_default, table},
        transaction::StateTransaction,
    },
    views::ClusterSnapshot,
};
use microtome_proto::{
    Timestamp,
    account::AuditEntry,
    limits::AUDIT_MAX,
    page::{Page, PageQuery},
};
use serde::{Deserialize, Serialize};

/// An audit log entry.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AuditRecord {
    pub at: Timestamp,
    /// See [`Actor`](crate::core::command::Actor).
    pub by: String,
    /// The client address, if known.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub address: String,
    /// The action, such as `delete_material`.
    pub act: String,
    /// Id or name of the affected object.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub object: String,
    /// Additional information, such as `case case-7, 25 GB`.
    #[serde(default, skip_serializing_if = "is_default")]
    pub detail: String,
}
table!(
    /// The audit log, newest first.
    Audit, b'A', u64 => AuditRecord,
    |sequence| key_encoding::newest_first(*sequence), |bytes| key_encoding::decode_newest_first(bytes)
);

impl ClusterSnapshot<'_> {
    /// Lists the audit log, newest first.
    ///
    /// # Errors
    /// See [`Self::users`].
    pub fn audit(&self, query: &PageQuery) -> Result<Page<AuditEntry>, PresentError> {
        let (entries, next_cursor) = page::<Audit>(self.view, query)?;
        let convert = |(sequence, entry): (u64, AuditRecord)| AuditEntry {
            sequence,
            at: entry.at,
            by: entry.by,
            address: entry.address,
            act: entry.act,
            object: entry.object,
            detail: entry.detail,
        };
        Ok(Page { items: entries.into_iter().map(convert).collect(), next_cursor })
    }
}

/// Appends an entry and removes the oldest one if the log is full.
pub(crate) fn append_audit_entry(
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
