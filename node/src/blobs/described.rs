//! A replica's material description, as last received from the coordinators. It can change while the replica is read.

use super::{Blob, Manifest};
use microtome_proto::{
    Timestamp,
    internal::Held,
    material::Terms,
    recovery::{MaterialDescription, UnknownCopy},
};

/// A description and its fingerprint, which is reported in the inventory.
#[derive(Debug)]
pub(super) struct Described {
    description: MaterialDescription,
    fingerprint: String,
}

impl From<MaterialDescription> for Described {
    fn from(description: MaterialDescription) -> Self {
        Self { fingerprint: description.fingerprint(), description }
    }
}

impl Blob {
    /// The material's last known name.
    pub(crate) fn name(&self) -> String {
        let described = self.described.read();
        described.as_ref().map_or(&self.manifest.name, |described| &described.description.name).clone()
    }

    /// Creation time of the material, or of the replica if there is no description.
    pub(crate) fn material_created_at(&self) -> Timestamp {
        let described = self.described.read();
        described.as_ref().map_or(self.manifest.created_at, |described| described.description.created_at)
    }

    /// The material's last known storage options.
    pub(crate) fn terms(&self) -> Terms {
        self.described.read().as_ref().map(|described| described.description.terms.clone()).unwrap_or_default()
    }

    pub(crate) fn held(&self) -> Held {
        Held {
            material: self.manifest.material.clone(),
            generation: self.manifest.generation,
            size: self.manifest.size,
            blake3: self.manifest.blake3.clone(),
            description: self.described.read().as_ref().map(|described| described.fingerprint.clone()),
        }
    }

    /// Returns the replica's entry in the recovery listing.
    pub(crate) fn unknown_copy(&self) -> UnknownCopy {
        let Manifest { name, media_type, created_at, owner, .. } = &self.manifest;
        let known = || MaterialDescription {
            name: name.clone(),
            media_type: media_type.clone(),
            created_at: *created_at,
            population: 0,
            owner: owner.clone(),
            terms: Terms::default(),
            origin: None,
            package_of: None,
        };
        UnknownCopy {
            held: self.held(),
            description: self.description().unwrap_or_else(known),
            is_part: self.manifest.is_partial(),
        }
    }

    /// The manifest including the description, as stored on disk.
    pub(super) fn whole_manifest(&self) -> Manifest {
        Manifest { description: self.description(), ..self.manifest.clone() }
    }

    pub(super) fn describe(&self, description: MaterialDescription) {
        *self.described.write() = Some(description.into());
    }

    fn description(&self) -> Option<MaterialDescription> {
        self.described.read().as_ref().map(|described| described.description.clone())
    }
}
