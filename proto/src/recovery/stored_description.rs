//! The JSON of a material's description, which keeps three of its fields among the metadata.
//!
//! Fingerprints and signatures cover these bytes, so their spelling and order must not change.

use super::MaterialDescription;
use crate::{
    PipelineId, Timestamp,
    material::{Origin, Owner, StorageOptions},
};
use serde::{Deserialize, Serialize};

/// The name of [`EmbeddedEntries::lineage`] in JSON. No user's entry begins like it.
pub const LINEAGE_ENTRY: &str = "microtome lineage";
const CASE_ENTRY: &str = "microtome case";
const SIGNATURE_ENTRY: &str = "microtome signature";

/// The parts of a description that only coordinators read. They stay text, so that nodes store them unchanged.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct EmbeddedEntries {
    /// The material's identity and arrival, as JSON.
    pub lineage: Option<String>,
    /// Its case and team, as JSON.
    pub case: Option<String>,
    /// The coordinators' signature of all the rest.
    pub signature: Option<String>,
}

#[derive(Serialize, Deserialize)]
pub(super) struct StoredDescription {
    name: String,
    media_type: String,
    created_at: Timestamp,
    population: u32,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    owner: Option<Owner>,
    #[serde(default)]
    terms: StorageOptions,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    origin: Option<Origin>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    package_of: Option<PipelineId>,
}

impl From<MaterialDescription> for StoredDescription {
    fn from(description: MaterialDescription) -> Self {
        let MaterialDescription {
            name,
            media_type,
            created_at,
            population,
            owner,
            mut terms,
            origin,
            package_of,
            embedded,
        } = description;
        let EmbeddedEntries { lineage, case, signature } = embedded;
        for (entry, text) in [(LINEAGE_ENTRY, lineage), (CASE_ENTRY, case), (SIGNATURE_ENTRY, signature)] {
            if let Some(text) = text {
                terms.metadata.insert(entry.to_owned(), text);
            }
        }
        Self { name, media_type, created_at, population, owner, terms, origin, package_of }
    }
}

impl From<StoredDescription> for MaterialDescription {
    fn from(stored: StoredDescription) -> Self {
        let StoredDescription { name, media_type, created_at, population, owner, mut terms, origin, package_of } =
            stored;
        let embedded = EmbeddedEntries {
            lineage: terms.metadata.remove(LINEAGE_ENTRY),
            case: terms.metadata.remove(CASE_ENTRY),
            signature: terms.metadata.remove(SIGNATURE_ENTRY),
        };
        Self { name, media_type, created_at, population, owner, terms, origin, package_of, embedded }
    }
}

#[cfg(test)]
mod tests {
    use crate::recovery::VersionedDescription;

    #[test]
    fn a_description_is_written_as_it_was_read() {
        let stored = concat!(
            r#"{"name":"a.svs","media_type":"image/tiff","created_at":"2027-01-02T03:04:05.678Z","population":2,"#,
            r#""terms":{"metadata":{"batch":"7","microtome case":"c","microtome lineage":"l","#,
            r#""microtome signature":"s","stain":"HE"}},"version":5}"#,
        );
        let description: VersionedDescription = serde_json::from_str(stored).unwrap();
        assert_eq!(Vec::from_iter(description.terms.metadata.keys()), ["batch", "stain"]);
        assert_eq!(description.embedded.lineage.as_deref(), Some("l"));
        assert_eq!(description.embedded.case.as_deref(), Some("c"));
        assert_eq!(description.embedded.signature.as_deref(), Some("s"));
        assert_eq!(serde_json::to_string(&description).unwrap(), stored);
    }
}
