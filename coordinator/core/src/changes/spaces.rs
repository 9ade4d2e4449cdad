//! Configures and deletes spaces, and removes files by key.

use crate::{
    changes::{
        intake::forget_space,
        removal::Deleter,
        removed_owners::schedules,
        s3,
        trash::apply::{delete, leave_space},
    },
    data::{
        commands::{
            apply_error::{ApplyError, ApplyResult, reject},
            deletions::Way,
            outcome::Outcome,
            spaces::SpaceCommand,
        },
        records::{
            actor::Actor,
            attributes::ColumnPlace,
            space_files::{FilesByKey, SpaceTotals},
            spaces::{CaseOrSpace, FormerAddresses, SpaceRecord, Spaces, default_space},
            webhooks::SpaceWebhooks,
        },
        state::{reader::TableReader as _, since, transaction::StateTransaction},
    },
    laboratory::{attributes::columns, listing::scope_index::index_space, periods, shares, sources::detaching},
    safekeeping::holds::places::{end_with_place, require_free},
    storage::{
        cluster::id_allocation::meta,
        spaces::{lookup::require_space, webhooks},
    },
};
use microtome_proto::{
    Code, MaterialId, Timestamp,
    limits::SPACE_MEMBERS_MAX,
    space::{PUBLIC, PatchSpace},
};

pub(crate) fn apply(
    txn: &mut StateTransaction<'_>,
    at: Timestamp,
    by: Option<&Actor>,
    command: &SpaceCommand,
) -> ApplyResult {
    match command {
        SpaceCommand::Configure { space, patch, replace } => configure(txn, at, space, patch, *replace),
        SpaceCommand::SkipTrash { space, skips } => {
            txn.put::<Spaces>(space, &SpaceRecord { skips_trash: *skips, ..require_space(txn, space)? })?;
            Ok(Outcome::Done)
        }
        SpaceCommand::Webhook { space, step } => webhooks::apply::apply(txn, at, space, step),
        SpaceCommand::Delete { space } => delete_space(txn, at, space),
        SpaceCommand::RemoveFile { space, key, material } => {
            remove_file(txn, Deleter::new(at, by, &Way::Recent), space, key, material)
        }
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
        return reject(Code::NotFound, format!("there is no space '{name}'"));
    }
    let created_at = existing.as_ref().and_then(|space| space.created_at).or(Some(at));
    let before = existing.clone().filter(|_| !replace).unwrap_or_else(|| default_space(name));
    let after = patch.applied_to(before.settings);
    let members = after.members.len().max(after.hide_from.len());
    if members > SPACE_MEMBERS_MAX {
        let detail = format!("{members} members exceed the limit of {SPACE_MEMBERS_MAX} per space");
        return reject(Code::BadRequest, detail);
    }
    for address in &after.former_addresses {
        if let Some(other) = txn.get_record::<FormerAddresses>(address)?.filter(|other| other != name) {
            return reject(Code::Conflict, format!("'{address}' already redirects to the space '{other}'"));
        }
    }
    for address in existing.iter().flat_map(|space| &space.settings.former_addresses) {
        txn.remove::<FormerAddresses>(address);
    }
    for address in &after.former_addresses {
        txn.put::<FormerAddresses>(address, name)?;
    }
    // Until all spaces are recorded, one may vanish with its last file, and leave its shares behind.
    let is_new = existing.is_none() && name != PUBLIC && txn.get_record::<SpaceTotals>(name)?.is_none();
    if is_new && meta(txn)?.protocol() >= since::NEW_SPACES_WITHOUT_SHARES {
        shares::apply::revoke_space(txn, name)?;
    }
    let skips_trash = existing.as_ref().is_some_and(|space| space.skips_trash);
    let place = CaseOrSpace::Space(name.clone());
    let periods_set_at = periods::set_at(txn, at, &place, after.expires_in_s, after.idle_expires_in_s)?;
    let record = SpaceRecord { settings: after, created_at, skips_trash, periods_set_at };
    txn.put::<Spaces>(name, &record)?;
    index_space(txn, name, existing.as_ref(), Some(&record))?;
    Ok(Outcome::Done)
}

pub(crate) fn require_removable(
    txn: &StateTransaction<'_>,
    at: Timestamp,
    name: &String,
) -> Result<SpaceRecord, ApplyError> {
    let record = require_space(txn, name)?;
    require_free(txn, at, &CaseOrSpace::Space(name.clone()), "it")?;
    let totals = txn.get_record::<SpaceTotals>(name)?.unwrap_or_default();
    if totals.replicas > 0 {
        let detail = match totals.replicas {
            1 => format!("1 material is still in the space '{name}': delete it first"),
            count => format!("{count} materials are still in the space '{name}': delete them first"),
        };
        return reject(Code::Conflict, detail);
    }
    Ok(record)
}

fn delete_space(txn: &mut StateTransaction<'_>, at: Timestamp, name: &String) -> ApplyResult {
    let record = require_removable(txn, at, name)?;
    end_with_place(txn, at, &CaseOrSpace::Space(name.clone()))?;
    leave_space(txn, at, name, usize::MAX)?;
    for address in &record.settings.former_addresses {
        txn.remove::<FormerAddresses>(address);
    }
    detaching::remove(txn, name)?;
    txn.remove::<Spaces>(name);
    txn.remove::<SpaceWebhooks>(name);
    columns::forget(txn, &ColumnPlace::of_space(name))?;
    shares::apply::revoke_space(txn, name)?;
    schedules::delete_all_of(txn, at, name)?;
    forget_space(txn, name)?;
    s3::remove_markers(txn, name)?;
    index_space(txn, name, Some(&record), None)?;
    Ok(Outcome::Done)
}

fn remove_file(
    txn: &mut StateTransaction<'_>,
    deleter: Deleter<'_>,
    space: &String,
    key: &String,
    material: &MaterialId,
) -> ApplyResult {
    match txn.get_record::<FilesByKey>(&(space.clone(), key.clone()))? {
        Some(present) if present == *material => delete(txn, deleter, material).map(|_| Outcome::Done),
        Some(_) => reject(Code::PreconditionFailed, format!("the file under '{key}' has been replaced")),
        None => reject(Code::NotFound, format!("there is no file under '{key}' in the space '{space}'")),
    }
}
