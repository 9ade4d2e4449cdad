//! Adds a file to the indexes that lead from its address, its earlier ids and its parts to it.

use super::repeats::avoid_taken_key;
use crate::data::{
    commands::apply_error::ApplyError,
    encoding::{key_encoding, stored_records::StateError},
    records::{
        arrivals::{Departures, FormerIds, InheritedAliases, InheritedIdentities, SlideParts, UnsettledUploads},
        materials::{MaterialRecord, spec::MaterialSpec},
        space_files::{FilesByKey, MaterialsByHash},
    },
    state::{index_updates::IndexEntries, transaction::StateTransaction},
};
use microtome_proto::{MaterialId, arrival::part_paths, site::REPLICATED_FROM};

/// Gives a file that has lost its key to the upload another one.
pub(crate) fn keep_listed(
    txn: &mut StateTransaction<'_>,
    id: &MaterialId,
    file: &mut MaterialRecord,
) -> Result<(), ApplyError> {
    match avoid_taken_key(txn, file) {
        Err(ApplyError::Rejected(..)) => file.spec.terms.key = None,
        chosen => chosen?,
    }
    if let Some(location) = file.spec.terms.space.clone().zip(file.spec.terms.key.clone()) {
        file.left_key_at = None;
        txn.put::<FilesByKey>(&location, id)?;
    }
    Ok(())
}

/// A second site finds its copies in the trash, and so need not have them sent again.
pub(crate) fn add_removed_copy_to_index(
    index: &mut IndexEntries,
    id: &MaterialId,
    record: &MaterialRecord,
) -> Result<(), StateError> {
    let MaterialSpec { lineage, terms, .. } = &record.spec;
    if record.removal().is_none() || lineage.completed_by.is_some() {
        return Ok(());
    }
    if let Some(identity) = &lineage.identity {
        index.add::<InheritedIdentities>(&(identity.to_string(), id.clone()), &())?;
    }
    if let Some(hash) = &record.blake3
        && (record.is_set_aside() || terms.metadata.contains_key(REPLICATED_FROM))
    {
        index.add::<MaterialsByHash>(&(terms.space.clone().unwrap_or_default(), hash.clone(), id.clone()), &())?;
    }
    Ok(())
}

pub(crate) fn add_to_index(
    index: &mut IndexEntries,
    id: &MaterialId,
    record: &MaterialRecord,
) -> Result<(), StateError> {
    let blake3 = record.blake3.as_deref().unwrap_or_default();
    if record.is_deleted() || !record.is_complete() {
        return Ok(());
    }
    let MaterialSpec { lineage, terms, owner, .. } = &record.spec;
    for former in lineage.repeats.iter().chain(&lineage.predecessors) {
        index.add::<FormerIds>(former, id)?;
    }
    if let Some(identity) = &lineage.identity
        && lineage.completed_by.is_none()
    {
        index.add::<InheritedIdentities>(&(identity.to_string(), id.clone()), &())?;
    }
    if let Some(sequence) = &lineage.alias_sequence {
        index.add::<InheritedAliases>(sequence, id)?;
    }
    if lineage.continues.is_some() {
        index.add::<UnsettledUploads>(id, &())?;
    }
    if !record.is_current_upload() {
        return Ok(());
    }
    // Programs upload to no place and then move the file, each time where they want.
    if let Some(address) = &lineage.departed_from
        && (address.space.is_some() || address.case.is_some())
// `replicate` could not tell that such a copy has left, and would send it in every round.
&& !(address.key.is_none() && terms.metadata.contains_key(REPLICATED_FROM))
    {
        let key = [address.departure_of(owner.as_ref(), blake3), key_encoding::material(id)].concat();
        index.add::<Departures>(&key, id)?;
    }
    if let Some(space) = &terms.space
        && let Some(key) = &terms.key
        && record.left_key_at.is_none()
    {
        for (path, part) in part_paths(key, &lineage.parts) {
            index.add::<SlideParts>(&(space.clone(), path, id.clone()), &part.to_owned())?;
        }
    }
    Ok(())
}
