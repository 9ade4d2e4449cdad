//! The address at which a file has arrived.

use super::{MaterialRecord, spec::MaterialSpec};
use crate::data::{encoding::key_encoding, records::spaces::owner_text};
use microtome_proto::{
    CaseId,
    material::{Owner, StorageOptions},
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

    /// Returns the start of the keys in [`Departures`](crate::data::records::arrivals::Departures).
    /// That of a longer key in the space begins with it.
    pub(crate) fn departure_prefix(&self, sender: Option<&Owner>) -> Vec<u8> {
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
    pub(crate) fn departure_of(&self, sender: Option<&Owner>, blake3: &str) -> Vec<u8> {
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
