//! Appends entries to the audit log and to its hash chain.

use super::{events::AuditEvent, names::Names};
use crate::{
    data::{
        encoding::stored_records::StateError,
        records::{
            actor::Actor,
            audit::{Audit, AuditChain, AuditRecord, ChainRecord},
        },
        state::{reader::TableReader as _, since, transaction::StateTransaction},
    },
    storage::cluster::id_allocation::meta,
};
use microtome_proto::{
    Timestamp,
    audit::{AuditHead, ChainedEntry},
    limits::AUDIT_MAX,
    protocol::TICKETS,
};

/// Stands between the maker of a ticket and the application's user in `by_name`. The hash takes no further field.
pub(super) const FOR_USER: &str = " for ";
/// The length of the log in version 0.6.0, which applies until all coordinators are upgraded.
const FORMER_AUDIT_MAX: u64 = 100_000;

/// The actor of what the cluster does by itself.
pub(crate) fn automatic() -> Actor {
    Actor { name: "(automatic)".to_owned(), user: None, address: String::new() }
}

/// Appends an entry, with the names that its actor and its object have now or had before this command.
pub(crate) fn append(
    txn: &mut StateTransaction<'_>,
    at: Timestamp,
    by: Actor,
    event: AuditEvent,
) -> Result<(), StateError> {
    let mut meta = meta(txn)?;
    meta.audit_last += 1;
    let sequence = meta.audit_last;
    let protocol = meta.protocol();
    let material_last = meta.material_last;
    txn.put_meta(meta)?;
    let Actor { name: by, user, address } = by;
    let AuditEvent { action, object, detail } = event;
    let mut entry =
        ChainedEntry { sequence, at, by, address, act: action.into_owned(), object, detail, ..ChainedEntry::default() };
    if protocol >= since::AUDIT_CHAIN {
        Names::during(txn).add_to(&mut entry)?;
        if let Some(user) = user
            && protocol >= TICKETS
        {
            let maker = if entry.by_name.is_empty() { &entry.by } else { &entry.by_name };
            entry.by_name = format!("{maker}{FOR_USER}{user}");
        }
        extend_chain(txn, &mut entry, material_last)?;
    } else {
        // Older coordinators drop the oldest entry of a full log, and all must reach the same state.
        let len_max = if protocol >= since::LONG_AUDIT_LOG { AUDIT_MAX } else { FORMER_AUDIT_MAX };
        if let Some(oldest) = sequence.checked_sub(len_max) {
            txn.remove::<Audit>(&oldest);
        }
    }
    txn.put::<Audit>(&sequence, &AuditRecord::of(entry))
}

fn extend_chain(
    txn: &mut StateTransaction<'_>,
    entry: &mut ChainedEntry,
    material_last: u64,
) -> Result<(), StateError> {
    let mut chain = txn.get_record::<AuditChain>(&())?.unwrap_or_else(|| {
        let lacks_older_entries = txn.scan_keys::<Audit>(&[], None).next().is_some();
        let last_older_material = if lacks_older_entries { material_last } else { 0 };
        ChainRecord { lacks_older_entries, last_older_material, ..ChainRecord::default() }
    });
    entry.previous = chain.head.hash;
    entry.hash = entry.compute_hash();
    chain.head = AuditHead { sequence: entry.sequence, hash: entry.hash.clone() };
    chain.entries_in_state += 1;
    txn.put::<AuditChain>(&(), &chain)
}

/// Appends an entry for an automatic action. Version 0.6.0 has no such entries.
pub(crate) fn append_automatic(
    txn: &mut StateTransaction<'_>,
    at: Timestamp,
    event: AuditEvent,
) -> Result<(), StateError> {
    if meta(txn)?.protocol() < since::AUDIT_OF_AUTOMATIC_ACTIONS {
        return Ok(());
    }
    append(txn, at, automatic(), event)
}
