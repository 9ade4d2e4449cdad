//! The part of a file's description that travels with the rights of a reader at one cluster and of a writer at another.
//!
//! Both steps name every field, so a new one does not compile until it is decided whether that travels.

use super::MaterialDescription;
use crate::{
    Extended,
    material::{CreateMaterial, CreateMaterialAdditions, FullMaterial, Material, MaterialAdditions, StorageOptions},
};

impl MaterialDescription {
    fn seen_by_reader(file: Material) -> Self {
        let Material { name, media_type, created_at, population, terms, origin, .. } = file;
        Self { name, media_type, created_at, population, terms, origin, owner: None, package_of: None }
    }
}

impl FullMaterial {
    /// Returns the request that uploads a copy of this file to the same place in another cluster.
    pub fn to_upload(&self) -> Extended<CreateMaterial, CreateMaterialAdditions> {
        let MaterialDescription {
            name,
            media_type,
            terms,
            // A writer cannot claim these.
            created_at: _,
            owner: _,
            package_of: _,
            // It follows with the run.
            origin: _,
            // This and the expiry are the other cluster's choice.
            population: _,
        } = MaterialDescription::seen_by_reader(self.without_attached());
        let StorageOptions { space, key, case, metadata, expires_at: _, idle_s: _, condition: _ } = terms;
        let MaterialAdditions {
            // They follow in a request of their own.
            attached: _,
            identity,
            parts,
            arrival,
            // They name the ids and moves of one cluster.
            continues: _,
            completed_by: _,
            predecessors: _,
            is_moved: _,
            placed_at: _,
            source: _,
            deletion: _,
            // A hold follows in a request of its own.
            own_hold: _,
        } = self.added.clone();
        let request = CreateMaterial {
            name,
            size: self.size,
            media_type: Some(media_type),
            blake3: self.blake3.clone(),
            space,
            key,
            case,
            metadata,
            ..CreateMaterial::default()
        };
        let path = arrival.and_then(|arrival| arrival.path);
        Extended::new(request, CreateMaterialAdditions { identity, path, parts, continues: None })
    }
}
