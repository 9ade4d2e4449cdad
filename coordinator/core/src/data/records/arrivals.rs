//! The address at which a file has arrived, and the indexes that lead from its past to the file.

use crate::materials::records::Materials;
use crate::{
    materials::{records::MaterialRecord, spec::MaterialSpec},
    spaces::records::MaterialsByHash,
    spaces::records::owner_text,
    state::{index_updates::IndexEntries, key_encoding, reader::StateError, tables::table},
};
use microtome_proto::{
    CaseId, MaterialId,
    arrival::part_paths,
    material::{Owner, StorageOptions},
    site::REPLICATED_FROM,
};
use serde::{Deserialize, Serialize};
use unicode_normalization::UnicodeNormalization as _;

/// What a file was sent to.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Address {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub space: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub case: Option<CaseId>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub key: Option<String>,
    /// Stands for a missing key.
    pub name: String,
}

impl Address {
    pub fn new(terms: &StorageOptions, name: &str) -> Self {
        Self { space: terms.space.clone(), case: terms.case.clone(), key: terms.key.clone(), name: name.to_owned() }
    }

    pub(crate) fn of(spec: &MaterialSpec) -> Self {
        Self::new(&spec.terms, &spec.name)
    }

    pub fn in_space(space: &str, key: &str) -> Self {
        Self { space: Some(space.to_owned()), key: Some(key.to_owned()), ..Self::default() }
    }

    pub fn is_same_place(&self, other: &Self) -> bool {
        self.space == other.space && self.case == other.case
    }

    /// Returns the start of the keys in [`Departures`]. That of a longer key in the space begins with it.
    pub(super) fn departure_prefix(&self, sender: Option<&Owner>) -> Vec<u8> {
        let place = key_encoding::texts(
            self.space.as_deref().unwrap_or_default(),
            self.case.as_ref().map_or("", CaseId::as_str),
        );
        let sender = key_encoding::text(&sender.map(owner_text).unwrap_or_default());
        let path = match &self.key {
            Some(key) => format!("k{key}"),
            None => format!("n{}", self.name.nfc()),
        };
        [place, sender, path.into_bytes()].concat()
    }

    /// Like [`Self::departure_prefix`], for exactly this address and these bytes.
    pub(super) fn departure_of(&self, sender: Option<&Owner>, blake3: &str) -> Vec<u8> {
        [self.departure_prefix(sender), vec![0], key_encoding::text(blake3)].concat()
    }
}

impl MaterialRecord {
    pub fn arrival(&self) -> Address {
        self.spec.lineage.departed_from.clone().unwrap_or_else(|| Address::of(&self.spec))
    }

    /// Whether its bytes can be sent again, as those of a result are from a second site.
    pub fn takes_repeats(&self) -> bool {
        self.is_current_upload() || (self.origin.is_some() && self.is_mirrored())
    }

    /// Whether this is an upload that the cluster still has, in its latest form.
    pub fn is_current_upload(&self) -> bool {
        self.is_complete_upload() && !self.is_trashed() && self.spec.lineage.completed_by.is_none()
    }
}

table!(
    /// Index: files that have left a space or case, by that place, their sender, their key or name, and their hash.
    Departures, 0x80, Vec<u8> => MaterialId, |key| key.clone(), |bytes| Some(bytes.to_vec()),
    index_of: Materials,
);
table!(
    /// Index: files by the ids of their repeats and predecessors.
    FormerIds, 0x81, MaterialId => MaterialId,
    |id| key_encoding::material(id), |bytes| key_encoding::exact(key_encoding::take_material(bytes)),
    index_of: Materials,
);
table!(
    /// Index: complete uploads that have yet to be compared with the one that they continue.
    UnsettledUploads, 0x82, MaterialId => (),
    |id| key_encoding::material(id), |bytes| key_encoding::exact(key_encoding::take_material(bytes)),
    index_of: Materials,
);
table!(
    /// Index: slides of several files by their space and the own path of each part, with its path in the archive.
    SlideParts, 0x83, (String, String, MaterialId) => String,
    |key| [key_encoding::texts(&key.0, &key.1), key_encoding::material(&key.2)].concat(),
    |bytes| {
        let (space, rest) = key_encoding::take_text(bytes)?;
        let (path, rest) = key_encoding::take_text(rest)?;
        Some((space, path, key_encoding::exact(key_encoding::take_material(rest))?))
    },
    index_of: Materials,
);

table!(
    /// Index: materials by the sequence number of their alias in shares, if that is not their own.
    InheritedAliases, 0x84, u64 => MaterialId,
    |sequence| key_encoding::newest_first(*sequence), |bytes| key_encoding::decode_newest_first(bytes),
    index_of: Materials,
);

table!(
    /// Index: materials by their identity, if they have it from an original or a predecessor.
    InheritedIdentities, 0x86, (String, MaterialId) => (),
    |key| [key_encoding::text(&key.0), key_encoding::material(&key.1)].concat(),
    |bytes| {
        let (identity, rest) = key_encoding::take_text(bytes)?;
        Some((identity, key_encoding::exact(key_encoding::take_material(rest))?))
    },
    index_of: Materials,
);

/// A second site finds its copies in the trash, and so need not have them sent again.
pub(crate) fn add_removed_copy_to_index(
    index: &mut IndexEntries,
    id: &MaterialId,
    record: &MaterialRecord,
) -> Result<(), StateError> {
    let MaterialSpec { lineage, terms, .. } = &record.spec;
    if record.removal().is_none() || lineage.completed_by.is_some() {
        return Ok(());
    }
    if let Some(identity) = &lineage.identity {
        index.add::<InheritedIdentities>(&(identity.to_string(), id.clone()), &())?;
    }
    if let Some(hash) = &record.blake3
        && (record.is_set_aside() || terms.metadata.contains_key(REPLICATED_FROM))
    {
        index.add::<MaterialsByHash>(&(terms.space.clone().unwrap_or_default(), hash.clone(), id.clone()), &())?;
    }
    Ok(())
}

pub(crate) fn add_to_index(
    index: &mut IndexEntries,
    id: &MaterialId,
    record: &MaterialRecord,
) -> Result<(), StateError> {
    let blake3 = record.blake3.as_deref().unwrap_or_default();
    if record.is_deleted() || !record.is_complete() {
        return Ok(());
    }
    let MaterialSpec { lineage, terms, owner, .. } = &record.spec;
    for former in lineage.repeats.iter().chain(&lineage.predecessors) {
        index.add::<FormerIds>(former, id)?;
    }
    if let Some(identity) = &lineage.identity
        && lineage.completed_by.is_none()
    {
        index.add::<InheritedIdentities>(&(identity.to_string(), id.clone()), &())?;
    }
    if let Some(sequence) = &lineage.alias_sequence {
        index.add::<InheritedAliases>(sequence, id)?;
    }
    if lineage.continues.is_some() {
        index.add::<UnsettledUploads>(id, &())?;
    }
    if !record.is_current_upload() {
        return Ok(());
    }
    // Programs upload to no place and then move the file, each time where they want.
    if let Some(address) = &lineage.departed_from
        && (address.space.is_some() || address.case.is_some())
// `replicate` could not tell that such a copy has left, and would send it in every round.
&& !(address.key.is_none() && terms.metadata.contains_key(REPLICATED_FROM))
    {
        let key = [address.departure_of(owner.as_ref(), blake3), key_encoding::material(id)].concat();
        index.add::<Departures>(&key, id)?;
    }
    if let Some(space) = &terms.space
        && let Some(key) = &terms.key
        && record.left_key_at.is_none()
    {
        for (path, part) in part_paths(key, &lineage.parts) {
            index.add::<SlideParts>(&(space.clone(), path, id.clone()), &part.to_owned())?;
        }
    }
    Ok(())
}
