//! A replica's material description, as last received from the coordinators. It can change while the replica is read.

use super::{Blob, Manifest};
use microtome_proto::{
    Timestamp,
    attributes::ATTACHED_MARK,
    calibration::corrected_pixel_size,
    internal::InventoryEntry,
    material::StorageOptions,
    recovery::{MaterialDescription, UnknownCopy, VersionedDescription},
};

/// A description and its fingerprint, which is reported in the inventory.
#[derive(Debug)]
pub(super) struct CachedDescription {
    description: VersionedDescription,
    fingerprint: String,
    pixel_size: Option<f64>,
}

impl From<VersionedDescription> for CachedDescription {
    fn from(description: VersionedDescription) -> Self {
        Self {
            fingerprint: description.fingerprint(),
            pixel_size: corrected_pixel_size(&description.terms.metadata),
            description,
        }
    }
}

impl Blob {
    /// The material's last known name.
    pub(crate) fn name(&self) -> String {
        let described = self.described.read();
        described.as_ref().map_or(&self.manifest.replica.name, |described| &described.description.name).clone()
    }

    /// Creation time of the material, or of the replica if there is no description.
    pub(crate) fn material_created_at(&self) -> Timestamp {
        let described = self.described.read();
        described.as_ref().map_or(self.manifest.created_at, |described| described.description.created_at)
    }

    /// Whether the material was in the trash when the node last heard of it.
    pub(crate) fn seems_removed(&self) -> bool {
        self.described.read().as_ref().is_some_and(|described| described.description.trashed_until.is_some())
    }

    /// The material's last known storage options.
    pub(crate) fn storage_options(&self) -> StorageOptions {
        let mut terms =
            self.described.read().as_ref().map(|described| described.description.terms.clone()).unwrap_or_default();
        // A pipeline could copy them into outputs, which links give out.
        terms.metadata.retain(|name, _| !name.starts_with(ATTACHED_MARK));
        terms
    }

    /// The last known pixel size that a person has given.
    pub(crate) fn corrected_pixel_size(&self) -> Option<f64> {
        self.described.read().as_ref()?.pixel_size
    }

    pub(crate) fn inventory_entry(&self) -> InventoryEntry {
        InventoryEntry {
            material: self.manifest.replica.material.clone(),
            generation: self.manifest.replica.generation,
            size: self.manifest.size,
            blake3: self.manifest.blake3.clone(),
            description: self.described.read().as_ref().map(|described| described.fingerprint.clone()),
        }
    }

    /// Returns the replica's entry in the recovery listing.
    pub(crate) fn recovery_entry(&self) -> UnknownCopy {
        let Manifest { replica: super::ReplicaSpec { name, media_type, owner, .. }, created_at, .. } = &self.manifest;
        let from_manifest = || MaterialDescription {
            name: name.clone(),
            media_type: media_type.clone(),
            created_at: *created_at,
            population: 0,
            owner: owner.clone(),
            terms: StorageOptions::default(),
            origin: None,
            package_of: None,
            embedded: Default::default(),
        };
        UnknownCopy {
            held: self.inventory_entry(),
            description: self.description().unwrap_or_else(|| from_manifest().into()),
            is_part: self.manifest.replica.is_partial(),
        }
    }

    /// The manifest including the description, as stored on disk.
    pub(super) fn full_manifest(&self) -> Manifest {
        let mut manifest = self.manifest.clone();
        manifest.replica.description = self.description();
        manifest
    }

    pub(super) fn set_description(&self, description: VersionedDescription) {
        *self.described.write() = Some(description.into());
    }

    fn description(&self) -> Option<VersionedDescription> {
        self.described.read().as_ref().map(|described| described.description.clone())
    }
}
