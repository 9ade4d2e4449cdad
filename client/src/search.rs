//! API methods that search materials and cases.

use crate::{Client, ClientError, generated_requests, transport::Call};
use microtome_proto::search::{CaseSearch, FoundCase, FoundMaterial, MaterialSearch, SearchPage};
use serde::Serialize;
use serde_json::Value;

impl Client {
    /// `GET /v1/search/materials`.
    ///
    /// # Errors
    /// Error codes include `bad_request`.
    pub async fn search_materials(&self, search: &MaterialSearch) -> Result<SearchPage<FoundMaterial>, ClientError> {
        self.send_json(&with_fields(generated_requests::search_materials(), search)).await
    }

    /// `GET /v1/search/cases`.
    ///
    /// # Errors
    /// Error codes include `bad_request`.
    pub async fn search_cases(&self, search: &CaseSearch) -> Result<SearchPage<FoundCase>, ClientError> {
        self.send_json(&with_fields(generated_requests::search_cases(), search)).await
    }
}

/// Adds the fields that are set as query parameters.
pub(crate) fn with_fields(call: Call, search: &impl Serialize) -> Call {
    let fields = serde_json::to_value(search).unwrap_or_default();
    fields.as_object().into_iter().flatten().fold(call, |call, (name, value)| match value {
        Value::Null => call,
        Value::String(text) => call.query(name, Some(text)),
        _ => call.query(name, Some(value)),
    })
}
