//! Counts the bytes in a space and enforces its quotas.

use crate::data::{
    commands::apply_error::{ApplyError, reject},
    encoding::stored_records::{StateError, Table},
    records::{
        materials::{MaterialRecord, replicas::TotalsRecord},
        space_files::{OwnerTotals, SpaceTotals},
        spaces::{Spaces, owner_text},
    },
    state::{reader::TableReader as _, transaction::StateTransaction},
};
use microtome_proto::{
    Code,
    material::{Owner, StorageOptions},
    wording,
};

/// Checks the quotas. An upload counts from its creation, so concurrent uploads cannot both take the remaining quota.
pub(crate) fn check_quota(
    txn: &StateTransaction<'_>,
    terms: &StorageOptions,
    owner: Option<&Owner>,
    bytes: u64,
) -> Result<(), ApplyError> {
    let Some(name) = &terms.space else { return Ok(()) };
    let Some(space) = txn.get_record::<Spaces>(name)? else { return Ok(()) };
    let rejected = |scope: &str, used: u64, quota: u64| {
        let detail = format!(
            "{scope}the space '{name}' uses {} of {} and cannot take {} more",
            wording::size(used),
            wording::size(quota),
            wording::size(bytes)
        );
        reject(Code::QuotaExceeded, detail)
    };
    if let Some(quota) = space.settings.quota_bytes {
        let used = txn.get_record::<SpaceTotals>(name)?.unwrap_or_default().bytes;
        if used.saturating_add(bytes) > quota {
            return rejected("", used, quota);
        }
    }
    if let (Some(quota), Some(owner)) = (space.settings.quota_bytes_per_owner, owner) {
        let of_owner = (name.clone(), owner_text(owner));
        let used = txn.get_record::<OwnerTotals>(&of_owner)?.unwrap_or_default().bytes;
        if used.saturating_add(bytes) > quota {
            return rejected("the owner's share of ", used, quota);
        }
    }
    Ok(())
}

/// Updates the totals of the space and of the owner in it.
pub(crate) fn update_totals(
    txn: &mut StateTransaction<'_>,
    before: Option<&MaterialRecord>,
    after: Option<&MaterialRecord>,
) -> Result<(), StateError> {
    let counted = |record: Option<&MaterialRecord>| {
        let record = record.filter(|record| !record.is_deleted() && !record.is_partial())?;
        let space = record.spec.terms.space.clone()?;
        Some((space, record.spec.owner.as_ref().map(owner_text), record.size))
    };
    let (old, new) = (counted(before), counted(after));
    if old == new {
        return Ok(());
    }
    for (change, is_new) in [(old, false), (new, true)] {
        let Some((space, owner, size)) = change else { continue };
        if let Some(owner) = owner {
            add::<OwnerTotals>(txn, &(space.clone(), owner), size, is_new)?;
        }
        add::<SpaceTotals>(txn, &space, size, is_new)?;
    }
    Ok(())
}

pub(crate) fn add<T: Table<Record = TotalsRecord>>(
    txn: &mut StateTransaction<'_>,
    key: &T::Key,
    size: u64,
    is_new: bool,
) -> Result<(), StateError> {
    let totals = txn.get_record::<T>(key)?.unwrap_or_default();
    let TotalsRecord { replicas, bytes } = totals;
    let totals = if is_new {
        TotalsRecord { replicas: replicas + 1, bytes: bytes + size }
    } else {
        TotalsRecord { replicas: replicas.saturating_sub(1), bytes: bytes.saturating_sub(size) }
    };
    if totals == TotalsRecord::default() {
        txn.remove::<T>(key);
    } else {
        txn.put::<T>(key, &totals)?;
    }
    Ok(())
}
