//! Takes a complete upload in, as a new file or as one that the cluster already has.

use crate::{
    changes::writing::material::store_material,
    data::{
        commands::apply_error::{ApplyError, reject},
        encoding::stored_records::StateError,
        records::materials::{
            Found, MaterialRecord, Materials,
            arrival::Address,
            lineage::{Lineage, Via},
        },
        state::{
            reader::{StateReader, TableReader as _},
            transaction::StateTransaction,
        },
    },
    laboratory::{
        arrivals::repeats::{Delivery, avoid_taken_key, current_upload, remember_id},
        attributes::entries::{check_size, keep_attached},
    },
    safekeeping::audit::{events::AuditEvent, log::append_automatic},
};
use microtome_proto::{Code, MaterialId, Timestamp, material::StorageOptions};

/// Takes in an upload whose hash has just become known: as a repeat, or under a key that it may have. The caller stores it.
/// Writes nothing if it is rejected.
pub(crate) fn take_in(
    txn: &mut StateTransaction<'_>,
    at: Timestamp,
    id: &MaterialId,
    upload: &mut MaterialRecord,
) -> Result<(), ApplyError> {
    if let Some(original) = original_of(txn, upload)? {
        return join_original(txn, at, id, upload, &original);
    }
    // Two nodes can each have late instances of a series. The slower one must begin again with the other's slide.
    if let Some(earlier) = &upload.spec.lineage.continues
        && current_upload(txn, earlier)?.is_none()
    {
        return reject(Code::PreconditionFailed, format!("{earlier} was completed or deleted meanwhile"));
    }
    if upload.spec.lineage.path.is_some() {
        avoid_taken_key(txn, upload)?;
    }
    Ok(())
}

fn original_of(view: &dyn StateReader, upload: &MaterialRecord) -> Result<Option<Found>, StateError> {
    let spec = &upload.spec;
    if let Some(id) = &spec.lineage.continues
        && let Some(record) = view.get_record::<Materials>(id)?
        && record.takes_repeats()
        && record.blake3 == upload.blake3
    {
        return Ok(Some((id.clone(), record)));
    }
    if spec.terms.space.is_none() && spec.terms.case.is_none() {
        return Ok(None);
    }
    let delivery = Delivery {
        address: Address::of(spec),
        sender: spec.owner.as_ref(),
        blake3: upload.blake3.as_deref().unwrap_or_default(),
        is_key_derived: spec.lineage.path.is_some(),
    };
    for (id, record) in delivery.earlier(view)? {
        // Replicas keep their media type, so it takes a new material to change that.
        let changes_type = record.spec.lineage.departed_from.is_none() && record.spec.media_type != spec.media_type;
        let is_foreign = delivery.is_key_derived && record.spec.owner != spec.owner;
        let is_other_copy = spec.lineage.identity.as_ref().is_some_and(|identity| *identity != record.identity(&id));
        if !changes_type && !is_foreign && !is_other_copy {
            return Ok(Some((id, record)));
        }
    }
    Ok(None)
}

fn join_original(
    txn: &mut StateTransaction<'_>,
    at: Timestamp,
    id: &MaterialId,
    repeat: &mut MaterialRecord,
    (original, before): &Found,
) -> Result<(), ApplyError> {
    let mut after = before.clone();
    after.spec.lineage.sent_again_at = Some(at);
    after.spec.lineage.is_withdrawn = false;
    if matches!(repeat.spec.lineage.via, Some(Via::S3(_))) {
        after.s3_checksums.clone_from(&repeat.s3_checksums);
        after.spec.lineage.via.clone_from(&repeat.spec.lineage.via);
    } else {
        remember_id(&mut after.spec.lineage.repeats, id);
    }
    // Nothing that is sent to a key reaches the file that has left it, and lost bytes return without changing anything.
    if before.spec.lineage.departed_from.is_none() && repeat.spec.lineage.continues.is_none() {
        renew_terms(at, &mut after, repeat);
    }
    store_material(txn, at, original, Some(before), after)?;
    append_automatic(txn, at, AuditEvent::new("repeat_upload", original).with(format!("sent again as {id}")))?;
    repeat.spec.population = 1;
    repeat.spec.terms = StorageOptions::default();
    *repeat.spec.lineage = Lineage { continues: Some(original.clone()), is_repeat: true, ..Lineage::default() };
    Ok(())
}

/// Gives a file what it would have if the repeat had overwritten it.
fn renew_terms(at: Timestamp, file: &mut MaterialRecord, repeat: &MaterialRecord) {
    let asked = &repeat.spec;
    let terms = &mut file.spec.terms;
    file.spec.population = file.spec.population.max(asked.population);
    file.used_at = Some(at);
    terms.expires_at = asked.terms.expires_at;
    terms.idle_s = asked.terms.idle_s;
    file.in_place_since = repeat.in_place_since.map(|_| at);
    file.own_period_since = repeat.own_period_since;
    file.spec.lineage.ignores_period = false;
    file.spec.lineage.ignores_idle_period = false;
    terms.metadata.extend(asked.terms.metadata.clone());
    // A derived key overwrites nothing, so its metadata is only added.
    let states_all = asked.lineage.path.is_none();
    if states_all || check_size(&terms.metadata).is_err() {
        let earlier = std::mem::replace(&mut terms.metadata, asked.terms.metadata.clone());
        keep_attached(&earlier, &mut terms.metadata);
    }
}
