//! `PUT /v1/spaces/{space}/files/{key}`: single-request upload.
//!
//! Creates a regular upload and streams the body to its node. If the body ends early, the upload is aborted, since the
//! client cannot resume it.

use super::unicode::nfc;
use crate::http::{
    App, Shared,
    access::{RequestActor, forbidden},
    leader_forwarding::was_forwarded,
    openapi::{handler_types::SchemaRef, route_declaration::Parameter},
    storage::{
        materials::handlers::UploadDetails,
        uploads::{handlers::upload_url, proxy::ProxiedUpload},
    },
    validate::{bad_request, digits},
};
use axum::{
    body::Body,
    extract::{OriginalUri, Request, State},
    http::{HeaderName, HeaderValue, Method, StatusCode, header, request::Parts},
    middleware::Next,
    response::{IntoResponse as _, Response},
};
use microtome_incoming_http::{
    auth::Caller,
    extract::{Path, Query},
};
use microtome_proto::{
    Code, MaterialId, Problem,
    limits::{LIFE_S_MAX, NAME_LEN_MAX},
    material::CreateMaterial,
    proxy, tus,
};
use serde::Deserialize;
use serde_json::json;
use std::sync::Arc;
use tracing::Instrument as _;

/// Set if the key already existed when the upload was created.
const REPLACES: HeaderName = HeaderName::from_static("microtome-replaces");
/// Id of the created material.
const MATERIAL: HeaderName = HeaderName::from_static("microtome-material");
/// Ignored, because PUT is already idempotent.
const IDEMPOTENCY_KEY: &str = "idempotency-key";

/// The media type that `curl --data-binary` sends for every file. It says nothing about the file.
const FORM: &str = "application/x-www-form-urlencoded";

#[derive(Debug, Deserialize)]
pub(crate) struct PutQuery {
    population: Option<u32>,
    expires_in_s: Option<u64>,
    idle_expires_in_s: Option<u64>,
    node: Option<String>,
    zone: Option<String>,
    label: Option<String>,
}

/// Creates the upload without its data. Runs on the leader.
pub(crate) async fn create(
    State(app): Shared,
    Path((space, key)): Path<(String, String)>,
    Query(query): Query<PutQuery>,
    RequestActor(by): RequestActor,
    request: Parts,
) -> Result<Response, Problem> {
    let headers = &request.headers;
    let caller = Caller::of(&request.extensions)?;
    let space = app.stored_space(caller, &space)?;
    let key = app.stored_key(&space, &key)?;
    let text = |name: &str| headers.get(name).and_then(|value| value.to_str().ok());
    let size_deferred = text(tus::DEFER_LENGTH).is_some();
    let params = CreateMaterial {
        name: name_of(&nfc(&key)),
        size: text(tus::LENGTH).and_then(digits).unwrap_or(0),
        media_type: text(header::CONTENT_TYPE.as_str()).filter(|sent| *sent != FORM).map(str::to_owned),
        population: query.population,
        space: Some(space.clone()),
        key: Some(key.clone()),
        expires_in_s: query.expires_in_s,
        idle_expires_in_s: query.idle_expires_in_s,
        node: query.node,
        zone: query.zone,
        label: query.label,
        ..CreateMaterial::default()
    };
    let terms = app.storage_options(caller, &params, headers)?;
    if terms.space.as_ref() != Some(&space) {
        return Err(forbidden(&format!("you may not send files to the space '{space}'")));
    }
    let details = UploadDetails {
        size_deferred,
        is_single_request: true,
        owner: caller.owner(),
        terms,
        notify: app.notification_address(caller),
        by,
        ..UploadDetails::default()
    };
    let (material, _) = app.create(headers, params, details).await?;
    let replaces =
        app.read_local(|snapshot| snapshot.under_key(&space, &key))?.is_some_and(|(id, _)| id != material.id);
    let mut response = (StatusCode::CREATED, [(header::LOCATION, upload_url(&material)?)]).into_response();
    if replaces {
        response.headers_mut().insert(REPLACES, HeaderValue::from_static("1"));
    }
    Ok(response)
}

/// Returns the last segment of a key, truncated to the maximum name length.
pub(in crate::http) fn name_of(key: &str) -> String {
    let last = key.rsplit('/').next().unwrap_or_default();
    last.chars()
        .scan(0, |len, c| {
            *len += c.len_utf8();
            (*len <= NAME_LEN_MAX).then_some(c)
        })
        .collect()
}

/// Middleware that creates the upload and then sends the body to the node.
pub(crate) async fn with_bytes(State(app): Shared, request: Request, next: Next) -> Response {
    // A forwarded request only creates the upload. The forwarding coordinator sends the data.
    if request.method() != Method::PUT || was_forwarded(request.headers()) {
        return next.run(request).await;
    }
    receive(&app, request, next).await.unwrap_or_else(|problem| problem.into_response())
}

async fn receive(app: &Arc<App>, request: Request, next: Next) -> Result<Response, Problem> {
    let (mut parts, body) = request.into_parts();
    if parts.headers.contains_key(header::CONTENT_RANGE) {
        return Err(bad_request("Content-Range is not supported: send the entire file"));
    }
    let length = match parts.headers.remove(header::CONTENT_LENGTH) {
        Some(length) => Some(
            length
                .to_str()
                .ok()
                .and_then(digits)
                .ok_or_else(|| bad_request("Content-Length must be a number of bytes"))?,
        ),
        None => None,
    };
    for name in [IDEMPOTENCY_KEY, tus::LENGTH, tus::DEFER_LENGTH] {
        parts.headers.remove(name);
    }
    match length {
        Some(length) => parts.headers.insert(HeaderName::from_static(tus::LENGTH), HeaderValue::from(length)),
        None => parts.headers.insert(HeaderName::from_static(tus::DEFER_LENGTH), HeaderValue::from_static("1")),
    };
    let path = parts.extensions.get::<OriginalUri>().map_or_else(|| parts.uri.clone(), |uri| uri.0.clone());
    let token = parts.headers.get(header::AUTHORIZATION).cloned();
    let query = parts.uri.query().map(|query| format!("?{query}")).unwrap_or_default();
    parts.headers.insert(proxy::ADDRESSES, HeaderValue::from_static(proxy::INTERNAL));
    let created = next.run(Request::from_parts(parts, Body::empty())).await;
    let location = created.headers().get(header::LOCATION).filter(|_| created.status() == StatusCode::CREATED);
    let Some(upload) = location.and_then(|location| location.to_str().ok()) else { return Ok(created) };
    let id: MaterialId = upload
        .rsplit('/')
        .next()
        .and_then(|id| id.parse().ok())
        .ok_or_else(|| Problem::new(Code::Internal, "the upload URL is invalid"))?;
    let is_new = !created.headers().contains_key(REPLACES);
    let transfer =
        ProxiedUpload { app: Arc::clone(app), url: format!("{upload}{query}"), token, id: id.clone(), length };
    // Spawned so that the upload is completed or aborted even if the client disconnects.
    let sent = tokio::spawn(transfer.run(body.into_data_stream()).in_current_span());
    let stored = sent.await.map_err(|_| Problem::new(Code::Internal, "forwarding the upload failed"))??;
    let mut response = if is_new { StatusCode::CREATED } else { StatusCode::NO_CONTENT }.into_response();
    let headers = response.headers_mut();
    headers.extend(stored.etag.map(|etag| (header::ETAG, etag)));
    headers.insert(tus::COPIES, HeaderValue::from(stored.copies));
    headers.extend(HeaderValue::try_from(id.as_str()).map(|id| (MATERIAL, id)));
    if is_new {
        headers.extend(HeaderValue::try_from(path.path()).map(|path| (header::LOCATION, path)));
    }
    Ok(response)
}

pub(crate) fn time_to_live() -> [Parameter; 2] {
    let schema = || SchemaRef::Inline(json!({ "type": "integer", "minimum": 1, "maximum": LIFE_S_MAX }));
    [
        Parameter::query("expires_in_s", "Seconds until the file is deleted, regardless of use.", schema()),
        Parameter::query("idle_expires_in_s", "Seconds without a read after which the file is deleted.", schema()),
    ]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_is_named_after_the_last_segment_of_its_key() {
        assert_eq!(name_of("P/6/9107.pdf"), "9107.pdf");
        assert_eq!(name_of("plain"), "plain");
        let long = name_of(&format!("a/{}", "é".repeat(400)));
        assert_eq!((long.len(), long.chars().all(|c| c == 'é')), (254, true));
    }
}
