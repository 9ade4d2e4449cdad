//! Ends the wait of an upload that continues an earlier one. A repeat goes, and a more complete slide takes its
//! predecessor's place.

use crate::{
    changes::{
        completion::publishing::retire_overwritten,
        departures::{Mover, depart},
        removal::{Deleter, remove},
        writing::material::store_material,
    },
    data::{
        commands::{apply_error::ApplyError, arrivals::Comparison},
        records::{
            deletions::OVERWRITE_GRACE_MS,
            materials::{Found, MaterialRecord, lineage::Lineage},
            space_files::FilesByKey,
        },
        state::{reader::TableReader as _, since, transaction::StateTransaction},
    },
    laboratory::{
        arrivals::{
            handover,
            index::keep_listed,
            repeats::{current_upload, remember_id},
        },
        attributes::entries::keep_attached,
    },
    safekeeping::{
        audit::{events::AuditEvent, log::append_automatic},
        holds,
    },
    storage::{materials::lookup::require_material, spaces::keys::release_key},
};
use microtome_proto::{MaterialId, Timestamp, deletion::DeletionKind, site::REPLICATED_FROM};
use std::mem;

/// Time for a completed slide to get its replicas. Its predecessor stays this long even where files skip the trash.
const PREDECESSOR_KEPT_MS: u64 = 3_600_000;

pub(super) fn apply(
    txn: &mut StateTransaction<'_>,
    at: Timestamp,
    id: &MaterialId,
    found: Comparison,
) -> Result<(), ApplyError> {
    let before = require_material(txn, id)?;
    let mut upload = before.clone();
    let Some(earlier_id) = upload.spec.lineage.continues.take() else { return Ok(()) };
    if upload.spec.lineage.is_repeat {
        // Its sender may still be waiting to hear that it has arrived.
        upload.spec.terms.expires_at = Some(at.plus_millis(OVERWRITE_GRACE_MS));
    } else if let Some(earlier) = current_upload(txn, &earlier_id)? {
        let is_overwritten = earlier.spec.terms.key.is_some() && earlier.left_key_at.is_some();
        match found {
            Comparison::Completes(scale) if upload.is_current_upload() => {
                handover::hand_over_work(txn, &earlier_id, id, scale)?;
                upload.spec.lineage.scales.clone_from(&earlier.spec.lineage.scales);
                take_place(txn, at, id, &mut upload, &(earlier_id, earlier))?;
                handover::record_scale(&mut upload.spec.lineage, scale);
            }
            Comparison::Differs if is_overwritten => {
                retire_overwritten(txn, at, upload.spec.owner.as_ref(), &earlier_id, &earlier)?;
            }
            _ if is_overwritten => {
                let mut kept = earlier.clone();
                keep_listed(txn, &earlier_id, &mut kept)?;
                store_material(txn, at, &earlier_id, Some(&earlier), kept)?;
            }
            _ => {}
        }
    }
    store_material(txn, at, id, Some(&before), upload)
}

/// Stores the predecessor. The caller stores the upload.
fn take_place(
    txn: &mut StateTransaction<'_>,
    at: Timestamp,
    id: &MaterialId,
    upload: &mut MaterialRecord,
    (earlier_id, earlier): &Found,
) -> Result<(), ApplyError> {
    let mut predecessor = earlier.clone();
    release_key(txn, earlier_id, earlier)?;
    let stated_metadata = upload.spec.terms.metadata.clone();
    if !upload.spec.lineage.is_placed_by_person {
        move_to_predecessor(txn, id, upload, earlier)?;
    }
    upload.request = None;
    upload.hold.keep_until = upload.hold.keep_until.max(earlier.hold.keep_until);
    if upload.hold.legal_hold.is_none() {
        upload.hold.legal_hold.clone_from(&earlier.hold.legal_hold);
    }
    holds::claims::inherit(txn, upload, earlier)?;
    upload.spec.population = upload.spec.population.max(earlier.spec.population);
    upload.spec.terms.expires_at = earlier.spec.terms.expires_at;
    upload.spec.terms.idle_s = earlier.spec.terms.idle_s;
    upload.own_period_since = earlier.own_period_since;
    upload.spec.lineage.ignores_period = earlier.spec.lineage.ignores_period;
    upload.spec.lineage.ignores_idle_period = earlier.spec.lineage.ignores_idle_period;
    upload.in_place_since = earlier.in_place_since.and(upload.in_place_since);
    if upload.spec.lineage.identity.is_some() && stated_metadata.contains_key(REPLICATED_FROM) {
        // A copy from another site names its new original.
        upload.spec.terms.metadata.clone_from(&stated_metadata);
    } else {
        upload.spec.name.clone_from(&earlier.spec.name);
        if upload.spec.terms.metadata.is_empty() || earlier.spec.lineage.departed_from.is_some() {
            upload.spec.terms.metadata.clone_from(&earlier.spec.terms.metadata);
        }
    }

    keep_attached(&stated_metadata, &mut upload.spec.terms.metadata);
    keep_attached(&earlier.spec.terms.metadata, &mut upload.spec.terms.metadata);
    let Lineage { repeats, predecessors, alias_sequence, completed_by, .. } = &mut *predecessor.spec.lineage;
    *completed_by = Some(id.clone());
    *alias_sequence = Some(upload.alias_sequence());
    let lineage = &mut upload.spec.lineage;
    lineage.identity = Some(earlier.identity(earlier_id));
    lineage.alias_sequence = Some(earlier.alias_sequence());
    for former in mem::take(repeats).iter().chain(&mem::take(predecessors)).chain([earlier_id]) {
        remember_id(&mut lineage.predecessors, former);
    }

    predecessor.request = None;
    let is_held = predecessor.hold_reason(at).is_some();
    if is_held {
        keep_listed(txn, earlier_id, &mut predecessor)?;
    } else if !since::has_one_trash(txn)? {
        predecessor.set_trashed_until(Some(at.plus_millis(PREDECESSOR_KEPT_MS)));
        predecessor.left_key_at = predecessor.left_key_at.or(Some(at));
    }
    store_material(txn, at, earlier_id, Some(earlier), predecessor)?;
    if !is_held && since::has_one_trash(txn)? {
        let deleter = Deleter { at_least_ms: PREDECESSOR_KEPT_MS, ..Deleter::automatic(at) };
        remove(txn, deleter, DeletionKind::Overwritten, earlier_id, &require_material(txn, earlier_id)?)?;
    }
    Ok(append_automatic(txn, at, AuditEvent::new("complete_material", earlier_id).with(format!("now {id}")))?)
}

fn move_to_predecessor(
    txn: &mut StateTransaction<'_>,
    id: &MaterialId,
    upload: &mut MaterialRecord,
    earlier: &MaterialRecord,
) -> Result<(), ApplyError> {
    let place = &earlier.spec.terms;
    if earlier.spec.lineage.departed_from.is_some() {
        let mover = earlier.spec.lineage.placed_at.map_or(Mover::Rule, Mover::Person);
        upload.spec.lineage.is_placed_by_person = earlier.spec.lineage.is_placed_by_person;
        release_key(txn, id, upload)?;
        depart(txn, id, upload, mover)?;
        upload.spec.terms = place.clone();
        upload.intake.get_or_insert_default().placed = earlier.intake.as_ref().and_then(|intake| intake.placed.clone());
    } else if let Some(location) = place.space.clone().zip(place.key.clone())
        && txn.get_record::<FilesByKey>(&location)?.is_none()
    {
        release_key(txn, id, upload)?;
        txn.put::<FilesByKey>(&location, id)?;
        upload.spec.terms.key.clone_from(&place.key);
    }
    Ok(())
}
