//! Gives a file the key back that another has taken. The other is then the overwritten one.

use crate::{
    changes::{completion::publishing::retire_overwritten, removal::period_s, writing::material::store_material},
    data::{
        commands::apply_error::ApplyError,
        records::{
            actor::Actor,
            materials::{MaterialRecord, Materials, state::FileState},
            space_files::FilesByKey,
        },
        state::{reader::TableReader as _, transaction::StateTransaction},
    },
    laboratory::arrivals::repeats::second_key,
    safekeeping::audit::{events::AuditEvent, log::append},
    storage::{materials::lookup::require_material, spaces::keys::release_key},
};
use microtome_proto::{
    MaterialId, Timestamp,
    deletion::{DeletionKind, DeletionStep},
    material::Owner,
};
use std::collections::BTreeSet;

/// Of several files that had one key, the first gets it. `done` counts those that have got theirs.
pub(crate) fn take_keys_back(
    txn: &mut StateTransaction<'_>,
    at: Timestamp,
    by: &Actor,
    materials: &[MaterialId],
) -> Result<DeletionStep, ApplyError> {
    let mut step = DeletionStep::default();
    let mut settled = BTreeSet::new();
    for id in materials {
        let Some(file) = txn.get_record::<Materials>(id)?.filter(|file| file.state == FileState::Live) else {
            continue;
        };
        let Some(location) = file.spec.terms.space.clone().zip(first_key(&file)) else { continue };
        let holder = txn.get_record::<FilesByKey>(&location)?;
        if !settled.insert(location.clone()) || holder.as_ref() == Some(id) {
            continue;
        }
        let key = &location.1;
        if let Some(other_id) = &holder {
            let other = require_material(txn, other_id)?;
            if other.source.is_some() || period_s(txn, DeletionKind::Overwritten, other_id, &other)?.is_none() {
                step.refused.push(format!("{id} does not get the path {key}: the trash would not keep {other_id}"));
                continue;
            }
            let overwriter = Owner { space: String::new(), name: by.name.clone() };
            retire_overwritten(txn, at, Some(&overwriter), other_id, &other)?;
            step.remarks.push(format!("{key} is {id} again, and {other_id} is overwritten"));
        }
        release_key(txn, id, &file)?;
        let mut after = MaterialRecord { left_key_at: None, ..file.clone() };
        if file.has_lost_its_key() {
            after.spec.terms.expires_at = None;
        }
        after.spec.terms.key = Some(key.clone());
        store_material(txn, at, id, Some(&file), after)?;
        txn.put::<FilesByKey>(&location, id)?;
        append(txn, at, by.clone(), AuditEvent::new("restore_material", id).with("to its path"))?;
        step.done += 1;
    }
    Ok(step)
}

/// Returns the key that a file had before it came back under its [`second_key`], or else its present one.
fn first_key(file: &MaterialRecord) -> Option<String> {
    let key = file.spec.terms.key.as_ref()?;
    let blake3 = file.blake3.as_deref().unwrap_or_default();
    let mut unmarked =
        key.match_indices('~').filter_map(|(at, _)| Some([&key[..at], key.get(at + "~5f0c2a9e".len()..)?].concat()));
    unmarked.find(|first| second_key(first, file.spec.owner.as_ref(), blake3) == *key).or_else(|| Some(key.clone()))
}
