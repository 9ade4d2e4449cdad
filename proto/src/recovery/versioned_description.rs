//! A material's description with all that protects it, and the versions by which the newest wins in a recovery.

use super::{MaterialDescription, fingerprint};
use crate::{MaterialId, Timestamp, hold::Hold};
use serde::{Deserialize, Serialize};
use std::{
    collections::BTreeMap,
    ops::{Deref, DerefMut, Not},
};

/// Fields that change together. Each part has its own version, so that a new name does not outvote a hold that a restored
/// cluster has yet to learn of.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum DescriptionPart {
    /// The name.
    Name,
    /// The population.
    Population,
    /// Case, space and key, and whether a result is published.
    Place,
    /// The expiry date and the idle time.
    Expiry,
    /// Whether it is in the trash or was overwritten.
    Trash,
    /// The date until which it is kept.
    KeepUntil,
    /// The legal hold.
    LegalHold,
}

impl DescriptionPart {
    /// All parts.
    pub const ALL: [Self; 7] =
        [Self::Name, Self::Population, Self::Place, Self::Expiry, Self::Trash, Self::KeepUntil, Self::LegalHold];
}

/// The version in which each part last changed.
pub type PartVersions = BTreeMap<DescriptionPart, u64>;

/// Stored beside each replica and archived copy. Until something changes, its JSON is that of the plain description.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct VersionedDescription {
    /// All that a description from before protocol 8 has.
    #[serde(flatten)]
    pub description: MaterialDescription,
    /// The time of the last change in milliseconds, or more if it would not have grown. A counter would go back with a backup.
    #[serde(default, skip_serializing_if = "is_default")]
    pub version: u64,
    /// The versions of its parts.
    #[serde(default, skip_serializing_if = "is_default")]
    pub part_versions: PartVersions,
    /// Its protection against deletion.
    #[serde(default, skip_serializing_if = "is_default")]
    pub hold: Hold,
    /// When it is deleted, if it is in the trash.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub trashed_until: Option<Timestamp>,
    /// When it was overwritten or trashed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub left_key_at: Option<Timestamp>,
    /// Whether it is a result that was moved away from its inputs.
    #[serde(default, skip_serializing_if = "Not::not")]
    pub detached: bool,
}

fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

impl From<MaterialDescription> for VersionedDescription {
    fn from(description: MaterialDescription) -> Self {
        Self {
            description,
            version: 0,
            part_versions: PartVersions::new(),
            hold: Hold::default(),
            trashed_until: None,
            left_key_at: None,
            detached: false,
        }
    }
}

impl Deref for VersionedDescription {
    type Target = MaterialDescription;

    fn deref(&self) -> &MaterialDescription {
        &self.description
    }
}

impl DerefMut for VersionedDescription {
    fn deref_mut(&mut self) -> &mut MaterialDescription {
        &mut self.description
    }
}

impl VersionedDescription {
    /// See [`MaterialDescription::fingerprint`].
    pub fn fingerprint(&self) -> String {
        if self.embedded.signature.is_none() {
            return fingerprint(self);
        }
        let mut unsigned = self.clone();
        unsigned.embedded.signature = None;
        fingerprint(&unsigned)
    }

    /// Whether it says no more than the plain description.
    pub fn is_plain(&self) -> bool {
        self.version == 0
            && is_default(&self.hold)
            && self.trashed_until.or(self.left_key_at).is_none()
            && !self.detached
    }

    /// Returns the parts in which `other` has other values.
    pub fn differences(&self, other: &Self) -> Vec<DescriptionPart> {
        let mut scratch = self.clone();
        DescriptionPart::ALL.into_iter().filter(|part| scratch.copy_part(*part, other)).collect()
    }

    /// Takes the parts that are newer in `other`. Returns whether `other` is newer in any way.
    pub fn merge(&mut self, other: &Self) -> bool {
        let mut is_newer = other.version > self.version;
        let place = DescriptionPart::Place;
        if is_newer || other.part_versions.get(&place) > self.part_versions.get(&place) {
            self.description.terms.metadata.clone_from(&other.terms.metadata);
            self.description.embedded.clone_from(&other.embedded);
        }
        for part in DescriptionPart::ALL {
            let (own, others) = (self.part_versions.get(&part), other.part_versions.get(&part));
            // Holds from before protocol 8 have no version.
            let is_only_hold = own.is_none()
                && match part {
                    DescriptionPart::KeepUntil => other.hold.keep_until > self.hold.keep_until,
                    DescriptionPart::LegalHold => other.hold.legal_hold.is_some() && self.hold.legal_hold.is_none(),
                    _ => false,
                };
            if others > own || is_only_hold {
                self.copy_part(part, other);
                self.part_versions.extend(others.map(|version| (part, *version)));
                is_newer = true;
            }
        }
        self.version = self.version.max(other.version);
        is_newer
    }

    /// Takes one part from another description. Returns whether that has changed anything.
    pub fn copy_part(&mut self, part: DescriptionPart, from: &Self) -> bool {
        fn copy<T: Clone + PartialEq>(to: &mut T, from: &T) -> bool {
            std::mem::replace(to, from.clone()) != *from
        }
        let MaterialDescription { name, population, terms, .. } = &mut self.description;
        match part {
            DescriptionPart::Name => copy(name, &from.name),
            DescriptionPart::Population => copy(population, &from.population),
            DescriptionPart::Place => {
                copy(&mut terms.case, &from.terms.case)
                    | copy(&mut terms.space, &from.terms.space)
                    | copy(&mut terms.key, &from.terms.key)
                    | copy(&mut self.detached, &from.detached)
            }
            DescriptionPart::Expiry => {
                copy(&mut terms.expires_at, &from.terms.expires_at) | copy(&mut terms.idle_s, &from.terms.idle_s)
            }
            DescriptionPart::Trash => {
                copy(&mut self.trashed_until, &from.trashed_until) | copy(&mut self.left_key_at, &from.left_key_at)
            }
            DescriptionPart::KeepUntil => copy(&mut self.hold.keep_until, &from.hold.keep_until),
            DescriptionPart::LegalHold => copy(&mut self.hold.legal_hold, &from.hold.legal_hold),
        }
    }
}

/// A [`DescriptionsRequest`](super::DescriptionsRequest) that also shows what the node has stored.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct DescriptionExchange {
    /// At most [`DESCRIPTIONS_MAX`](super::DESCRIPTIONS_MAX).
    pub materials: Vec<MaterialId>,
    /// For those of which it has a replica, the BLAKE3 and the description.
    #[serde(default)]
    pub stored: Vec<(MaterialId, String, VersionedDescription)>,
}
