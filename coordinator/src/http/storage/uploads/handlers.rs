//! `/v1/uploads`: tus 1.0 upload creation. `Location` points to the node that receives the data. Data sent with the
//! creation request is streamed to that node.

use super::{
    metadata::{parse_metadata, text},
    tickets::uses_address,
};
use crate::http::{
    App, Shared,
    access::RequestActor,
    leader_forwarding,
    storage::materials::handlers::UploadDetails,
    validate::{bad_request, digits},
};
use axum::{
    body::Body,
    extract::{Request, State},
    http::{HeaderMap, HeaderName, HeaderValue, Method, StatusCode, header, request::Parts},
    middleware::Next,
    response::{AppendHeaders, IntoResponse as _, Response},
};
use microtome_incoming_http::{Scheme, auth::Caller};
use microtome_proto::{
    Code, MaterialId, Problem,
    internal::SINGLE_REQUEST,
    limits::UPLOAD_METADATA_KEPT_LEN_MAX,
    material::{CreateMaterial, Material},
    proxy,
    space::PUBLIC,
    tus::{self, Concat, InvalidConcat},
};
use std::time::Duration;

/// Where the clients of tusd and goup create uploads.
pub(super) const TUSD_PATH: &str = "/files/";

/// Timeout for querying an upload's offset.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(10);

/// Middleware that checks the tus version, adds it to every response, and implements `creation-with-upload`.
pub(crate) async fn tus_middleware(State(app): Shared, request: Request, next: Next) -> Response {
    let is_supported = request.headers().get(tus::RESUMABLE).is_some_and(|version| version == tus::VERSION);
    let method_override =
        request.headers().get(tus::METHOD_OVERRIDE).map(|method| method.as_bytes().to_ascii_uppercase());
    let mut response = match method_override.as_deref() {
        Some(b"OPTIONS") => options().await,
        Some(method) if method != Method::POST.as_str().as_bytes() => {
            Problem::new(Code::MethodNotAllowed, "only POST and OPTIONS are served at /v1/uploads").into_response()
        }
        _ if is_supported && has_upload_body(&request) && is_final(request.headers()) => {
            bad_request("a concatenation request must not have a body").into_response()
        }
        _ if is_supported && has_upload_body(&request) => create_with_bytes(&app, request, next).await,
        _ if is_supported => next.run(request).await,
        _ => Problem::new(Code::TusVersion, "the request lacks the header 'Tus-Resumable: 1.0.0'").into_response(),
    };
    let headers = response.headers_mut();
    headers.insert(tus::RESUMABLE, HeaderValue::from_static(tus::VERSION));
    headers.insert(tus::TUS_VERSION, HeaderValue::from_static(tus::VERSION));
    response
}

fn has_upload_body(request: &Request) -> bool {
    let media_type = request.headers().get(header::CONTENT_TYPE).map(HeaderValue::as_bytes).unwrap_or_default();
    media_type.eq_ignore_ascii_case(tus::PATCH_TYPE.as_bytes())
}

fn is_final(headers: &HeaderMap) -> bool {
    text(headers, tus::CONCAT).is_some_and(tus::is_final)
}

/// Creates the upload, then streams the body to its node and relays the result. If the node does not respond, its
/// offset is queried.
///
/// Trailers are not forwarded. If the checksum is in a trailer, no data is accepted and the client continues at
/// `Location`.
async fn create_with_bytes(app: &App, request: Request, next: Next) -> Response {
    let (mut parts, body) = request.into_parts();
    let client = app.client_addresses(&parts.headers, &parts.extensions, Scheme::of(&parts.extensions));
    // Send the data to the node's internal URL, but return the public one to the client.
    parts.headers.insert(proxy::ADDRESSES, HeaderValue::from_static(proxy::INTERNAL));
    client.rewrite_location(forward_body(app, parts, body, next).await)
}

async fn forward_body(app: &App, mut parts: Parts, body: Body, next: Next) -> Response {
    let token = parts.headers.get(header::AUTHORIZATION).cloned().map(|token| (header::AUTHORIZATION, token));
    let version = [(HeaderName::from_static(tus::RESUMABLE), HeaderValue::from_static(tus::VERSION))];
    let base_headers = HeaderMap::from_iter(version.into_iter().chain(token));
    let mut patch_headers = base_headers.clone();
    patch_headers.insert(header::CONTENT_TYPE, HeaderValue::from_static(tus::PATCH_TYPE));
    patch_headers.insert(tus::OFFSET, HeaderValue::from(0));
    // These headers describe the body, so they move to the PATCH request.
    for name in [header::CONTENT_LENGTH, HeaderName::from_static(tus::CHECKSUM)] {
        patch_headers.extend(parts.headers.remove(&name).map(|value| (name, value)));
    }
    parts.headers.remove(header::CONTENT_TYPE);
    let has_trailer = tus::has_checksum_trailer(&parts.headers);
    let query = parts.uri.query().map(|query| format!("?{query}")).unwrap_or_default();
    let mut created = next.run(Request::from_parts(parts, Body::empty())).await;
    let location = created.headers().get(header::LOCATION).filter(|_| created.status() == StatusCode::CREATED).cloned();
    let Some(location) = location else { return created };
    created.headers_mut().insert(tus::OFFSET, HeaderValue::from(0));
    if has_trailer {
        return created;
    }
    let mut url = location.to_str().unwrap_or_default().to_owned();
    // An address without a ticket needs the token that the request may have in its query.
    if !url.contains('?') {
        url.push_str(&query);
    }
    let peers = app.group.peers();
    let body = reqwest::Body::wrap_stream(body.into_data_stream());
    let result = match peers.proxy_request(Method::PATCH, &url).headers(patch_headers).body(body).send().await {
        Ok(response) if !response.status().is_success() => {
            return match response.json::<Problem>().await {
                Ok(problem) => (AppendHeaders([(header::LOCATION, location)]), problem).into_response(),
                Err(_) => created,
            };
        }
        Ok(response) => Ok(response),
        Err(error) => {
            // The URL may contain a token.
            let error = error.without_url();
            tracing::debug!(%error, "forwarding the body of a creation request was interrupted");
            peers.proxy_request(Method::HEAD, &url).headers(base_headers).timeout(RESPONSE_TIMEOUT).send().await
        }
    };
    for name in [tus::OFFSET, tus::EXPIRES, tus::COPIES] {
        if let Some(value) = result.as_ref().ok().and_then(|response| response.headers().get(name)) {
            created.headers_mut().insert(name, value.clone());
        }
    }
    created
}

/// The sender of a request: the token's bearer and the client's address.
fn sender(request: &Parts) -> Result<String, Problem> {
    let bearer = Caller::of(&request.extensions)?.name();
    Ok(format!("{bearer}|{}", leader_forwarding::peer(request)))
}

/// `OPTIONS /v1/uploads`.
pub(crate) async fn options() -> Response {
    let mut response = StatusCode::NO_CONTENT.into_response();
    let headers = response.headers_mut();
    headers.insert(tus::RESUMABLE, HeaderValue::from_static(tus::VERSION));
    for (name, value) in tus::abilities() {
        headers.extend(HeaderValue::try_from(value).map(|value| (HeaderName::from_static(name), value)));
    }
    response
}

pub(crate) async fn create(State(app): Shared, request: Parts) -> Result<Response, Problem> {
    let headers = &request.headers;
    let caller = Caller::of(&request.extensions)?;
    let RequestActor(by) = RequestActor::of(&app, &request).await?;
    // The request that joins parts lists their addresses, and with tickets only a few would fit into its header.
    let is_part_with_token = text(headers, tus::CONCAT).is_some_and(|concat| !tus::is_final(concat))
        && headers.contains_key(header::AUTHORIZATION);
    let for_sender = |address, id: &MaterialId| {
        if uses_address(caller, headers) && !is_part_with_token {
            app.with_upload_ticket(address, caller, id, None)
        } else {
            Ok(address)
        }
    };
    let (material, created) = match text(headers, tus::CONCAT)
        .map(|concat_header| (concat_header, concat_header.parse()))
    {
        None => {
            let params = app.with_stored_names(caller, parse_creation(headers)?)?;
            let params = with_rule_of_goup(params, &request, caller);
            let mut details = UploadDetails {
                terms: app.storage_options(caller, &params, headers)?,
                notify: app.notification_address(caller),
                by,
                ..upload_details(&request, caller)
            };
            app.add_lineage(&params, &mut details)?;
            app.create(headers, params, details).await?
        }
        Some((_, Ok(Concat::Partial))) => {
            let details = UploadDetails { part_from: Some(sender(&request)?), by, ..upload_details(&request, caller) };
            app.create(headers, parse_creation(headers)?, details).await?
        }
        Some((concat_header, Ok(Concat::Final(parts)))) => {
            let params = app.with_stored_names(caller, parse_concatenation(headers)?)?;
            let params = with_rule_of_goup(params, &request, caller);
            let details = UploadDetails {
                terms: app.storage_options(caller, &params, headers)?,
                notify: app.notification_address(caller),
                by,
                ..upload_details(&request, caller)
            };
            let material =
                app.concatenate(headers, params, parts, tus::without_queries(concat_header), details).await?;
            // If no node is assigned yet, any coordinator redirects from this path once there is one.
            let location = upload_url(&material).unwrap_or_else(|_| format!("/v1/uploads/{}", material.id));
            let location = for_sender(location, &material.id)?;
            // Clients take this answer for the end of the whole upload.
            let copies = [(tus::COPIES, app.wait_until_stored(&material.id).await?.to_string())];
            return Ok((StatusCode::CREATED, [(header::LOCATION, location)], copies).into_response());
        }
        Some((_, Err(invalid))) => return Err(bad_request(InvalidConcat::to_string(&invalid))),
    };
    let location = for_sender(upload_url(&material)?, &material.id)?;
    let mut response = (StatusCode::CREATED, [(header::LOCATION, location)]).into_response();
    response.headers_mut().extend(created.upload_expires.map(|at| (HeaderName::from_static(tus::EXPIRES), at)));
    Ok(response)
}

/// goup's clients, known by its claim and its route, expect a file to be public unless it is said to be private.
fn with_rule_of_goup(mut params: CreateMaterial, request: &Parts, caller: &Caller) -> CreateMaterial {
    let is_partner = caller.bearer().is_some_and(|bearer| bearer.has_goup_claim && bearer.owner().is_some());
    let names_no_place = params.space.is_none() && params.case.is_none();
    if is_partner && request.uri.path() == TUSD_PATH && names_no_place && params.private != Some(true) {
        params.space = Some(PUBLIC.to_owned());
    }
    params
}

/// Returns the tus URL of a material's upload.
pub(crate) fn upload_url(material: &Material) -> Result<String, Problem> {
    // An empty file completes on creation. Its node reports the upload as finished.
    let completed = || material.replicas.first().map(|replica| format!("{}/v1/uploads/{}", replica.url, material.id));
    let url = material.upload_url.clone().or_else(completed);
    url.ok_or_else(|| Problem::new(Code::Gone, format!("{} was deleted meanwhile", material.id)))
}

fn upload_details(request: &Parts, caller: &Caller) -> UploadDetails {
    let size_deferred = request.headers.contains_key(tus::DEFER_LENGTH);
    let metadata = text(&request.headers, tus::METADATA).filter(|all| all.len() <= UPLOAD_METADATA_KEPT_LEN_MAX);
    let metadata = metadata.map(str::to_owned);
    let is_single_request = request.headers.contains_key(SINGLE_REQUEST);
    UploadDetails { size_deferred, is_single_request, owner: caller.owner(), metadata, ..UploadDetails::default() }
}

fn parse_creation(headers: &HeaderMap) -> Result<CreateMaterial, Problem> {
    let size = match (text(headers, tus::LENGTH), text(headers, tus::DEFER_LENGTH)) {
        (Some(length), None) => digits(length)
            .ok_or_else(|| bad_request(format!("Upload-Length is '{length}': it must be a number of bytes")))?,
        (None, Some("1")) => 0,
        (None, Some(other)) => return Err(bad_request(format!("Upload-Defer-Length is '{other}': it must be 1"))),
        (None, None) => return Err(bad_request("either Upload-Length or Upload-Defer-Length is required")),
        (Some(_), Some(_)) => return Err(bad_request("Upload-Length and Upload-Defer-Length are mutually exclusive")),
    };
    parse_metadata(headers, size)
}

/// Parses a concatenation request, whose length comes from its parts.
fn parse_concatenation(headers: &HeaderMap) -> Result<CreateMaterial, Problem> {
    match [tus::LENGTH, tus::DEFER_LENGTH].into_iter().find(|name| headers.contains_key(*name)) {
        Some(name) => {
            Err(bad_request(format!("'{name}' is not allowed: the length of a concatenation is the sum of its parts")))
        }
        None => parse_metadata(headers, 0),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(pairs: &[(&'static str, &str)]) -> Result<CreateMaterial, Problem> {
        parse_creation(&pairs.iter().map(|(name, value)| (name.parse().unwrap(), value.parse().unwrap())).collect())
    }

    #[test]
    fn a_concatenation_rejects_length_headers() {
        let of_parts = |pairs: &[(&'static str, &str)]| {
            parse_concatenation(
                &pairs.iter().map(|(name, value)| (name.parse().unwrap(), value.parse().unwrap())).collect(),
            )
        };
        assert_eq!(of_parts(&[("upload-metadata", "filename YS5zdnM=")]).unwrap().name, "a.svs");
        for other in ["upload-length", "upload-defer-length"] {
            assert!(of_parts(&[(other, "1")]).unwrap_err().detail.contains(other));
        }
    }

    #[test]
    fn a_creation_is_read_from_its_headers() {
        let metadata = tus::format_metadata([("filename", "a b.svs"), ("filetype", "image/tiff"), ("population", "3")]);
        let params = read(&[("upload-length", "7"), ("upload-metadata", &metadata)]).unwrap();
        assert_eq!((params.name.as_str(), params.size, params.population), ("a b.svs", 7, Some(3)));
        assert_eq!(params.media_type.as_deref(), Some("image/tiff"));
        assert_eq!(read(&[("upload-length", "7")]).unwrap().name, "upload");
    }

    #[test]
    fn the_length_must_be_given_or_deferred() {
        let (length, deferred) = (("upload-length", "7"), ("upload-defer-length", "1"));
        for headers in [&[][..], &[("upload-length", "-1")], &[("upload-length", "x")], &[length, deferred]] {
            assert_eq!(read(headers).unwrap_err().code, Code::BadRequest);
        }
        assert_eq!(read(&[("upload-defer-length", "2")]).unwrap_err().code, Code::BadRequest);
        assert_eq!(read(&[deferred]).unwrap().size, 0);
    }
}
