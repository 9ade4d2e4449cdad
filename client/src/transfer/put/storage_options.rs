//! Storage options shared by `put` and `import`.

use microtome_proto::{CaseId, material::CreateMaterial};
use std::time::Duration;

/// Replication, expiry and placement of uploaded files.
#[derive(Debug, Clone, Default)]
pub struct StorageOptions {
    /// Number of replicas. It also raises that of files that are already stored.
    pub population: Option<u32>,
    /// Time after which the files are deleted.
    pub expires_in: Option<Duration>,
    /// Time without a read after which the files are deleted.
    pub idle: Option<Duration>,
    /// The case that gets the files.
    pub case: Option<CaseId>,
    /// As [`CreateMaterial::node`].
    pub node: Option<String>,
    /// As [`CreateMaterial::zone`].
    pub zone: Option<String>,
    /// As [`CreateMaterial::label`].
    pub label: Option<String>,
    /// Searchable keys and values.
    pub metadata: Vec<(String, String)>,
}

impl StorageOptions {
    /// Applies the options to a request. Metadata already in the request takes precedence.
    pub(crate) fn apply(&self, mut new: CreateMaterial) -> CreateMaterial {
        for (key, value) in &self.metadata {
            new.metadata.entry(key.clone()).or_insert_with(|| value.clone());
        }
        CreateMaterial {
            population: self.population,
            expires_in_s: self.expires_in.map(|time| time.as_secs()),
            idle_expires_in_s: self.idle.map(|time| time.as_secs()),
            case: self.case.clone(),
            node: self.node.clone(),
            zone: self.zone.clone(),
            label: self.label.clone(),
            ..new
        }
    }
}
