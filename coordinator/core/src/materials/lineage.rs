//! What makes a file the same file, wherever it is moved, sent again or lost.

use super::records::MaterialRecord;
use microtome_proto::{
    LastingId, MaterialId,
    material::{MaterialAdditions, StorageOptions},
    recovery::LINEAGE_ENTRY,
};
use serde::{Deserialize, Serialize};

/// Most files lie where they arrived and have the identity that follows from their id. They store none of this, and neither
/// does data of earlier versions.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Lineage {
    /// That of its original or its predecessor.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub identity: Option<LastingId>,
}

impl Lineage {
    /// Whether it is worth a second write beside each replica.
    pub(crate) const fn is_described(&self) -> bool {
        self.identity.is_some()
    }

    pub(crate) fn add_to_description(&self, terms: &mut StorageOptions) {
        if self.is_described() {
            terms.metadata.insert(LINEAGE_ENTRY.to_owned(), serde_json::json!(self).to_string());
        }
    }

    pub(crate) fn take_from_description(terms: &mut StorageOptions) -> Option<Box<Self>> {
        serde_json::from_str(&terms.metadata.remove(LINEAGE_ENTRY)?).ok()
    }
}

impl MaterialRecord {
    pub fn identity(&self, id: &MaterialId) -> LastingId {
        self.spec.lineage.identity.clone().unwrap_or_else(|| LastingId::of(id.as_str(), self.created_at))
    }

    pub(super) fn additions(&self, id: &MaterialId) -> MaterialAdditions {
        let mut added = MaterialAdditions::default();
        added.identity = Some(self.identity(id));
        added
    }
}
