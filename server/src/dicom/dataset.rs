//! Data sets in DICOM's JSON model.

use super::attributes::Attribute;
use axum::{
    Json,
    http::header,
    response::{IntoResponse as _, Response},
};
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};

/// Elements by tag.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct Dataset(Map<String, Value>);

impl Dataset {
    /// Sets an element to one value or an array of them. Null gives an empty element.
    #[must_use]
    pub fn with(self, attribute: Attribute, values: impl Serialize) -> Self {
        match serde_json::to_value(values).unwrap_or_default() {
            Value::Null => self.with_member(attribute, None),
            values @ Value::Array(_) => self.with_member(attribute, Some(("Value", values))),
            value => self.with_member(attribute, Some(("Value", json!([value])))),
        }
    }

    /// Sets an element with a member such as `BulkDataURI`.
    #[must_use]
    pub fn with_member(mut self, attribute: Attribute, member: Option<(&str, Value)>) -> Self {
        let members = [("vr", attribute.vr.into())].into_iter().chain(member);
        self.0.insert(attribute.tag.to_owned(), Value::from_iter(members));
        self
    }

    /// Returns an element's values as text, or `None` if the element is missing.
    pub(super) fn texts(&self, attribute: Attribute) -> Option<Vec<String>> {
        let values = self.0.get(attribute.tag)?["Value"].as_array().into_iter().flatten();
        Some(values.map(|value| value.as_str().map_or_else(|| value.to_string(), str::to_owned)).collect())
    }
}

/// Responds with search results or metadata.
pub fn respond(datasets: &[Dataset]) -> Response {
    let headers = [(header::CONTENT_TYPE, "application/dicom+json"), (header::CACHE_CONTROL, "no-store")];
    (headers, Json(datasets)).into_response()
}
