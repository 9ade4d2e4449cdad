//! Recognises an upload as a file that the cluster already has.

use super::records::{Address, Departures};
use crate::{
    apply_error::{ApplyError, reject},
    attributes::entries::{check_size, keep_attached},
    audit::{events::AuditEvent, log::append_automatic},
    materials::{
        lineage::{Lineage, Via},
        records::{MaterialRecord, Materials},
        write_record::store_material,
    },
    shares::file_tree::Found,
    spaces::records::FilesByKey,
    state::{
        reader::{StateError, StateReader, TableReader as _},
        transaction::StateTransaction,
    },
};
use microtome_proto::{
    Code, MaterialId, Timestamp,
    limits::FILE_KEY_LEN_MAX,
    material::{Owner, StorageOptions},
};

/// The ids of this many repeats, and as many predecessors, keep leading to a file.
const FORMER_IDS_MAX: usize = 100;

/// These bytes, from this sender to this address.
#[derive(Debug)]
pub struct Delivery<'a> {
    pub address: Address,
    pub sender: Option<&'a Owner>,
    pub blake3: &'a str,
    /// Whether it may lie under its [`second_key`].
    pub is_key_derived: bool,
}

impl Delivery<'_> {
    /// Returns the files with these bytes that have the address, and the sender's own that have left it.
    pub fn earlier(&self, view: &dyn StateReader) -> Result<Vec<Found>, StateError> {
        let mut addresses = vec![self.address.clone()];
        if let Some(key) = &self.address.key
            && self.is_key_derived
        {
            addresses.push(Address { key: Some(second_key(key, self.sender, self.blake3)), ..self.address.clone() });
        }
        let mut found = Vec::new();
        for address in addresses {
            let mut ids = Vec::new();
            if let Some(location) = address.space.clone().zip(address.key.clone()) {
                ids.extend(view.get_record::<FilesByKey>(&location)?);
            }
            if let Some(entry) =
                view.scan_records::<Departures>(&address.departure_of(self.sender, self.blake3), None).next()
            {
                ids.push(entry?.1);
            }
            for id in ids {
                if let Some(record) = current_upload(view, &id)?
                    && record.blake3.as_deref() == Some(self.blake3)
                {
                    found.push((id, record));
                }
            }
        }
        Ok(found)
    }
}

pub fn current_upload(view: &dyn StateReader, id: &MaterialId) -> Result<Option<MaterialRecord>, StateError> {
    Ok(view.get_record::<Materials>(id)?.filter(MaterialRecord::is_current_upload))
}

/// The key of a file whose derived key is taken: `scan~5f0c2a9e.svs`. It is the same each time the file is sent.
pub(crate) fn second_key(key: &str, sender: Option<&Owner>, blake3: &str) -> String {
    let mark = blake3::hash(serde_json::json!([sender, blake3]).to_string().as_bytes()).to_hex();
    let name_at = key.rfind('/').map_or(0, |slash| slash + 1);
    // Programs choose their reader by endings such as `.ome.tif`.
    let (stem, ending) = key.split_at(key[name_at..].find('.').map_or(key.len(), |dot| name_at + dot));
    format!("{stem}~{:.8}{ending}", mark.as_str())
}

pub(crate) fn avoid_taken_key(view: &dyn StateReader, record: &mut MaterialRecord) -> Result<(), ApplyError> {
    let Address { space: Some(space), key: Some(key), .. } = Address::of(&record.spec) else { return Ok(()) };
    let second = second_key(&key, record.spec.owner.as_ref(), record.blake3.as_deref().unwrap_or_default());
    for candidate in [key.clone(), second] {
        if candidate.len() <= FILE_KEY_LEN_MAX
            && view.get_record::<FilesByKey>(&(space.clone(), candidate.clone()))?.is_none()
        {
            record.spec.terms.key = Some(candidate);
            return Ok(());
        }
    }
    reject(Code::PreconditionFailed, format!("other files have the key '{key}' and its substitute: choose a key"))
}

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

pub(crate) fn remember_id(ids: &mut Vec<MaterialId>, id: &MaterialId) {
    if ids.len() >= FORMER_IDS_MAX {
        ids.remove(0);
    }
    ids.push(id.clone());
}
