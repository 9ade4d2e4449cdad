//! Keeps the description beside each replica up to date.

use super::described_cases::DescribedCase;
use crate::data::{
    commands::{apply_error::ApplyResult, outcome::Outcome, recovery::RecoveryCommand},
    encoding::{key_encoding, stored_records::StateError},
    records::{
        materials::{MaterialRecord, Materials},
        recovery::OutdatedDescriptions,
    },
    state::{
        reader::{StateReader, TableReader as _},
        since,
        transaction::StateTransaction,
    },
};
use microtome_proto::{
    MaterialId, NodeId, Timestamp,
    recovery::{DESCRIPTIONS_MAX, DescriptionExchange, DescriptionPart, VersionedDescription},
};
use std::collections::BTreeSet;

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
pub(crate) fn next_version(at: Timestamp, last: u64) -> u64 {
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

pub(crate) fn confirm(txn: &mut StateTransaction<'_>, node: &NodeId, versions: &[(MaterialId, u64)]) -> ApplyResult {
    for (id, version) in versions {
        if txn.get_record::<Materials>(id)?.is_none_or(|record| record.description_version == *version) {
            txn.remove::<OutdatedDescriptions>(&(node.clone(), id.clone()));
        }
    }
    Ok(Outcome::Done)
}

pub(crate) fn describe_change(
    part: DescriptionPart,
    before: &VersionedDescription,
    after: &VersionedDescription,
) -> String {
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
