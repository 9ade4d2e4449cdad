//! Protection of materials against deletion.

use crate::{
    Timestamp,
    limits::{NAME_LEN_MAX, NAME_PATTERN},
    material::deserialize_present,
};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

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
