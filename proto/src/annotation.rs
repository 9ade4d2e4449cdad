//! Annotations of a slide: GeoJSON features with coordinates in pixels of level 0, from the whole slide's corner.
//!
//! Every change gets the next version number of its material. A client that knows the last version fetches only what
//! has changed since.

use crate::{
    Timestamp,
    limits::{ANNOTATION_CHANGES_MAX, NAME_LEN_MAX, NAME_PATTERN},
};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

/// One version of an annotation.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct AnnotationVersion {
    /// The annotation's id, chosen by its creator.
    pub id: String,
    /// The number of the change that made this version.
    pub version: u64,
    /// The GeoJSON feature. Absent if this change deleted the annotation.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub feature: Option<Map<String, Value>>,
    /// Author of this change.
    pub author: String,
    /// When it was made.
    pub at: Timestamp,
    /// Author of the first version.
    pub created_by: String,
}

/// `GET /v1/materials/{id}/annotations`.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct AnnotationQuery {
    /// Lists only later changes. Pass the `version` of the previous response.
    pub since: Option<u64>,
    /// Lists the versions that were replaced or deleted instead of the current ones.
    pub history: Option<bool>,
}

/// Annotations in the order of their changes.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct AnnotationPage {
    /// The annotations.
    pub items: Vec<AnnotationVersion>,
    /// The value for `since` in the next request. If it is lower than before, the cluster was restored from a backup.
    pub version: u64,
    /// Whether the next request will return more.
    pub more: bool,
    /// Whether the caller may change the annotations.
    pub may_change: bool,
}

/// Creates, replaces or deletes an annotation.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct AnnotationChange {
    /// The annotation's id. QuPath uses UUIDs.
    #[schemars(length(min = 1, max = NAME_LEN_MAX), regex(pattern = NAME_PATTERN))]
    pub id: String,
    /// The version that is replaced. Absent for a new or deleted annotation.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub replaces: Option<u64>,
    /// The GeoJSON feature. Without one, the annotation is deleted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub feature: Option<Map<String, Value>>,
}

/// `POST /v1/materials/{id}/annotations`. Repeating a request changes nothing.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ChangeAnnotations {
    /// The changes, applied in order.
    #[schemars(length(max = ANNOTATION_CHANGES_MAX))]
    pub changes: Vec<AnnotationChange>,
}

/// The result of changing annotations.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct ChangedAnnotations {
    /// The new version for each change. Null if it was not applied, because somebody else changed the annotation first.
    pub versions: Vec<Option<u64>>,
}

/// Checks that a feature has a geometry that can be drawn.
///
/// # Errors
/// Says what is wrong with the feature.
pub fn check_feature(feature: &Map<String, Value>) -> Result<(), String> {
    if feature.get("type").and_then(Value::as_str) != Some("Feature") {
        return Err("its type must be 'Feature'".to_owned());
    }
    if feature.get("properties").is_some_and(|properties| !properties.is_object() && !properties.is_null()) {
        return Err("its properties must be an object".to_owned());
    }
    check_geometry(feature.get("geometry").unwrap_or(&Value::Null))
}

fn check_geometry(geometry: &Value) -> Result<(), String> {
    let kind = geometry["type"].as_str().unwrap_or_default();
    let depth = match (kind, geometry["geometries"].as_array()) {
        ("Point", _) => 0,
        ("MultiPoint" | "LineString", _) => 1,
        ("MultiLineString" | "Polygon", _) => 2,
        ("MultiPolygon", _) => 3,
        ("GeometryCollection", Some(parts)) => return parts.iter().try_for_each(check_geometry),
        _ => return Err("it has no GeoJSON geometry".to_owned()),
    };
    if are_positions(&geometry["coordinates"], depth) {
        Ok(())
    } else {
        Err(format!("its coordinates are not those of a {kind}"))
    }
}

/// Whether `value` consists of positions in `depth` levels of non-empty lists.
fn are_positions(value: &Value, depth: u8) -> bool {
    value.as_array().is_some_and(|items| match depth {
        0 => items.len() >= 2 && items.iter().all(Value::is_number),
        _ => !items.is_empty() && items.iter().all(|item| are_positions(item, depth - 1)),
    })
}
