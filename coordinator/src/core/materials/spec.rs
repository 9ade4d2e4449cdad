//! What an uploader specifies about a material, from the validated request to the raft log.

use super::records::MaterialRecord;
use crate::core::{replicas::records::ReplicaRecord, state::tables::is_default};
use microtome_proto::{
    Timestamp,
    hold::Hold,
    material::{Owner, StorageOptions},
};
use serde::{Deserialize, Serialize};

/// The validated fields of a new material, with defaults applied. Commands store them flattened.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct MaterialSpec {
    pub name: String,
    pub media_type: String,
    /// The hash declared by the uploader.
    pub blake3: Option<String>,
    pub population: u32,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub owner: Option<Owner>,
    #[serde(default, skip_serializing_if = "is_default")]
    pub terms: StorageOptions,
    /// The uploader's address, notified when the upload ends.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub notify: Option<String>,
}

impl MaterialSpec {
    /// Returns the record of an empty upload to `replica`. The caller adds the size and what else its command has.
    pub(crate) fn to_record(&self, sequence: u64, created_at: Timestamp, replica: ReplicaRecord) -> MaterialRecord {
        let Self { name, media_type, blake3, population, owner, terms, notify } = self.clone();
        MaterialRecord {
            sequence,
            name,
            size: 0,
            size_deferred: false,
            media_type,
            expected_blake3: blake3,
            blake3: None,
            population,
            origin: None,
            concat: None,
            owner,
            terms,
            notify,
            package_of: None,
            used_at: None,
            accessed_at: None,
            archive: None,
            hold: Hold::default(),
            content: None,
            trashed_until: None,
            check: None,
            request: None,
            created_at,
            deleted_at: None,
            replicas: vec![replica],
        }
    }

    /// Whether a request with a reused idempotency key describes this record. Expiry is computed anew for each request,
    /// so it is not compared.
    pub(crate) fn matches(&self, record: &MaterialRecord) -> bool {
        let (own, stored) = (&self.terms, &record.terms);
        record.expected_blake3 == self.blake3
            && record.owner == self.owner
            && (&own.space, &own.key, &own.case) == (&stored.space, &stored.key, &stored.case)
    }
}
