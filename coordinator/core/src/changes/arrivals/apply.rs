//! Records that a sender has renamed or deleted a file at its address.

use super::settle;
use crate::{
    changes::{
        completion::publishing::publish,
        departures::Mover,
        moving::move_to_case,
        writing::{material::store_material, results},
    },
    compute::{
        finished_files::require_complete,
        schedules::{self, triggers::file_changed},
    },
    data::{
        commands::{
            apply_error::{ApplyError, ApplyResult, reject},
            arrivals::ArrivalCommand,
            outcome::Outcome,
        },
        records::{materials::arrival::Address, space_files::FilesByKey},
        state::{reader::TableReader as _, transaction::StateTransaction},
    },
    laboratory::{arrivals::repeats, attributes::entries::check_size},
    storage::{materials::lookup::require_material, spaces::keys::release_key},
};
use microtome_proto::{
    Code, MaterialId, Timestamp, arrival::FollowOriginal, limits::NAME_LEN_MAX, site::REPLICATED_FROM,
};

pub(crate) fn apply(txn: &mut StateTransaction<'_>, at: Timestamp, command: &ArrivalCommand) -> ApplyResult {
    match command {
        ArrivalCommand::Rename { material, from, to } => rename(txn, at, material, from, to)?,
        ArrivalCommand::Follow { material, request } => follow(txn, at, material, request)?,
        ArrivalCommand::Withdraw { material } => {
            let before = require_material(txn, material)?;
            let mut after = before.clone();
            after.spec.lineage.is_withdrawn = true;
            store_material(txn, at, material, Some(&before), after)?;
        }
        ArrivalCommand::Restate { material, metadata } => {
            let before = require_material(txn, material)?;
            let mut after = before.clone();
            after.spec.terms.metadata.extend(metadata.clone());
            if let Err(reason) = check_size(&after.spec.terms.metadata) {
                return reject(
                    Code::BadRequest,
                    format!("{material} has these bytes already, and with these values its {reason}"),
                );
            }
            store_material(txn, at, material, Some(&before), after)?;
            file_changed(txn, at, &before)?;
        }
        ArrivalCommand::Settle { upload, found } => settle::apply(txn, at, upload, *found)?,
    }
    Ok(Outcome::Done)
}

fn follow(
    txn: &mut StateTransaction<'_>,
    at: Timestamp,
    id: &MaterialId,
    request: &FollowOriginal,
) -> Result<(), ApplyError> {
    if require_complete(txn, id)?.spec.lineage.placed_at != request.placed_at {
        return reject(Code::Conflict, format!("somebody has just moved {id}: compare it with its original again"));
    }
    move_to_case(txn, at, id, Some(&request.case), Mover::Rule)?;
    let before = require_complete(txn, id)?;
    let mut after = before.clone();
    if let Some(marker) = after.spec.terms.metadata.get_mut(REPLICATED_FROM)
        && let Some(new) = &request.replicated_from
    {
        marker.clone_from(new);
    }
    store_material(txn, at, id, Some(&before), after)
}

fn rename(
    txn: &mut StateTransaction<'_>,
    at: Timestamp,
    id: &MaterialId,
    from: &str,
    to: &str,
) -> Result<(), ApplyError> {
    let before = require_complete(txn, id)?;
    let changed = || reject(Code::Conflict, format!("the file under '{from}' has changed meanwhile"));
    let Address { space: Some(space), key: Some(key), .. } = before.arrival() else { return changed() };
    if key != from {
        return changed();
    }
    let mut after = before.clone();
    if let Some(address) = &mut after.spec.lineage.departed_from {
        address.key = Some(to.to_owned());
        return store_material(txn, at, id, Some(&before), after);
    }
    if txn.get_record::<FilesByKey>(&(space, key))?.as_ref() != Some(id) {
        return changed();
    }
    results::keep_in_folder_runs(txn, id, &before, false)?;
    schedules::owed::add(txn, id, &before.spec.terms)?;
    release_key(txn, id, &before)?;
    after.request = None;
    after.spec.terms.key = Some(to.to_owned());
    repeats::avoid_taken_key(txn, &mut after)?;
    let name_in = |key: &str| key.rsplit('/').next().unwrap_or_default().to_owned();
    // A name that a person has given stays.
    if before.spec.name == name_in(from) && name_in(to).len() <= NAME_LEN_MAX {
        after.spec.name = name_in(to);
    }
    publish(txn, at, id, &after.spec, None)?;
    store_material(txn, at, id, Some(&before), after)
}
