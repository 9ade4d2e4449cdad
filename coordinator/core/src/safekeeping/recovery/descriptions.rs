//! Keeps the description beside each replica up to date, and takes over one that is newer than the state.

use super::{
    apply::{postpone_deletion, resolve_case, take_key},
    review,
};
use crate::{
    accounts::records::Cases,
    apply_error::{ApplyError, ApplyResult},
    deletions,
    materials::{
        lineage::Lineage,
        records::{MaterialRecord, Materials},
        spec::MaterialSpec,
        write_record::{release_key, store_material_alone},
    },
    old_data::{hidden, since},
    outcome::Outcome,
    recovery::{commands::RecoveryCommand, described_cases::DescribedCase},
    sources,
    state::{
        key_encoding,
        reader::{StateError, StateReader, TableReader as _},
        tables::table,
        transaction::StateTransaction,
    },
};
use microtome_proto::{
    MaterialId, NodeId, Timestamp,
    limits::POPULATION_MAX,
    recovery::{DESCRIPTIONS_MAX, DescriptionExchange, DescriptionPart, MaterialDescription, VersionedDescription},
};
use std::collections::BTreeSet;

table!(
    /// The replicas whose nodes have not confirmed the present description.
    OutdatedDescriptions, b'5', (NodeId, MaterialId) => (),
    |key| [key_encoding::node(&key.0), key_encoding::material(&key.1)].concat(),
    |bytes| {
        let (node, rest) = key_encoding::take_node(bytes)?;
        Some((node, key_encoding::exact(key_encoding::take_material(rest))?))
    },
    deleted_with: Material,
    events: NOT_SHOWN, search: NOT_SEARCHED, recovery: MADE_ANEW, second_site: OF_THIS_CLUSTER,
    erasure: NO_PATIENT_DATA,
);

/// Gives a changed description its versions, unless it brings its own, and marks the replicas that lack it.
pub(crate) fn track(
    txn: &mut StateTransaction<'_>,
    at: Timestamp,
    id: &MaterialId,
    before: Option<&MaterialRecord>,
    after: &mut MaterialRecord,
) -> Result<(), StateError> {
    let (old, new) = (before.map(MaterialRecord::versioned_description), after.versioned_description());
    let changed_from = old.filter(|old| *old != new);
    // A plain description comes with the order for a replica.
    if (changed_from.is_none() && new.is_plain()) || txn.meta()?.protocol() < since::GRANTS_WITH_PARENTS {
        return Ok(());
    }
    if let Some(old) = changed_from.as_ref().filter(|old| old.version >= new.version) {
        let version = next_version(at, old.version);
        after.description_version = version;
        after.part_versions.extend(old.differences(&new).into_iter().map(|part| (part, version)));
    }
    let holders = |record: &MaterialRecord| record.readable().map(|it| it.node.clone()).collect::<BTreeSet<_>>();
    let (old_holders, holders) = (before.map(holders).unwrap_or_default(), holders(after));
    for node in old_holders.difference(&holders) {
        txn.remove::<OutdatedDescriptions>(&(node.clone(), id.clone()));
    }
    for node in holders.into_iter().filter(|node| changed_from.is_some() || !old_holders.contains(node)) {
        txn.put::<OutdatedDescriptions>(&(node, id.clone()), &())?;
    }
    Ok(())
}

/// The time in milliseconds, or more if the version would not grow.
pub(super) fn next_version(at: Timestamp, last: u64) -> u64 {
    at.as_millis().unsigned_abs().max(last.saturating_add(1))
}

/// Returns some of the materials whose description a node should fetch.
pub fn outdated_on(view: &dyn StateReader, node: &NodeId) -> Result<Vec<MaterialId>, StateError> {
    view.scan_keys::<OutdatedDescriptions>(&key_encoding::node(node), None)
        .take(DESCRIPTIONS_MAX)
        .map(|key| Ok(key?.1))
        .collect()
}

/// Returns whether all nodes that hold these materials have confirmed their present descriptions.
pub fn have_arrived(view: &dyn StateReader, ids: &[MaterialId]) -> Result<bool, StateError> {
    for id in ids {
        for replica in view.get_record::<Materials>(id)?.iter().flat_map(MaterialRecord::readable) {
            if view.get_record::<OutdatedDescriptions>(&(replica.node.clone(), id.clone()))?.is_some() {
                return Ok(false);
            }
        }
    }
    Ok(true)
}

/// Returns the command that notes which descriptions a node has stored, if any are new.
pub fn confirmation(
    view: &dyn StateReader,
    node: &NodeId,
    exchange: &DescriptionExchange,
) -> Result<Option<RecoveryCommand>, StateError> {
    let mut versions = Vec::new();
    for id in &exchange.materials {
        let Some(record) = view.get_record::<Materials>(id)? else { continue };
        let stored = exchange.stored.iter().find(|(stored, ..)| stored == id);
        let present = record.stored_description(view)?.fingerprint();
        // A node without a replica has nothing to confirm.
        if stored.is_none_or(|(.., stored)| stored.fingerprint() == present)
            && view.get_record::<OutdatedDescriptions>(&(node.clone(), id.clone()))?.is_some()
        {
            versions.push((id.clone(), record.description_version));
        }
    }
    if versions.is_empty() {
        return Ok(None);
    }
    Ok(Some(RecoveryCommand::DescriptionsStored { node: node.clone(), versions }))
}

/// Says what a description would change in a material.
pub fn changes(record: &MaterialRecord, found: &VersionedDescription) -> Vec<String> {
    let before = record.versioned_description();
    let mut after = before.clone();
    after.merge(found);
    let mut changes: Vec<_> =
        before.differences(&after).into_iter().map(|part| describe_change(part, &before, &after)).collect();
    if let Some(DescribedCase { case, team_name, .. }) = DescribedCase::of(found) {
        changes.push(format!("its case is {} of the team '{team_name}'", case.name));
    }
    changes
}

pub(super) fn confirm(txn: &mut StateTransaction<'_>, node: &NodeId, versions: &[(MaterialId, u64)]) -> ApplyResult {
    for (id, version) in versions {
        if txn.get_record::<Materials>(id)?.is_none_or(|record| record.description_version == *version) {
            txn.remove::<OutdatedDescriptions>(&(node.clone(), id.clone()));
        }
    }
    Ok(Outcome::Done)
}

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
            deletions::cases::bring_back(txn, case, &mut notes)?;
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

fn describe_change(part: DescriptionPart, before: &VersionedDescription, after: &VersionedDescription) -> String {
    let terms = &after.terms;
    let place = terms.case.as_ref().map(ToString::to_string).or(terms.space.clone());
    let either = |text: Option<String>, otherwise: &str| text.unwrap_or_else(|| otherwise.to_owned());
    match part {
        DescriptionPart::Name => format!("renamed from '{}'", before.name),
        DescriptionPart::Population => format!("population {}", after.population),
        DescriptionPart::Place => either(place.map(|place| format!("moved to {place}")), "in no case or space"),
        DescriptionPart::Expiry => either(terms.expires_at.map(|at| format!("expires at {at}")), "no expiry date"),
        DescriptionPart::Trash if after.trashed_until.is_some() => "in the trash".to_owned(),
        DescriptionPart::Trash => {
            either(after.left_key_at.map(|at| format!("overwritten at {at}")), "not in the trash")
        }
        DescriptionPart::KeepUntil => {
            either(after.hold.keep_until.map(|at| format!("kept until {at}")), "no longer kept until a date")
        }
        DescriptionPart::LegalHold => {
            either(after.hold.legal_hold.as_ref().map(|why| format!("legal hold ({why})")), "legal hold released")
        }
    }
}
