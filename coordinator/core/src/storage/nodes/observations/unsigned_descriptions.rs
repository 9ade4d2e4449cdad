//! Descriptions that are newer than the state, but that no coordinator has signed.
//!
//! One may hold a hold that a restore has lost, or be a stolen node's forgery. So it waits for an administrator's recovery.

use microtome_proto::{MaterialId, recovery::VersionedDescription};
use std::collections::BTreeMap;

const NAMED_MAX: usize = 20;

/// A material's id and hash, and its description.
pub type FoundDescription = (MaterialId, String, VersionedDescription);

/// By material, and by the node or archive that has shown them. The leader keeps them in memory.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct UnsignedDescriptions(pub BTreeMap<MaterialId, BTreeMap<String, FoundDescription>>);

impl UnsignedDescriptions {
    pub fn add(&mut self, source: &str, found: FoundDescription) {
        self.0.entry(found.0.clone()).or_default().insert(source.to_owned(), found);
    }

    pub fn forget(&mut self, source: &str) {
        self.0.retain(|_, sources| {
            sources.remove(source);
            !sources.is_empty()
        });
    }

    pub fn has(&self, id: &MaterialId, source: &str) -> bool {
        self.0.get(id).is_some_and(|sources| sources.contains_key(source))
    }

    pub fn has_any_from(&self, source: &str) -> bool {
        self.0.values().any(|sources| sources.contains_key(source))
    }

    pub(crate) fn names(&self) -> Vec<String> {
        let all =
            self.0.iter().flat_map(|(id, sources)| sources.keys().map(move |source| format!("{id} from {source}")));
        all.take(NAMED_MAX).collect()
    }
}
