//! What people have added to a file of a source.

use crate::{
    annotations::records::AnnotationTotals,
    apply_error::ApplyError,
    cluster::id_allocation::meta,
    listing::records::{InScope, ListScope},
    materials::{
        records::{MaterialRecord, Materials},
        write_record::store_material,
    },
    old_data::since,
    results::dependents::{runs_on, runs_on_folder_of},
    shares::records::Shares,
    state::{
        key_encoding,
        reader::{StateError, StateReader, TableReader as _},
        transaction::StateTransaction,
    },
    worklist::records::{Notes, Topic},
};
use microtome_proto::{MaterialId, Timestamp, hold::Hold, limits::NAME_LEN_MAX, share::ShareTarget};

pub(super) fn name_in(key: &str) -> &str {
    let name = key.rsplit('/').next().unwrap_or(key);
    &name[..name.floor_char_boundary(NAME_LEN_MAX)]
}

/// Whether a person has taken it out of the space of its source.
pub(super) fn is_filed(record: &MaterialRecord) -> bool {
    record.source.as_ref().is_some_and(|file| record.spec.terms.space.as_ref() != Some(&file.space))
}

pub(super) fn has_given_name(record: &MaterialRecord) -> bool {
    record.spec.terms.key.as_ref().is_some_and(|key| name_in(key) != record.spec.name)
}

pub(super) fn is_held(record: &MaterialRecord) -> bool {
    record.whole_hold() != Hold::default()
}

pub(super) fn is_annotated(view: &dyn StateReader, id: &MaterialId) -> Result<bool, StateError> {
    Ok(view.get_record::<AnnotationTotals>(id)?.is_some())
}

pub(super) fn has_notes(view: &dyn StateReader, id: &MaterialId) -> bool {
    view.scan_keys::<Notes>(&Topic::Material(id.clone()).prefix(), None).next().is_some()
}

pub(super) fn has_links(view: &dyn StateReader, target: &ShareTarget) -> Result<bool, StateError> {
    for entry in view.scan_records::<Shares>(&[], None) {
        if entry?.1.target == *target {
            return Ok(true);
        }
    }
    Ok(false)
}

/// Whether it has work that no analysis can make again.
pub(super) fn has_handwork(
    view: &dyn StateReader,
    id: &MaterialId,
    record: &MaterialRecord,
) -> Result<bool, StateError> {
    Ok(is_filed(record) || !record.spec.terms.metadata.is_empty() || is_annotated(view, id)? || has_notes(view, id))
}

/// Leaves out links, because finding them takes long.
pub(super) fn has_work(view: &dyn StateReader, id: &MaterialId, record: &MaterialRecord) -> Result<bool, StateError> {
    Ok(has_handwork(view, id, record)?
        || has_given_name(record)
        || record.is_trashed()
        || is_held(record)
        || !runs_on(view, id)?.is_empty()
        || !runs_on_folder_of(view, record)?.is_empty())
}

pub(super) fn has_work_or_links(
    view: &dyn StateReader,
    id: &MaterialId,
    record: &MaterialRecord,
) -> Result<bool, StateError> {
    Ok(has_work(view, id, record)? || has_links(view, &ShareTarget::Material(id.clone()))?)
}

/// Whether nothing at all has changed since it was listed. Entries of protocol 9 depend on this very rule.
pub(super) fn is_untouched(
    view: &dyn StateReader,
    id: &MaterialId,
    record: &MaterialRecord,
) -> Result<bool, StateError> {
    // Its name, place, population and holds are parts of its description.
    Ok(record.part_versions.is_empty()
        && record.spec.lineage.claims.is_empty()
        && record.spec.terms.metadata.is_empty()
        && !is_annotated(view, id)?
        && !has_notes(view, id)
        && view.scan_keys::<InScope>(&key_encoding::text(&ListScope::RunsOn(id).text()), None).next().is_none())
}

/// Has an unverified file of a source sampled and hashed next.
pub(crate) fn want(txn: &mut StateTransaction<'_>, at: Timestamp, id: &MaterialId) -> Result<(), ApplyError> {
    let Some(before) = txn.get_record::<Materials>(id)? else { return Ok(()) };
    let mut after = before.clone();
    if let Some(file) = &mut after.source
        && file.verified_at.is_none()
        && !file.is_wanted
        && meta(txn)?.protocol() >= since::FINDINGS
    {
        file.is_wanted = true;
        store_material(txn, at, id, Some(&before), after)?;
    }
    Ok(())
}
