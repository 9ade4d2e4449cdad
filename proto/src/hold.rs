//! Protection of materials against deletion.

use crate::{
    CaseId, Timestamp,
    limits::{NAME_LEN_MAX, NAME_PATTERN},
    material::deserialize_present,
};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// While either field applies, a material cannot be deleted and does not expire.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Hold {
    /// The material is kept at least until then.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub keep_until: Option<Timestamp>,
    /// The reason for a legal hold, which lasts until an administrator releases it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub legal_hold: Option<String>,
}

/// `PATCH /v1/materials/{id}/hold`. Omitted fields are unchanged.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct PatchHold {
    /// Keeps the material at least until then. Null removes the date.
    #[serde(default, deserialize_with = "deserialize_present", skip_serializing_if = "Option::is_none")]
    pub keep_until: Option<Option<Timestamp>>,
    /// The reason for a legal hold, which all readers of the material see. Null releases the hold.
    #[serde(default, deserialize_with = "deserialize_present", skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = NAME_LEN_MAX), regex(pattern = NAME_PATTERN))]
    pub legal_hold: Option<Option<String>>,
}

/// A hold on a case or a space. It covers what is there or arrives, even after that is moved away.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
#[non_exhaustive]
pub struct PlaceHold {
    /// The held case.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub case: Option<CaseId>,
    /// The held space.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub space: Option<String>,
    /// The name of either.
    pub name: String,
    /// The reasons of its legal holds, each with the time when it was placed.
    pub legal_holds: BTreeMap<String, Timestamp>,
    /// It is kept at least until then.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub keep_until: Option<Timestamp>,
    /// Whether the last change has yet to reach some of its files. It does so in the background.
    pub is_spreading: bool,
}

/// `POST /v1/holds`. Give a case or a space. Omitted fields change nothing.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
#[non_exhaustive]
pub struct ChangePlaceHold {
    /// The case.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub case: Option<CaseId>,
    /// The space.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub space: Option<String>,
    /// Places a legal hold with this reason, which all readers of the files see.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub legal_hold: Option<String>,
    /// Keeps it at least until then. A later date stays.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub keep_until: Option<Timestamp>,
    /// Ends the legal hold with this reason.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub release: Option<String>,
    /// Removes the date.
    pub release_date: bool,
}
