//! The fields of a material that its uploader specifies, from the validated request to the stored record.

use super::lineage::Lineage;
use crate::data::encoding::tables::is_default;
use microtome_proto::{
    CaseId,
    material::{Owner, StorageOptions},
};
use serde::{Deserialize, Serialize};

/// The validated fields of a material, with defaults applied. Commands and the record store them flattened.
///
/// The declared hash is kept beside it, because the log and the record store that under different names.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct MaterialSpec {
    pub name: String,
    pub media_type: String,
    /// Target number of replicas.
    pub population: u32,
    /// The uploader. `None` for an administrator.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub owner: Option<Owner>,
    /// Location and expiry.
    #[serde(default, skip_serializing_if = "is_default")]
    pub terms: StorageOptions,
    /// The uploader's address, notified when the upload ends.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub notify: Option<String>,
    #[serde(default, skip_serializing_if = "is_default")]
    pub lineage: Box<Lineage>,
}

/// The place in [`MaterialSpec::terms`], for those who decode only a part of a record.
#[derive(Default, Deserialize)]
pub(crate) struct StoredPlace {
    pub(crate) space: Option<String>,
    pub(crate) key: Option<String>,
    pub(crate) case: Option<CaseId>,
}
