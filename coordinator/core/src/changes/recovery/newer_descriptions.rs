//! Takes over a description that is newer than the state.

use super::apply::{postpone_deletion, resolve_case, take_key};
use crate::{
    changes::{old_data::hidden, trash, writing::material::store_material_alone},
    data::{
        commands::apply_error::ApplyError,
        records::{
            cases::Cases,
            materials::{MaterialRecord, Materials, lineage::Lineage, spec::MaterialSpec},
        },
        state::{reader::TableReader as _, transaction::StateTransaction},
    },
    laboratory::sources,
    safekeeping::recovery::{described_cases::DescribedCase, descriptions::describe_change, review},
    storage::spaces::keys::release_key,
};
use microtome_proto::{
    MaterialId, Timestamp,
    limits::POPULATION_MAX,
    recovery::{DescriptionPart, MaterialDescription, VersionedDescription},
};

/// Applies the parts of a description that are newer than the state. Results do not follow, because they have their own.
pub(crate) fn merge(
    txn: &mut StateTransaction<'_>,
    at: Timestamp,
    id: &MaterialId,
    blake3: &str,
    found: &VersionedDescription,
) -> Result<(), ApplyError> {
    let is_same = |record: &MaterialRecord| {
        !record.is_deleted_for_good() && !record.is_partial() && record.blake3.as_deref() == Some(blake3)
    };
    let Some(before) = txn.get_record::<Materials>(id)?.filter(is_same) else { return Ok(()) };
    let mut newest = before.versioned_description();
    if !newest.merge(found) {
        return Ok(());
    }
    let changed = before.versioned_description().differences(&newest);
    let VersionedDescription { description, version, part_versions, hold, trashed_until, left_key_at, detached } =
        newest;
    // The hold changes first, because it decides whether the material may go to the trash.
    let held = MaterialRecord { hold, description_version: version.saturating_add(1), part_versions, ..before.clone() };
    store_material_alone(txn, at, id, Some(&before), held.clone())?;
    let MaterialDescription { name, population, terms, embedded, .. } = description;
    let lineage = Lineage::from_description(&embedded).unwrap_or_else(|| held.spec.lineage.clone());
    let spec =
        MaterialSpec { name, population: population.clamp(1, POPULATION_MAX), terms, lineage, ..held.spec.clone() };
    let mut after =
        MaterialRecord { spec, left_key_at, detached, description_version: version.saturating_add(2), ..held.clone() };
    after.set_trashed_until(trashed_until);
    let mut notes = Vec::from_iter(postpone_deletion(at, &mut after));
    // Its deletion was undone after the backup.
    let is_undone = held.was_removed() && !after.was_removed();
    if is_undone {
        if let Some(case) = &after.spec.terms.case {
            trash::cases::bring_back(txn, case, &mut notes)?;
        }
        sources::index::take_up_again(txn, id, &mut after)?;
    }
    if held.hold_reason(at).is_some() {
        after.set_trashed_until(trashed_until.min(held.trashed_until()));
        after.left_key_at = if after.is_trashed() == trashed_until.is_some() { left_key_at } else { held.left_key_at };
    }
    let described =
        if found.terms.case == after.spec.terms.case && !after.was_removed() { DescribedCase::of(found) } else { None };
    let brings_case = described.is_some();
    if brings_case || after.spec.terms.case != before.spec.terms.case || is_undone {
        notes.extend(resolve_case(txn, &mut after, described)?);
    }
    if changed.contains(&DescriptionPart::Place) || changed.contains(&DescriptionPart::Trash) {
        after.request = None;
        release_key(txn, id, &before)?;
        notes.extend(take_key(txn, at, id, &mut after)?);
    }
    notes.extend(
        changed
            .iter()
            .map(|part| describe_change(*part, &before.versioned_description(), &after.versioned_description())),
    );
    let mut case = None;
    if brings_case && let Some(case_id) = &after.spec.terms.case {
        case = txn.get_record::<Cases>(case_id)?.map(|record| (case_id.clone(), record));
    }
    store_material_alone(txn, at, id, Some(&held), after)?;
    hidden::move_over(txn, at, id)?;
    // A slide that returns to a closed case does not open it.
    if let Some((case_id, record)) = case {
        txn.put::<Cases>(&case_id, &record)?;
    }
    Ok(review::record_change(txn, at, id, &notes)?)
}
