//! Space settings, quotas and the mapping from keys to materials.
//!
//! A key switches atomically, in the log entry that verifies the new material's first replica. The old material is kept
//! briefly for clients that were already redirected to it.

use super::{
    Applied, Stop,
    books::{listing::index_space, store_material},
    materials::delete,
    messages, refuse, schedules,
};
use crate::core::{
    access,
    command::{Outcome, SpaceCommand},
    draft::Draft,
    tables::{
        ByHash, FormerAddresses, Keys, MaterialRecord, Materials, OwnerTotals, SpaceRecord, SpaceTotals, Spaces,
        Subject, TotalsRecord, owner_text,
    },
    view::{Table, Typed as _, ViewError},
};
use microtome_proto::{
    Code, MaterialId, Timestamp,
    limits::SPACE_MEMBERS_MAX,
    material::{Condition, Owner, Terms},
    space::{DescribeSpace, PatchSpace},
};

/// How long an overwritten file stays readable for clients already redirected to it.
const OVERWRITTEN_STAYS_MS: u64 = 60_000;

pub(super) fn apply(draft: &mut Draft<'_>, at: Timestamp, command: &SpaceCommand) -> Applied {
    match command {
        SpaceCommand::Describe { space, patch, anew } => describe(draft, at, space, patch, *anew),
        SpaceCommand::Forget { space } => forget(draft, space),
        SpaceCommand::RemoveFile { space, key, material } => remove_file(draft, at, (space, key), material),
    }
}

fn describe(draft: &mut Draft<'_>, at: Timestamp, name: &String, patch: &PatchSpace, anew: bool) -> Applied {
    let described = draft.get_record::<Spaces>(name)?;
    if described.is_none() && !anew {
        return refuse(Code::NotFound, format!("there is no configured space '{name}'"));
    }
    let created_at = described.as_ref().and_then(|space| space.created_at).or(Some(at));
    let before = described.clone().filter(|_| !anew).unwrap_or_else(|| access::undescribed(name));
    let after = patch.applied_to(DescribeSpace {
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
        return refuse(Code::BadRequest, detail);
    }
    for address in &after.former_addresses {
        if let Some(other) = draft.get_record::<FormerAddresses>(address)?.filter(|other| other != name) {
            return refuse(Code::Conflict, format!("'{address}' already redirects to the space '{other}'"));
        }
    }
    for address in described.iter().flat_map(|space| &space.former_addresses) {
        draft.remove::<FormerAddresses>(address);
    }
    for address in &after.former_addresses {
        draft.put::<FormerAddresses>(address, name)?;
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
    draft.put::<Spaces>(name, &record)?;
    index_space(draft, name, described.as_ref(), Some(&record))?;
    Ok(Outcome::Done)
}

fn forget(draft: &mut Draft<'_>, name: &String) -> Applied {
    let Some(record) = draft.get_record::<Spaces>(name)? else {
        return refuse(Code::NotFound, format!("there is no configured space '{name}'"));
    };
    let held = draft.get_record::<SpaceTotals>(name)?.unwrap_or_default();
    if held.replicas > 0 {
        let detail = format!("{} materials are still in the space '{name}': delete them first", held.replicas);
        return refuse(Code::Conflict, detail);
    }
    for address in &record.former_addresses {
        draft.remove::<FormerAddresses>(address);
    }
    draft.remove::<Spaces>(name);
    index_space(draft, name, Some(&record), None)?;
    Ok(Outcome::Done)
}

fn remove_file(
    draft: &mut Draft<'_>,
    at: Timestamp,
    (space, key): (&String, &String),
    material: &MaterialId,
) -> Applied {
    match draft.get_record::<Keys>(&(space.clone(), key.clone()))? {
        Some(present) if present == *material => delete(draft, at, material),
        Some(_) => refuse(Code::PreconditionFailed, format!("the file under '{key}' has been replaced")),
        None => refuse(Code::NotFound, format!("there is no file under '{key}' in the space '{space}'")),
    }
}

/// Rejects a new material whose key precondition already fails or that would exceed a quota.
pub(super) fn must_admit(draft: &Draft<'_>, terms: &Terms, owner: Option<&Owner>, bytes: u64) -> Result<(), Stop> {
    must_hold(draft, terms)?;
    must_fit(draft, terms, owner, bytes)
}

fn must_hold(draft: &Draft<'_>, terms: &Terms) -> Result<(), Stop> {
    let (Some(space), Some(key), Some(condition)) = (&terms.space, &terms.key, &terms.condition) else { return Ok(()) };
    let present = match draft.get_record::<Keys>(&(space.clone(), key.clone()))? {
        Some(id) => draft.get_record::<Materials>(&id)?.and_then(|record| record.blake3),
        None => None,
    };
    if condition.holds(present.as_deref()) {
        return Ok(());
    }
    // Do not reveal the existing file's hash: an upload-only caller could use it to overwrite the file.
    let stands = match (condition, &present) {
        (Condition::Nothing, _) => "a file already exists",
        (_, None) => "no file exists",
        (_, Some(_)) => "a different file exists",
    };
    refuse(Code::PreconditionFailed, format!("{stands} under '{key}' in the space '{space}'"))
}

/// Checks the quotas. An upload counts from its creation, so concurrent uploads cannot both take the remaining quota.
fn must_fit(draft: &Draft<'_>, terms: &Terms, owner: Option<&Owner>, bytes: u64) -> Result<(), Stop> {
    let Some(name) = &terms.space else { return Ok(()) };
    let Some(space) = draft.get_record::<Spaces>(name)? else { return Ok(()) };
    let refused = |whose: &str, held: u64, quota: u64| {
        let detail = format!("{whose}the space '{name}' uses {held} of {quota} bytes and cannot take {bytes} more");
        refuse(Code::QuotaExceeded, detail)
    };
    if let Some(quota) = space.quota_bytes {
        let held = draft.get_record::<SpaceTotals>(name)?.unwrap_or_default().bytes;
        if held.saturating_add(bytes) > quota {
            return refused("", held, quota);
        }
    }
    if let (Some(quota), Some(owner)) = (space.quota_bytes_per_owner, owner) {
        let of_owner = (name.clone(), owner_text(owner));
        let held = draft.get_record::<OwnerTotals>(&of_owner)?.unwrap_or_default().bytes;
        if held.saturating_add(bytes) > quota {
            return refused("the owner's share of ", held, quota);
        }
    }
    Ok(())
}

/// Handles a material's first verified replica by publishing it under its key. If its deferred size exceeds a quota or
/// the key's precondition fails, marks it deleted and returns the rejection. The caller stores the material.
pub(super) fn arrive(
    draft: &mut Draft<'_>,
    at: Timestamp,
    id: &MaterialId,
    before: &MaterialRecord,
    after: &mut MaterialRecord,
) -> Result<Option<(Code, String)>, Stop> {
    if before.blake3.is_some() {
        return Ok(None);
    }
    let fits = match before.lacks_size() {
        true => must_fit(draft, &after.terms, after.owner.as_ref(), after.size),
        false => Ok(()),
    };
    match fits.and_then(|()| must_hold(draft, &after.terms)) {
        Err(Stop::Refused(code, detail)) => {
            after.deleted_at = Some(at);
            return Ok(Some((code, detail)));
        }
        other => other?,
    }
    if let Some(to) = after.notify.take() {
        let subject = Subject::File { name: after.name.clone(), size: after.size, refused: None };
        messages::post(draft, at, &[to], &subject)?;
    }
    // Run outputs are published when the run finishes.
    if after.origin.is_none() {
        publish(draft, at, id, &after.terms)?;
    }
    Ok(None)
}

/// Makes a file visible under its key and sets the file that it replaces to expire.
pub(super) fn publish(draft: &mut Draft<'_>, at: Timestamp, id: &MaterialId, terms: &Terms) -> Result<(), Stop> {
    let Some(space) = &terms.space else { return Ok(()) };
    schedules::file_arrived(draft, at, space, terms.key.as_deref())?;
    let Some(key) = &terms.key else { return Ok(()) };
    let place = (space.clone(), key.clone());
    if let Some(old) = draft.get_record::<Keys>(&place)?
        && let Some(record) = draft.get_record::<Materials>(&old)?
    {
        let ends = at.plus_millis(OVERWRITTEN_STAYS_MS);
        let mut overwritten = record.clone();
        overwritten.terms.expires_at = Some(overwritten.terms.expires_at.map_or(ends, |earlier| earlier.min(ends)));
        store_material(draft, at, &old, Some(&record), overwritten)?;
    }
    Ok(draft.put::<Keys>(&place, id)?)
}

/// Releases the key of a deleted material.
pub(super) fn depart(draft: &mut Draft<'_>, id: &MaterialId, before: &MaterialRecord) -> Result<(), ViewError> {
    let (Some(space), Some(key)) = (&before.terms.space, &before.terms.key) else { return Ok(()) };
    let place = (space.clone(), key.clone());
    if draft.get_record::<Keys>(&place)?.as_ref() == Some(id) {
        draft.remove::<Keys>(&place);
    }
    Ok(())
}

/// Returns the hash index key of a complete material.
pub(super) fn by_hash(id: &MaterialId, record: &MaterialRecord) -> Option<<ByHash as Table>::Key> {
    let hash = record.blake3.clone().filter(|_| !record.is_deleted() && !record.is_partial())?;
    Some((record.terms.space.clone().unwrap_or_default(), hash, id.clone()))
}

/// Updates the totals of the space and of the owner in it.
pub(super) fn sum(
    draft: &mut Draft<'_>,
    before: Option<&MaterialRecord>,
    after: Option<&MaterialRecord>,
) -> Result<(), ViewError> {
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
            add::<OwnerTotals>(draft, &(space.clone(), owner), size, is_new)?;
        }
        add::<SpaceTotals>(draft, &space, size, is_new)?;
    }
    Ok(())
}

fn add<T: Table<Record = TotalsRecord>>(
    draft: &mut Draft<'_>,
    key: &T::Key,
    size: u64,
    is_new: bool,
) -> Result<(), ViewError> {
    let held = draft.get_record::<T>(key)?.unwrap_or_default();
    let TotalsRecord { replicas, bytes } = held;
    let held = match is_new {
        true => TotalsRecord { replicas: replicas + 1, bytes: bytes + size },
        false => TotalsRecord { replicas: replicas.saturating_sub(1), bytes: bytes.saturating_sub(size) },
    };
    match held == TotalsRecord::default() {
        true => draft.remove::<T>(key),
        false => draft.put::<T>(key, &held)?,
    }
    Ok(())
}
