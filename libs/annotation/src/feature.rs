//! An annotation while it is imported.

use crate::{error::Result, geometry::Geometry, properties::Properties};
use serde::Serialize;
use serde_json::{Map, Value};

pub(crate) const NUCLEUS: &str = "nucleusGeometry";

#[derive(Debug, Clone, Serialize)]
#[serde(tag = "type")]
pub(crate) struct Feature {
    pub(crate) id: String,
    /// Whether the file has no id for it.
    #[serde(skip)]
    pub(crate) is_anonymous: bool,
    pub(crate) geometry: Geometry,
    #[serde(rename = "nucleusGeometry", skip_serializing_if = "Option::is_none")]
    pub(crate) nucleus: Option<Geometry>,
    pub(crate) properties: Properties,
    #[serde(flatten)]
    pub(crate) other_members: Map<String, Value>,
}

impl Feature {
    pub(crate) fn to_text(&self) -> Result<String> {
        let mut text = serde_json::to_string(self)?;
        text.shrink_to_fit();
        Ok(text)
    }

    /// Reads the result of [`Self::to_text`].
    pub(crate) fn from_text(text: &str) -> Result<Self> {
        let mut members: Map<String, Value> = serde_json::from_str(text)?;
        let [_, id, geometry, nucleus, properties] =
            ["type", "id", "geometry", NUCLEUS, "properties"].map(|key| members.remove(key).unwrap_or_default());
        Ok(Self {
            id: serde_json::from_value(id)?,
            is_anonymous: false,
            geometry: Geometry::from_json(&geometry)?,
            nucleus: nucleus.is_object().then(|| Geometry::from_json(&nucleus)).transpose()?,
            properties: serde_json::from_value(properties)?,
            other_members: members,
        })
    }
}

pub(crate) fn is_uuid(id: &str) -> bool {
    id.split('-').map(str::len).eq([8, 4, 4, 4, 12]) && id.bytes().all(|byte| byte == b'-' || byte.is_ascii_hexdigit())
}

/// A UUID that is the same in every import of the same content.
pub(crate) fn derived_id(content: &str) -> String {
    let hash = blake3::hash(content.as_bytes()).to_hex();
    [0..8, 8..12, 12..16, 16..20, 20..32].map(|digits| &hash[digits]).join("-")
}
