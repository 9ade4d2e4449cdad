//! Data sets in DICOM's JSON model.

use super::attributes::Attribute;
use axum::{
    Json,
    http::header,
    response::{IntoResponse as _, Response},
};
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};

/// The headers of a response with data sets.
pub const JSON_HEADERS: [(header::HeaderName, &str); 2] =
    [(header::CONTENT_TYPE, "application/dicom+json"), (header::CACHE_CONTROL, "no-store")];

/// Elements by tag.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct Dataset(pub Map<String, Value>);

impl Dataset {
    /// Sets an element to one value or an array of them. Null gives an empty element.
    #[must_use]
    pub fn with(self, attribute: Attribute, values: impl Serialize) -> Self {
        match serde_json::to_value(values).unwrap_or_default() {
            Value::Null => self.with_member(attribute, None),
            Value::Array(values) if values.is_empty() => self.with_member(attribute, None),
            Value::String(text) if attribute.vr == "LO" => self.with(attribute, [long_string(&text)]),
            values @ Value::Array(_) => self.with_member(attribute, Some(("Value", values))),
            value => self.with_member(attribute, Some(("Value", json!([value])))),
        }
    }

    /// Sets a sequence, unless it has no items.
    #[must_use]
    pub fn with_any(self, attribute: Attribute, items: Vec<Self>) -> Self {
        if items.is_empty() { self } else { self.with(attribute, items) }
    }

    /// Sets an element with a member such as `BulkDataURI`.
    #[must_use]
    pub fn with_member(mut self, attribute: Attribute, member: Option<(&str, Value)>) -> Self {
        let members = [("vr", attribute.vr.into())].into_iter().chain(member);
        self.0.insert(attribute.tag.to_owned(), Value::from_iter(members));
        self
    }

    /// Returns an element's values, if it has any.
    pub fn values(&self, attribute: Attribute) -> &[Value] {
        self.0.get(attribute.tag).and_then(|element| element["Value"].as_array()).map_or(&[], Vec::as_slice)
    }

    /// Returns an element's first value as text, which is empty if there is none.
    pub fn text(&self, attribute: Attribute) -> String {
        self.texts(attribute).into_iter().flatten().next().unwrap_or_default()
    }

    /// Returns an element's values as text, or `None` if the element is missing.
    pub(super) fn texts(&self, attribute: Attribute) -> Option<Vec<String>> {
        let values = self.0.get(attribute.tag)?["Value"].as_array().into_iter().flatten();
        let values = values.map(|value| value.get("Alphabetic").unwrap_or(value));
        Some(values.map(|value| value.as_str().map_or_else(|| value.to_string(), str::to_owned)).collect())
    }
}

/// Makes a text fit the representation LO, in which a backslash would separate values.
pub(super) fn long_string(text: &str) -> String {
    text[..text.floor_char_boundary(64)].replace(|letter: char| letter == '\\' || letter.is_control(), "_")
}

/// Responds with search results or metadata.
pub fn respond(datasets: &[Dataset]) -> Response {
    (JSON_HEADERS, Json(datasets)).into_response()
}
