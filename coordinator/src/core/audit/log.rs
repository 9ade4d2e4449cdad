//! Stores the entries of the audit log.

use super::events::AuditEvent;
use crate::core::{
    cluster::id_allocation::{meta, next_counter},
    command::Actor,
    state::{
        key_encoding,
        reader::StateError,
        tables::{is_default, table},
        transaction::StateTransaction,
    },
};
use microtome_proto::{Timestamp, limits::AUDIT_MAX, protocol};
use serde::{Deserialize, Serialize};

/// An audit log entry.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AuditRecord {
    pub at: Timestamp,
    /// See [`Actor`].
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

/// The length of the log in version 0.6.0, which applies until all coordinators are upgraded.
const FORMER_AUDIT_MAX: u64 = 100_000;
/// The actor of automatic actions.
const AUTOMATIC: &str = "(automatic)";

/// Appends an entry and removes the oldest one if the log is full.
pub(crate) fn append(
    txn: &mut StateTransaction<'_>,
    at: Timestamp,
    by: Actor,
    event: AuditEvent,
) -> Result<(), StateError> {
    let sequence = next_counter(txn, |meta| &mut meta.audit_last)?;
    let AuditEvent { action, object, detail } = event;
    txn.put::<Audit>(
        &sequence,
        &AuditRecord { at, by: by.name, address: by.address, act: action.into_owned(), object, detail },
    )?;
    let is_upgraded = sequence > FORMER_AUDIT_MAX && meta(txn)?.protocol() >= protocol::RECOVERY;
    if let Some(oldest) = sequence.checked_sub(if is_upgraded { AUDIT_MAX } else { FORMER_AUDIT_MAX }) {
        txn.remove::<Audit>(&oldest);
    }
    Ok(())
}

/// Appends an entry for an automatic action. Version 0.6.0 has no such entries.
pub(crate) fn append_automatic(
    txn: &mut StateTransaction<'_>,
    at: Timestamp,
    event: AuditEvent,
) -> Result<(), StateError> {
    if meta(txn)?.protocol() < protocol::RECOVERY {
        return Ok(());
    }
    append(txn, at, Actor { name: AUTOMATIC.to_owned(), address: String::new() }, event)
}
