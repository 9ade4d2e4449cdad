//! Spaces and their settings.

use crate::data::encoding::{
    key_encoding,
    tables::{is_default, table},
};
use microtome_proto::{
    CaseId, Timestamp,
    material::{Owner, StorageOptions},
    space::{PUBLIC, PeriodsSetAt, SpaceSettings, Visibility},
};
use serde::{Deserialize, Serialize};
use std::fmt;

/// Encodes an owner for use in a key. Unambiguous for any token subject.
pub fn owner_text(owner: &Owner) -> String {
    // JSON escapes zero bytes, which would terminate the key.
    serde_json::Value::from(vec![owner.space.as_str(), owner.name.as_str()]).to_string()
}

/// The settings of a space. One that is only named in tokens has the [`default_space`].
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct SpaceRecord {
    #[serde(flatten)]
    pub settings: SpaceSettings,
    /// When it was first configured.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub created_at: Option<Timestamp>,
    /// Whether removing one of its files is final.
    #[serde(skip_serializing_if = "is_default")]
    pub skips_trash: bool,
    #[serde(skip_serializing_if = "is_default")]
    pub periods_set_at: PeriodsSetAt,
}

/// A place that can have rules for its files.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum CaseOrSpace {
    Case(CaseId),
    Space(String),
}

impl CaseOrSpace {
    pub fn of(terms: &StorageOptions) -> Option<Self> {
        match &terms.case {
            Some(case) => Some(Self::Case(case.clone())),
            None => terms.space.clone().map(Self::Space),
        }
    }

    /// Encodes it as the start of a key.
    pub fn encode(&self) -> Vec<u8> {
        match self {
            Self::Case(id) => key_encoding::text(&format!("c{id}")),
            Self::Space(name) => key_encoding::text(&format!("s{name}")),
        }
    }

    /// Decodes the start of a key, and returns it with the remaining bytes.
    pub(crate) fn take(bytes: &[u8]) -> Option<(Self, &[u8])> {
        let (kind, bytes) = bytes.split_first()?;
        let (text, rest) = key_encoding::take_text(bytes)?;
        Some((if *kind == b'c' { Self::Case(text.parse().ok()?) } else { Self::Space(text) }, rest))
    }
}

impl fmt::Display for CaseOrSpace {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Case(id) => id.fmt(f),
            Self::Space(name) => write!(f, "the space '{name}'"),
        }
    }
}

table!(
    /// Spaces by name, from their [first use](crate::laboratory::listing::first_use_of_space) until they are removed.
    Spaces, b'P', String => SpaceRecord,
    |name| name.as_bytes().to_vec(), |bytes| String::from_utf8(bytes.to_vec()).ok(),
    deleted_with: Space,
    events: READ_ON_DEMAND, search: NOT_SEARCHED, recovery: ONLY_IN_BACKUPS, second_site: Yes, erasure: NO_PATIENT_DATA,
);

table!(
    /// Index: spaces by the former URLs of their files.
    FormerAddresses, b'v', String => String,
    |address| address.as_bytes().to_vec(), |bytes| String::from_utf8(bytes.to_vec()).ok(),
    index_of: Spaces,
);

/// Returns the settings of a space that was never configured.
pub fn default_space(name: &str) -> SpaceRecord {
    let visibility = if name == PUBLIC { Visibility::Public } else { Visibility::Private };
    SpaceRecord { settings: SpaceSettings { visibility, ..SpaceSettings::default() }, ..SpaceRecord::default() }
}
