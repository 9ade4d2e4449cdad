//! The part of a file's description that travels with the rights of a reader at one cluster and of a writer at another.
//!
//! Both steps name every field, so a new one does not compile until it is decided whether that travels.

use super::MaterialDescription;
use crate::material::{CreateMaterial, Material, StorageOptions};

impl MaterialDescription {
    fn seen_by_reader(file: Material) -> Self {
        let Material { name, media_type, created_at, population, terms, origin, .. } = file;
        Self {
            name,
            media_type,
            created_at,
            population,
            terms,
            origin,
            owner: None,
            package_of: None,
            embedded: Default::default(),
        }
    }
}

impl Material {
    /// Returns the request that uploads a copy of this file to the same place in another cluster.
    pub fn to_upload(&self) -> CreateMaterial {
        let MaterialDescription {
            name,
            media_type,
            terms,
            // A writer cannot claim these.
            created_at: _,
            owner: _,
            package_of: _,
            embedded: _,
            // It follows with the run.
            origin: _,
            // This and the expiry are the other cluster's choice.
            population: _,
        } = MaterialDescription::seen_by_reader(self.without_attached());
        let StorageOptions { space, key, case, metadata, expires_at: _, idle_s: _, condition: _ } = terms;
        let Self {
            size,
            blake3,
            // The description has decided these.
            name: _,
            media_type: _,
            created_at: _,
            population: _,
            terms: _,
            owner: _,
            origin: _,
            // They are the state of one cluster's copy.
            id: _,
            size_unknown: _,
            awaits_second_copy: _,
            has_arrived: _,
            accepted_with_one_copy: _,
            state: _,
            population_live: _,
            replicas: _,
            used_at: _,
            check: _,
            content: _,
            trashed_until: _,
            archive: _,
            upload_url: _,
            view: _,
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
            follows_place: _,
            // A hold follows in a request of its own.
            hold: _,
            own_hold: _,
        } = self.clone();
        CreateMaterial {
            name,
            size,
            media_type: Some(media_type),
            blake3,
            space,
            key,
            case,
            metadata,
            identity,
            path: arrival.and_then(|arrival| arrival.path),
            parts,
            ..CreateMaterial::default()
        }
    }
}
