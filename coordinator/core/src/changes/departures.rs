//! Records that a file leaves its address, and keeps the policies of its links.

use crate::{
    compute::{results::dependents::Dependents, schedules},
    data::{
        commands::apply_error::ApplyError,
        encoding::stored_records::StateError,
        records::{materials::MaterialRecord, shares::Shares, spaces::Spaces},
        state::{reader::TableReader as _, since, transaction::StateTransaction},
    },
    laboratory::shares::validity,
    people::access::subject::Subject,
    storage::cluster::id_allocation::meta,
};
use microtome_proto::{MaterialId, Timestamp, share::ShareTarget};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Mover {
    Person(Timestamp),
    /// An intake rule, or `replicate`.
    Rule,
}

/// Has a file that is about to be moved remember where it has arrived. The caller stores it.
pub(crate) fn depart(
    txn: &mut StateTransaction<'_>,
    id: &MaterialId,
    record: &mut MaterialRecord,
    mover: Mover,
) -> Result<(), ApplyError> {
    if meta(txn)?.protocol() < since::LINEAGES {
        return Ok(());
    }
    keep_policies(txn, id, record)?;
    if record.origin.is_some() {
        return Ok(());
    }
    schedules::owed::add(txn, id, &record.spec.terms)?;
    record.spec.lineage.departed_from = Some(record.arrival());
    record.spec.lineage.placed_at = None;
    if let Mover::Person(at) = mover {
        record.spec.lineage.is_placed_by_person = true;
        record.spec.lineage.placed_at = Some(at);
    }
    Ok(())
}

/// Has the links to a file that is about to leave its space, and to its results, go on hiding what they hide now.
pub(crate) fn keep_policies(
    txn: &mut StateTransaction<'_>,
    id: &MaterialId,
    file: &MaterialRecord,
) -> Result<(), StateError> {
    let Some(space) = &file.spec.terms.space else { return Ok(()) };
    let Some(space) = txn.get_record::<Spaces>(space)? else { return Ok(()) };
    if space.settings.hide.is_nothing() && space.settings.hide_from.is_empty() {
        return Ok(());
    }
    let results = Dependents::of(txn, id, file)?.files;
    for (share, mut record) in txn.scan_records::<Shares>(&[], None).collect::<Result<Vec<_>, _>>()? {
        if !record.is_guest_link
            && matches!(&record.target, ShareTarget::Material(target) if target == id || results.contains_key(target))
        {
            let creator = Subject::of_owner(txn, record.owner.as_ref())?;
            // A link whose creator lacks the right to it now may work again after the move.
            record.hide = validity::policy(txn, &creator, &record)?.unwrap_or(record.hide.max(space.settings.hide));
            txn.put::<Shares>(&share, &record)?;
        }
    }
    Ok(())
}
