//! Recovery from an outdated or lost cluster state: raises counters and recreates materials from their replicas.

use super::{described_cases, newer_descriptions};
use crate::{
    changes::{old_data::hidden, writing::material::store_material},
    data::{
        commands::{
            apply_error::{ApplyError, ApplyResult, reject},
            outcome::Outcome,
            recovery::{Adoption, RecoveryCommand},
        },
        encoding::stored_records::StateError,
        records::{
            accounts::Users,
            archives::ArchiveTasks,
            cases::Cases,
            cluster::{Founding, Meta},
            materials::{
                ArchiveRecord, ArchiveStage, MaterialRecord, Materials,
                portable::{Findings, PortableFile},
                replicas::ReplicaRecord,
            },
            pipelines::Pipelines,
            runs::Runs,
            space_files::FilesByKey,
            tombstones::{DeletedMaterials, DeletedRecord},
        },
        state::{reader::TableReader as _, since, transaction::StateTransaction},
    },
    laboratory::arrivals::handover,
    safekeeping::recovery::{described_cases::DescribedCase, descriptions, lost_cases, review},
    storage::{
        cluster::{
            create_or_restore::{CounterMargins, founding, skip_numbers},
            id_allocation::{meta, next_counter},
        },
        materials::tombstones,
        nodes,
    },
};
use microtome_proto::{
    Code, Generation, MaterialId, PipelineId, Timestamp, UserId,
    internal::VersionedManifest,
    material::{Owner, ReplicaState},
    recovery::{DescriptionPart, FoundMaterial},
};
use std::collections::BTreeMap;

/// Minimum margin for ids issued in bulk.
const BULK_MARGIN_MIN: u64 = 1_000;
const MANUAL_MARGIN: u64 = 100;
/// The highest generation accepted from a node. Real counters stay far below it.
const GENERATION_MAX: u64 = 1 << 48;
/// Grace period for a recovered material that has expired in the meantime.
const GRACE_MS: u64 = 7 * 86_400_000;

pub(crate) fn apply(txn: &mut StateTransaction<'_>, at: Timestamp, command: &RecoveryCommand) -> ApplyResult {
    match command {
        RecoveryCommand::RaiseCounters { generation } => raise_counters(txn, at, *generation),
        RecoveryCommand::Adopt { materials } => {
            let packages = packages(txn)?;
            let adopted =
                materials.iter().map(|found| adopt(txn, at, found, &packages, None)).collect::<Result<_, _>>()?;
            Ok(Outcome::Adopted { materials: adopted })
        }
        RecoveryCommand::AdoptArchived { archive, manifests } => {
            let adopted = manifests.iter().map(|manifest| adopt_archived(txn, at, archive, manifest));
            Ok(Outcome::Adopted { materials: adopted.collect::<Result<_, _>>()? })
        }
        RecoveryCommand::MergeDescriptions { descriptions } => {
            descriptions
                .iter()
                .try_for_each(|(id, blake3, found)| newer_descriptions::merge(txn, at, id, blake3, found))?;
            Ok(Outcome::Done)
        }
        RecoveryCommand::DescriptionsStored { node, versions } => descriptions::confirm(txn, node, versions),
        RecoveryCommand::DescribeCases { records } => described_cases::renew(txn, at, *records),
        RecoveryCommand::EndReview { revoke } => review::end(txn, *revoke),
        RecoveryCommand::Delete { materials } => delete(txn, at, materials),
    }
}

/// Every replica, upload and attempt uses a generation, so the gap limits the number of objects created since the
/// backup.
fn raise_counters(txn: &mut StateTransaction<'_>, at: Timestamp, generation: Generation) -> ApplyResult {
    let mut meta = meta(txn)?;
    let Some(ahead) = generation.0.checked_sub(meta.generation_last).filter(|ahead| *ahead > 0) else {
        return Ok(Outcome::Done);
    };
    if generation.0 > GENERATION_MAX {
        return reject(Code::BadRequest, format!("generation {generation} is implausibly high"));
    }
    let before = founding(txn)?;
    let margins =
        CounterMargins { manual: MANUAL_MARGIN, bulk: ahead + BULK_MARGIN_MIN, internal: ahead + BULK_MARGIN_MIN };
    let after = skip_numbers(&mut meta, before.clone(), margins);
    if after != before {
        txn.put::<Founding>(&(), &after)?;
    }
    if !meta.awaits_review() {
        meta.restored_at = Some(at);
        if meta.protocol() >= since::REVIEWS {
            meta.begin_review(at);
        }
    }
    txn.put::<Meta>(&(), &meta)?;
    Ok(Outcome::Done)
}

/// Records a copy in an archive, and creates its material if the state lacks that too.
fn adopt_archived(
    txn: &mut StateTransaction<'_>,
    at: Timestamp,
    archive: &str,
    manifest: &VersionedManifest,
) -> Result<Adoption, ApplyError> {
    let VersionedManifest { material, size, blake3, description } = manifest.clone();
    let not_adopted =
        |note: &str| Ok(Adoption { material: material.clone(), adopted: false, notes: vec![note.to_owned()] });
    let copy = |stage| Some(ArchiveRecord { name: archive.to_owned(), stage, is_verified: true });
    if txn.get_record::<ArchiveTasks>(&material)?.is_some_and(|task| task.delete_at.is_some()) {
        return not_adopted("this material was deleted");
    }
    let Some(before) = txn.get_record::<Materials>(&material)? else {
        let found = FoundMaterial { material, size, blake3, description, copies: Vec::new() };
        return adopt(txn, at, &found, &BTreeMap::new(), copy(ArchiveStage::Archived));
    };
    if before.is_deleted() || before.blake3 != Some(blake3) || before.verified_archive().is_some() {
        return not_adopted("a material with this id already exists");
    }
    // The copy has not been read, so it is no reason to delete replicas.
    let stage = if before.replicas.is_empty() { ArchiveStage::Archived } else { ArchiveStage::OnNodes };
    store_material(txn, at, &material, Some(&before), MaterialRecord { archive: copy(stage), ..before.clone() })?;
    Ok(Adoption { material, adopted: true, notes: Vec::new() })
}

fn adopt(
    txn: &mut StateTransaction<'_>,
    at: Timestamp,
    found: &FoundMaterial,
    packages: &BTreeMap<MaterialId, PipelineId>,
    archive: Option<ArchiveRecord>,
) -> Result<Adoption, ApplyError> {
    let id = &found.material;
    let not_adopted = |note: String| Ok(Adoption { material: id.clone(), adopted: false, notes: vec![note] });
    if txn.get_record::<Materials>(id)?.is_some() {
        return not_adopted("a material with this id already exists".to_owned());
    }
    if let Some(deleted) = txn.get_record::<DeletedMaterials>(id)?
        && found.copies.iter().any(|(_, generation)| deleted.covers(id, &found.blake3, *generation))
    {
        return not_adopted("this material was deleted".to_owned());
    }
    let generation_last = Generation(meta(txn)?.generation_last);
    let mut replicas = Vec::new();
    for (node, generation) in &found.copies {
        if nodes::apply::is_member(txn, node)? && *generation <= generation_last {
            replicas.push(ReplicaRecord::new(node, ReplicaState::Verified, *generation));
        }
    }
    if replicas.is_empty() && archive.is_none() {
        return not_adopted("none of its nodes has reported its inventory to this leader yet: try again".to_owned());
    }
    let mut findings = Findings { sequence: next_counter(txn, |meta| &mut meta.material_last)?, ..Findings::default() };
    if since::has_grants(txn)? {
        // It is not new, so no rule moves it.
        findings.intake = Some(Box::default());
    }
    // A file whose expiry nobody has changed follows its place. That begins anew, because its arrival is not known.
    let is_unchanged = !found.description.part_versions.contains_key(&DescriptionPart::Expiry);
    if is_unchanged && since::has_one_trash(txn)? {
        findings.in_place_since = Some(at);
    }
    let file = PortableFile {
        size: found.size,
        blake3: found.blake3.clone(),
        description: found.description.clone(),
        findings,
    };
    let record = MaterialRecord {
        // It may have become a package after the description on its replicas was written.
        package_of: packages.get(id).cloned(),
        archive,
        replicas,
        ..MaterialRecord::from_portable(file)
    };
    let (mut record, mut notes) = resolve_references(txn, record, DescribedCase::of(&found.description))?;
    notes.extend(postpone_deletion(at, &mut record));
    notes.extend(take_key(txn, at, id, &mut record)?);
    if let (Some(pipeline), None) = (&found.description.package_of, &record.package_of) {
        notes.push(format!("it was the package of {pipeline}, which is not installed: recovered as an ordinary file"));
    }
    // The restored state may have recorded the upload as lost.
    tombstones::remove(txn, id)?;
    handover::repeat_after_restore(txn, id, &record.spec.lineage)?;
    store_material(txn, at, id, None, record)?;
    hidden::move_over(txn, at, id)?;
    Ok(Adoption { material: id.clone(), adopted: true, notes })
}

/// Removes references to objects that the state lacks, and returns a note for each adjustment.
fn resolve_references(
    txn: &mut StateTransaction<'_>,
    mut record: MaterialRecord,
    case: Option<DescribedCase>,
) -> Result<(MaterialRecord, Vec<String>), ApplyError> {
    let mut notes = Vec::new();
    let created_at = record.created_at;
    record.spec.terms.condition = None;
    // Sequence numbers are given anew.
    record.spec.lineage.alias_sequence = None;
    notes.extend(resolve_case(txn, &mut record, case)?);
    if let Some(owner) = record.spec.owner.take() {
        if is_original_owner(txn, &owner, created_at)? {
            record.spec.owner = Some(owner);
        } else {
            notes.push(format!("its owner {} is unknown: the file now belongs to the administrators", owner.name));
        }
    }
    if let Some(origin) = record.origin.take() {
        let run = txn.get_record::<Runs>(&origin.run)?;
        if run.is_some_and(|run| run.created_at <= created_at) {
            record.origin = Some(origin);
        } else if !record.is_published() && meta(txn)?.protocol() >= since::RECOVERED_RESULTS {
            // As an ordinary file of its place, it could reveal an input from another place.
            notes.push(format!("{}, which created it, is unknown: only administrators can read it", origin.run));
            record.origin = Some(origin);
        } else {
            notes.push(format!("{}, which created it, is unknown", origin.run));
        }
    }
    Ok((record, notes))
}

/// Recovers a file's case, and returns a note about it. If its description has none, the file leaves a case that the state lacks.
pub(super) fn resolve_case(
    txn: &mut StateTransaction<'_>,
    record: &mut MaterialRecord,
    described: Option<DescribedCase>,
) -> Result<Option<String>, StateError> {
    let Some(case) = record.spec.terms.case.clone() else { return Ok(None) };
    let mut notes = Vec::new();
    if let Some(described) = described
        && let Some(recovered) = lost_cases::recover(txn, &case, described, &mut notes)?
    {
        record.spec.terms.case = Some(recovered);
        return Ok(if notes.is_empty() { None } else { Some(notes.join("; ")) });
    }
    let moved_at = record.part_versions.get(&DescriptionPart::Place).map(|ms| Timestamp::default().plus_millis(*ms));
    // A case that is newer than the file's arrival is a different case with a reused id.
    if txn
        .get_record::<Cases>(&case)?
        .is_some_and(|it| it.deleted_at.is_none() && it.created_at <= moved_at.unwrap_or(record.created_at))
    {
        return Ok(None);
    }
    record.spec.terms.case = None;
    Ok(Some(format!("{case} no longer exists: the file was recovered without a case")))
}

/// Gives a file whose expiry date has passed some more time, and returns a note about it.
pub(super) fn postpone_deletion(at: Timestamp, record: &mut MaterialRecord) -> Option<String> {
    let ended_at = record.spec.terms.expires_at.filter(|expires_at| *expires_at <= at)?;
    let expires_at = at.plus_millis(GRACE_MS);
    record.spec.terms.expires_at = Some(expires_at);
    Some(format!("it expired at {ended_at}: deletion is postponed until {expires_at}"))
}

/// Publishes a file under its key, unless it was trashed or overwritten. Returns a note about a conflict.
pub(super) fn take_key(
    txn: &mut StateTransaction<'_>,
    at: Timestamp,
    id: &MaterialId,
    record: &mut MaterialRecord,
) -> Result<Option<String>, ApplyError> {
    if record.trashed_until().or(record.left_key_at).is_some() {
        return Ok(None);
    }
    let note = resolve_key_conflict(txn, at, record)?;
    if let Some(location) = record.spec.terms.space.clone().zip(record.spec.terms.key.clone()) {
        txn.put::<FilesByKey>(&location, id)?;
    }
    Ok(note)
}

/// The installed pipelines by their packages and layers.
fn packages(txn: &StateTransaction<'_>) -> Result<BTreeMap<MaterialId, PipelineId>, StateError> {
    let mut packages = BTreeMap::new();
    for entry in txn.scan_records::<Pipelines>(&[], None) {
        let (pipeline, record) = entry?;
        packages.extend([&record.package].into_iter().chain(record.layer()).map(|id| (id.clone(), pipeline.clone())));
    }
    Ok(packages)
}

/// Resolves a key conflict in favour of the newer file and returns a note about it.
fn resolve_key_conflict(
    txn: &mut StateTransaction<'_>,
    at: Timestamp,
    record: &mut MaterialRecord,
) -> Result<Option<String>, ApplyError> {
    let Some(location) = record.spec.terms.space.clone().zip(record.spec.terms.key.clone()) else { return Ok(None) };
    let Some(present) = txn.get_record::<FilesByKey>(&location)? else { return Ok(None) };
    let Some(other) = txn.get_record::<Materials>(&present)? else { return Ok(None) };
    let key = &location.1;
    if other.created_at > record.created_at {
        record.spec.terms.key = None;
        return Ok(Some(format!(
            "the newer file {present} has the key '{key}': this file stays in the space without a key"
        )));
    }
    let mut older = other.clone();
    older.spec.terms.key = None;
    store_material(txn, at, &present, Some(&other), older)?;
    Ok(Some(format!("it takes the key '{key}' from the older file {present}, which stays in the space without a key")))
}

/// Returns whether the owner is the one who created the file. User ids may have been reissued, so a user newer than the
/// file is not its owner.
fn is_original_owner(txn: &StateTransaction<'_>, owner: &Owner, created_at: Timestamp) -> Result<bool, StateError> {
    let user = owner.name.parse::<UserId>().ok().filter(|_| owner.space.is_empty());
    let Some(user) = user else { return Ok(true) };
    Ok(txn.get_record::<Users>(&user)?.is_some_and(|existing| existing.created_at <= created_at))
}

fn delete(txn: &mut StateTransaction<'_>, at: Timestamp, materials: &[(MaterialId, String)]) -> ApplyResult {
    for (id, _) in materials {
        if txn.get_record::<Materials>(id)?.is_some() {
            return reject(Code::Conflict, format!("{id} is no longer unknown: delete it like any other material"));
        }
    }
    for (id, blake3) in materials {
        let record = DeletedRecord { deleted_at: at, blake3: Some(blake3.clone()), generation: Generation(0) };
        tombstones::put(txn, id, &record)?;
    }
    Ok(Outcome::Done)
}
