//! Recognises an upload as a file that the cluster already has.

use crate::data::{
    commands::apply_error::{ApplyError, reject},
    encoding::stored_records::StateError,
    records::{
        arrivals::Departures,
        materials::{Found, MaterialRecord, Materials, arrival::Address},
        space_files::FilesByKey,
    },
    state::reader::{StateReader, TableReader as _},
};
use microtome_proto::{Code, MaterialId, limits::FILE_KEY_LEN_MAX, material::Owner};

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

pub(crate) fn remember_id(ids: &mut Vec<MaterialId>, id: &MaterialId) {
    if ids.len() >= FORMER_IDS_MAX {
        ids.remove(0);
    }
    ids.push(id.clone());
}
