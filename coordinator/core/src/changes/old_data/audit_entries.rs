//! Gives the audit entries from before the hash chain one common hash.

use crate::{
    data::{
        encoding::stored_records::StateError,
        records::audit::{Audit, AuditChain},
        state::{
            reader::{StateReader, TableReader as _},
            transaction::StateTransaction,
        },
    },
    safekeeping::audit::{events::AuditEvent, log::append_automatic},
};
use microtome_proto::{
    Timestamp,
    audit::{CHAIN_OLDER_ENTRIES, OlderEntries},
};

/// Whether `ChainOlderEntries` is due.
pub fn lacks_older_entries(view: &dyn StateReader) -> Result<bool, StateError> {
    let has_entries = || view.scan_keys::<Audit>(&[], None).next().is_some();
    Ok(view.get_record::<AuditChain>(&())?.map_or_else(has_entries, |chain| chain.lacks_older_entries))
}

/// Hashes the entries from before the chain. Scans the whole log.
pub fn older_entries(view: &dyn StateReader) -> Result<OlderEntries, StateError> {
    let mut older = OlderEntries::default();
    for stored in view.scan_records::<Audit>(&[], None) {
        let (sequence, record) = stored?;
        if record.hash.is_empty() {
            older.add(&record.into_entry(sequence));
        }
    }
    Ok(older)
}

pub(crate) fn chain_older_entries(
    txn: &mut StateTransaction<'_>,
    at: Timestamp,
    older: &OlderEntries,
) -> Result<(), StateError> {
    if !lacks_older_entries(txn)? {
        return Ok(());
    }
    append_automatic(txn, at, AuditEvent::new(CHAIN_OLDER_ENTRIES, "").with(older.summary()))?;
    let mut chain = txn.get_record::<AuditChain>(&())?.unwrap_or_default();
    chain.lacks_older_entries = false;
    chain.entries_in_state += older.count;
    txn.put::<AuditChain>(&(), &chain)
}
