//! Space settings, quotas and the mapping from keys to materials.
//!
//! A key switches atomically, in the log entry that verifies the new material's first replica. The old material is kept
//! briefly for clients that were already redirected to it.

use super::{
    commands::SpaceCommand,
    records::{
        FilesByKey, FormerAddresses, MaterialsByHash, OwnerTotals, SpaceRecord, SpaceTotals, Spaces, owner_text,
    },
};
use crate::core::{
    access,
    apply_error::{ApplyError, ApplyResult, reject},
    listing::index::index_space,
    materials::{
        apply::delete,
        records::{MaterialRecord, Materials},
        store::store_material,
    },
    nodes::records::TotalsRecord,
    notifications::{self, NotificationSubject},
    outcome::Outcome,
    schedules,
    state::{
        reader::{StateError, Table, TableReader as _},
        transaction::StateTransaction,
    },
};
use microtome_proto::{
    Code, MaterialId, Timestamp,
    limits::SPACE_MEMBERS_MAX,
    material::{Condition, Owner, StorageOptions},
    space::{PatchSpace, SpaceSettings},
};

/// How long an overwritten file stays readable for clients already redirected to it.
const OVERWRITE_GRACE_MS: u64 = 60_000;

pub(crate) fn apply(txn: &mut StateTransaction<'_>, at: Timestamp, command: &SpaceCommand) -> ApplyResult {
    match command {
        SpaceCommand::Configure { space, patch, replace } => configure(txn, at, space, patch, *replace),
        SpaceCommand::Delete { space } => delete_space(txn, space),
        SpaceCommand::RemoveFile { space, key, material } => remove_file(txn, at, (space, key), material),
    }
}

fn configure(
    txn: &mut StateTransaction<'_>,
    at: Timestamp,
    name: &String,
    patch: &PatchSpace,
    replace: bool,
) -> ApplyResult {
    let existing = txn.get_record::<Spaces>(name)?;
    if existing.is_none() && !replace {
        return reject(Code::NotFound, format!("there is no configured space '{name}'"));
    }
    let created_at = existing.as_ref().and_then(|space| space.created_at).or(Some(at));
    let before = existing.clone().filter(|_| !replace).unwrap_or_else(|| access::default_space(name));
    let after = patch.applied_to(SpaceSettings {
        visibility: before.visibility,
        members: before.members,
        quota_bytes: before.quota_bytes,
        quota_bytes_per_owner: before.quota_bytes_per_owner,
        expires_in_s: before.expires_in_s,
        idle_expires_in_s: before.idle_expires_in_s,
        former_addresses: before.former_addresses,
    });
    if after.members.len() > SPACE_MEMBERS_MAX {
        let detail = format!("{} members exceed the limit of {SPACE_MEMBERS_MAX} per space", after.members.len());
        return reject(Code::BadRequest, detail);
    }
    for address in &after.former_addresses {
        if let Some(other) = txn.get_record::<FormerAddresses>(address)?.filter(|other| other != name) {
            return reject(Code::Conflict, format!("'{address}' already redirects to the space '{other}'"));
        }
    }
    for address in existing.iter().flat_map(|space| &space.former_addresses) {
        txn.remove::<FormerAddresses>(address);
    }
    for address in &after.former_addresses {
        txn.put::<FormerAddresses>(address, name)?;
    }
    let record = SpaceRecord {
        visibility: after.visibility,
        members: after.members,
        quota_bytes: after.quota_bytes,
        quota_bytes_per_owner: after.quota_bytes_per_owner,
        expires_in_s: after.expires_in_s,
        idle_expires_in_s: after.idle_expires_in_s,
        former_addresses: after.former_addresses,
        created_at,
    };
    txn.put::<Spaces>(name, &record)?;
    index_space(txn, name, existing.as_ref(), Some(&record))?;
    Ok(Outcome::Done)
}

fn delete_space(txn: &mut StateTransaction<'_>, name: &String) -> ApplyResult {
    let Some(record) = txn.get_record::<Spaces>(name)? else {
        return reject(Code::NotFound, format!("there is no configured space '{name}'"));
    };
    let totals = txn.get_record::<SpaceTotals>(name)?.unwrap_or_default();
    if totals.replicas > 0 {
        let detail = format!("{} materials are still in the space '{name}': delete them first", totals.replicas);
        return reject(Code::Conflict, detail);
    }
    for address in &record.former_addresses {
        txn.remove::<FormerAddresses>(address);
    }
    txn.remove::<Spaces>(name);
    index_space(txn, name, Some(&record), None)?;
    Ok(Outcome::Done)
}

fn remove_file(
    txn: &mut StateTransaction<'_>,
    at: Timestamp,
    (space, key): (&String, &String),
    material: &MaterialId,
) -> ApplyResult {
    match txn.get_record::<FilesByKey>(&(space.clone(), key.clone()))? {
        Some(present) if present == *material => delete(txn, at, material),
        Some(_) => reject(Code::PreconditionFailed, format!("the file under '{key}' has been replaced")),
        None => reject(Code::NotFound, format!("there is no file under '{key}' in the space '{space}'")),
    }
}

/// Rejects a new material whose key precondition already fails or that would exceed a quota.
pub(crate) fn check_admission(
    txn: &StateTransaction<'_>,
    terms: &StorageOptions,
    owner: Option<&Owner>,
    bytes: u64,
) -> Result<(), ApplyError> {
    check_precondition(txn, terms)?;
    check_quota(txn, terms, owner, bytes)
}

fn check_precondition(txn: &StateTransaction<'_>, terms: &StorageOptions) -> Result<(), ApplyError> {
    let (Some(space), Some(key), Some(condition)) = (&terms.space, &terms.key, &terms.condition) else { return Ok(()) };
    let present = match txn.get_record::<FilesByKey>(&(space.clone(), key.clone()))? {
        Some(id) => txn.get_record::<Materials>(&id)?.and_then(|record| record.blake3),
        None => None,
    };
    if condition.holds(present.as_deref()) {
        return Ok(());
    }
    // Do not reveal the existing file's hash: an upload-only caller could use it to overwrite the file.
    let problem = match (condition, &present) {
        (Condition::Nothing, _) => "a file already exists",
        (_, None) => "no file exists",
        (_, Some(_)) => "a different file exists",
    };
    reject(Code::PreconditionFailed, format!("{problem} under '{key}' in the space '{space}'"))
}

/// Checks the quotas. An upload counts from its creation, so concurrent uploads cannot both take the remaining quota.
fn check_quota(
    txn: &StateTransaction<'_>,
    terms: &StorageOptions,
    owner: Option<&Owner>,
    bytes: u64,
) -> Result<(), ApplyError> {
    let Some(name) = &terms.space else { return Ok(()) };
    let Some(space) = txn.get_record::<Spaces>(name)? else { return Ok(()) };
    let rejected = |scope: &str, used: u64, quota: u64| {
        let detail = format!("{scope}the space '{name}' uses {used} of {quota} bytes and cannot take {bytes} more");
        reject(Code::QuotaExceeded, detail)
    };
    if let Some(quota) = space.quota_bytes {
        let used = txn.get_record::<SpaceTotals>(name)?.unwrap_or_default().bytes;
        if used.saturating_add(bytes) > quota {
            return rejected("", used, quota);
        }
    }
    if let (Some(quota), Some(owner)) = (space.quota_bytes_per_owner, owner) {
        let of_owner = (name.clone(), owner_text(owner));
        let used = txn.get_record::<OwnerTotals>(&of_owner)?.unwrap_or_default().bytes;
        if used.saturating_add(bytes) > quota {
            return rejected("the owner's share of ", used, quota);
        }
    }
    Ok(())
}

/// Handles a material's first verified replica by publishing it under its key. If its deferred size exceeds a quota or
/// the key's precondition fails, marks it deleted and returns the rejection. The caller stores the material.
pub(crate) fn complete_upload(
    txn: &mut StateTransaction<'_>,
    at: Timestamp,
    id: &MaterialId,
    before: &MaterialRecord,
    after: &mut MaterialRecord,
) -> Result<Option<(Code, String)>, ApplyError> {
    if before.blake3.is_some() {
        return Ok(None);
    }
    let fits = match before.lacks_size() {
        true => check_quota(txn, &after.terms, after.owner.as_ref(), after.size),
        false => Ok(()),
    };
    match fits.and_then(|()| check_precondition(txn, &after.terms)) {
        Err(ApplyError::Rejected(code, detail)) => {
            after.deleted_at = Some(at);
            return Ok(Some((code, detail)));
        }
        other => other?,
    }
    if let Some(to) = after.notify.take() {
        let subject = NotificationSubject::File { name: after.name.clone(), size: after.size, refused: None };
        notifications::enqueue(txn, at, &[to], &subject)?;
    }
    // Run outputs are published when the run finishes.
    if after.origin.is_none() {
        publish(txn, at, id, &after.terms)?;
    }
    Ok(None)
}

/// Makes a file visible under its key and sets the file that it replaces to expire.
pub(crate) fn publish(
    txn: &mut StateTransaction<'_>,
    at: Timestamp,
    id: &MaterialId,
    terms: &StorageOptions,
) -> Result<(), ApplyError> {
    let Some(space) = &terms.space else { return Ok(()) };
    schedules::apply::file_arrived(txn, at, space, terms.key.as_deref())?;
    let Some(key) = &terms.key else { return Ok(()) };
    let location = (space.clone(), key.clone());
    if let Some(old) = txn.get_record::<FilesByKey>(&location)?
        && let Some(record) = txn.get_record::<Materials>(&old)?
    {
        let deadline = at.plus_millis(OVERWRITE_GRACE_MS);
        let mut overwritten = record.clone();
        overwritten.terms.expires_at =
            Some(overwritten.terms.expires_at.map_or(deadline, |earlier| earlier.min(deadline)));
        store_material(txn, at, &old, Some(&record), overwritten)?;
    }
    Ok(txn.put::<FilesByKey>(&location, id)?)
}

/// Releases the key of a deleted material.
pub(crate) fn release_key(
    txn: &mut StateTransaction<'_>,
    id: &MaterialId,
    before: &MaterialRecord,
) -> Result<(), StateError> {
    let (Some(space), Some(key)) = (&before.terms.space, &before.terms.key) else { return Ok(()) };
    let location = (space.clone(), key.clone());
    if txn.get_record::<FilesByKey>(&location)?.as_ref() == Some(id) {
        txn.remove::<FilesByKey>(&location);
    }
    Ok(())
}

/// Returns the hash index key of a complete material.
pub(crate) fn hash_index_key(id: &MaterialId, record: &MaterialRecord) -> Option<<MaterialsByHash as Table>::Key> {
    let hash = record.blake3.clone().filter(|_| !record.is_deleted() && !record.is_partial())?;
    Some((record.terms.space.clone().unwrap_or_default(), hash, id.clone()))
}

/// Updates the totals of the space and of the owner in it.
pub(crate) fn update_totals(
    txn: &mut StateTransaction<'_>,
    before: Option<&MaterialRecord>,
    after: Option<&MaterialRecord>,
) -> Result<(), StateError> {
    let counted = |record: Option<&MaterialRecord>| {
        let record = record.filter(|record| !record.is_deleted() && !record.is_partial())?;
        let space = record.terms.space.clone()?;
        Some((space, record.owner.as_ref().map(owner_text), record.size))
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

fn add<T: Table<Record = TotalsRecord>>(
    txn: &mut StateTransaction<'_>,
    key: &T::Key,
    size: u64,
    is_new: bool,
) -> Result<(), StateError> {
    let totals = txn.get_record::<T>(key)?.unwrap_or_default();
    let TotalsRecord { replicas, bytes } = totals;
    let totals = match is_new {
        true => TotalsRecord { replicas: replicas + 1, bytes: bytes + size },
        false => TotalsRecord { replicas: replicas.saturating_sub(1), bytes: bytes.saturating_sub(size) },
    };
    match totals == TotalsRecord::default() {
        true => txn.remove::<T>(key),
        false => txn.put::<T>(key, &totals)?,
    }
    Ok(())
}
