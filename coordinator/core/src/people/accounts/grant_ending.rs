//! Ends stored grants for good. Checking their parent would not be enough: a revoked token is forgotten once it has
//! expired, and a provider's user who was removed gets the same account again.

use crate::data::{
    encoding::stored_records::StateError,
    records::{
        schedules::Schedules,
        shares::{ShareRecord, Shares},
    },
    state::{reader::TableReader as _, since, transaction::StateTransaction},
};
use microtome_proto::{Timestamp, token::Parent};

pub(crate) fn end_children(
    txn: &mut StateTransaction<'_>,
    has_ended: impl Fn(&Parent) -> bool,
) -> Result<(), StateError> {
    if !since::has_grants(txn)? {
        return Ok(());
    }
    remove_where(txn, |share| has_ended(&share.parent()))?;
    for (id, mut schedule) in txn.scan_records::<Schedules>(&[], None).collect::<Result<Vec<_>, _>>()? {
        if has_ended(&schedule.parent) {
            schedule.parent.ends_at = Some(Timestamp::default());
            txn.put::<Schedules>(&id, &schedule)?;
        }
    }
    Ok(())
}

/// Removes the guest link whose own token was revoked.
pub(crate) fn end_guest_link(txn: &mut StateTransaction<'_>, token_hash: &str) -> Result<(), StateError> {
    remove_where(txn, |share| share.is_guest_link && share.token_hash == token_hash).map(drop)
}

/// Returns the shares that remain.
pub(crate) fn remove_where(
    txn: &mut StateTransaction<'_>,
    is_removed: impl Fn(&ShareRecord) -> bool,
) -> Result<Vec<ShareRecord>, StateError> {
    let mut kept = Vec::new();
    for (id, record) in txn.scan_records::<Shares>(&[], None).collect::<Result<Vec<_>, _>>()? {
        if is_removed(&record) { txn.remove::<Shares>(&id) } else { kept.push(record) }
    }
    Ok(kept)
}
