//! Lets every name that a file or a case has had find its whole history.
//!
//! Most files keep their name and case, which each of their entries then has. Only the others are indexed, so an upload
//! costs nothing here. The index outlives the files, so it has hashes instead of their names.

use super::{named_material::NamedMaterial, names::Names};
use crate::data::{
    encoding::{key_encoding, stored_records::StateError},
    records::{
        audit::{AuditChain, AuditNames},
        cases::Cases,
        materials::Materials,
    },
    state::{
        reader::{StateReader, TableReader as _},
        transaction::StateTransaction,
    },
};
use std::collections::BTreeSet;
use unicode_normalization::UnicodeNormalization as _;

#[derive(Clone, Copy)]
pub(super) enum NameOf {
    File,
    Case,
}

/// Returns the form in which names are compared.
pub(super) fn fold(name: &str) -> String {
    let lower_case = name.trim().to_lowercase();
    // Normalising took a tenth of the CPU time of a rename.
    if lower_case.is_ascii() { lower_case } else { lower_case.nfc().collect() }
}

fn key(kind: NameOf, name: &str) -> String {
    let hash = blake3::Hasher::new().update(&[kind as u8]).update(fold(name).as_bytes()).finalize();
    hash.to_hex()[..32].to_owned()
}

/// Returns the indexed ids for a name. For a case, they include the files that were moved into it or out of it.
pub(super) fn ids(view: &dyn StateReader, kind: NameOf, name: &str) -> Result<BTreeSet<String>, StateError> {
    view.scan_keys::<AuditNames>(&key_encoding::text(&key(kind, name)), None).map(|key| Ok(key?.1)).collect()
}

/// Indexes what the command has renamed or moved, and what it has deleted of the files whose entries lack names.
pub(super) fn update(txn: &mut StateTransaction<'_>) -> Result<(), StateError> {
    for id in txn.changed_keys::<Materials>() {
        let Some(before) = NamedMaterial::read(txn.base(), &id)? else { continue };
        let mut keys = keys_of(txn, &before)?;
        let is_needed = match NamedMaterial::read(txn, &id)?.filter(|after| !after.is_deleted()) {
            Some(after) => {
                let new_keys = keys_of(txn, &after)?;
                let has_changed = new_keys != keys;
                keys.extend(new_keys);
                has_changed
            }
            None => {
                txn.get_record::<AuditChain>(&())?.is_some_and(|chain| before.sequence <= chain.last_older_material)
            }
        };
        if is_needed {
            keys.into_iter().try_for_each(|key| txn.put::<AuditNames>(&(key, id.to_string()), &()))?;
        }
    }
    for id in txn.changed_keys::<Cases>() {
        if let (Some(before), Some(after)) = (txn.base().get_record::<Cases>(&id)?, txn.get_record::<Cases>(&id)?)
            && before.name != after.name
        {
            for name in [before.name, after.name] {
                txn.put::<AuditNames>(&(key(NameOf::Case, &name), id.to_string()), &())?;
            }
        }
    }
    Ok(())
}

fn keys_of(txn: &StateTransaction<'_>, material: &NamedMaterial) -> Result<Vec<String>, StateError> {
    let names = [Some(material.name.clone()), material.terms.key.clone(), material.path()];
    let mut keys: Vec<_> = names.iter().flatten().map(|name| key(NameOf::File, name)).collect();
    if let Some(case) = &material.terms.case {
        keys.extend([case.as_str(), &Names::during(txn).of_case(case.as_str())?].map(|name| key(NameOf::Case, name)));
    }
    Ok(keys)
}
