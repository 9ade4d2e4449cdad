//! Forwarding of requests from followers to the leader.

use super::Shared;
use crate::{http::storage::relay::HOLDERS, raft::Leader};
use axum::{
    body::Body,
    extract::{Request, State},
    http::{HeaderMap, HeaderName, HeaderValue, Method, header, request::Parts},
    middleware::Next,
    response::{IntoResponse as _, Response},
};
use bytes::Bytes;
use microtome_incoming_http::{
    ClientIp, Scheme, extract,
    original_client::{FORWARDED, PEER, SCHEME, VOUCHER},
    tls::Peer,
};
use microtome_proto::{Code, Problem, internal::relay::COORDINATORS, token::Role};
use std::time::Duration;
use tokio::time::Instant;

/// How a follower passes a request to the leader.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Forwarding {
    /// Request and response are small, and are passed whole.
    Buffered,
    /// Request and response are passed on as they arrive.
    Streaming,
    /// The response is a redirect, and the body is meant for its target.
    WithoutBody,
    /// The leader creates the upload. Data in the request goes from this coordinator to the node.
    TusCreation,
    /// Like `TusCreation`, for `PUT` of a file.
    FileUpload,
    /// Like `TusCreation`, for a pipeline package.
    PackageUpload,
    /// Every coordinator responds itself.
    None,
}

/// How long a request waits for a leader to be elected.
const LEADER_TIMEOUT: Duration = Duration::from_millis(2_500);
/// Timeout for the leader's response.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(20);
/// Delay before retrying an unreachable leader, which may be outdated or still starting.
const RETRY_DELAY: Duration = Duration::from_millis(100);
/// Hop-by-hop headers, which are not forwarded.
const HOP_BY_HOP: [HeaderName; 8] = [
    header::CONNECTION,
    header::CONTENT_LENGTH,
    header::EXPECT,
    header::HOST,
    header::TE,
    header::TRAILER,
    header::TRANSFER_ENCODING,
    header::UPGRADE,
];

/// Middleware that handles the request on the leader and forwards it on a follower.
pub(super) async fn forward_to_leader(State(app): Shared, request: Request, next: Next) -> Response {
    match app.group.leader() {
        Leader::Local => handle_locally(&app, request, next).await,
        // Boxed, because this future is large and would be copied for every request.
        _ => Box::pin(find_leader_and_forward(&app, request, next)).await,
    }
}

async fn find_leader_and_forward(app: &super::App, request: Request, next: Next) -> Response {
    let deadline = Instant::now() + LEADER_TIMEOUT;
    let mut leader = app.group.leader_after(&Leader::Unknown, deadline).await;
    if leader == Leader::Local {
        return handle_locally(app, request, next).await;
    }
    if was_forwarded(request.headers()) {
        return Problem::new(Code::NoLeader, "this coordinator is no longer the leader").into_response();
    }
    let (parts, body) = request.into_parts();
    let body = match extract::read_body(body).await {
        Ok(body) => body,
        Err(problem) => return problem.into_response(),
    };
    loop {
        match &leader {
            Leader::Local => return handle_locally(app, Request::from_parts(parts, Body::from(body)), next).await,
            Leader::Unknown => return no_leader(app).into_response(),
            Leader::Other(_, url) => {
                let forwarded = tokio::select! {
                    forwarded = forward(app, url, &parts, body.clone()) => forwarded,
                    () = until_replaced(app, &leader) => return no_response().into_response(),
                };
                let failure = match forwarded {
                    Ok(upstream) => return upstream,
                    Err(failure) => failure,
                };
                app.group.suspect_leader();
                // Only connection errors are safe to retry, because the request was never sent.
                if !failure.is_connect() {
                    tracing::warn!(error = %failure, %url, "the leader did not respond to a forwarded request");
                    return no_response().into_response();
                }
                if Instant::now() + RETRY_DELAY >= deadline {
                    return no_leader(app).into_response();
                }
                let until = Instant::now() + RETRY_DELAY;
                leader = app.group.leader_after(&leader, until).await;
            }
        }
    }
}

/// Returns when `leader` has been replaced, and has had time to finish its requests.
async fn until_replaced(app: &super::App, leader: &Leader) {
    while [leader, &Leader::Unknown].contains(&&app.group.leader()) {
        tokio::time::sleep(RETRY_DELAY).await;
    }
    tokio::time::sleep(LEADER_TIMEOUT).await;
}

fn no_response() -> Problem {
    Problem::new(Code::NoLeader, "the leader did not respond: the request may or may not have taken effect")
}

/// Like [`forward_to_leader`], but streams both bodies.
pub(super) async fn forward_stream(State(app): Shared, request: Request, next: Next) -> Response {
    let leader = app.group.leader_after(&Leader::Unknown, Instant::now() + LEADER_TIMEOUT).await;
    match leader {
        Leader::Local => handle_locally(&app, request, next).await,
        Leader::Unknown => no_leader(&app).into_response(),
        Leader::Other(..) if was_forwarded(request.headers()) => {
            Problem::new(Code::NoLeader, "this coordinator is no longer the leader").into_response()
        }
        Leader::Other(_, ref url) => {
            let (parts, body) = request.into_parts();
            let request =
                app.group.peers().plain_request(Peer::Coordinator, parts.method.clone(), &at_leader(url, &parts));
            let request = request.headers(leader_headers(&app, &parts).await);
            let sent = if parts.method == Method::POST {
                // The leader limits the body's size and time.
                tokio::select! {
                    sent = request.body(reqwest::Body::wrap_stream(body.into_data_stream())).send() => Ok(sent),
                    () = until_replaced(&app, &leader) => return no_response().into_response(),
                }
            } else {
                tokio::time::timeout(RESPONSE_TIMEOUT, request.send()).await
            };
            match sent {
                Ok(Ok(mut upstream)) => {
                    let (status, headers) = (upstream.status(), end_to_end(&std::mem::take(upstream.headers_mut())));
                    let mut response = Response::new(Body::from_stream(upstream.bytes_stream()));
                    *response.status_mut() = status;
                    *response.headers_mut() = headers;
                    response
                }
                Ok(Err(_)) | Err(_) => no_leader(&app).into_response(),
            }
        }
    }
}

/// Handles the request here, using the original client's scheme and addresses in the response.
async fn handle_locally(app: &super::App, mut request: Request, next: Next) -> Response {
    let value = request.headers().get(SCHEME).filter(|_| request.headers().contains_key(FORWARDED));
    if let Some(value) = value {
        let scheme = if value == Scheme::Https.as_str() { Scheme::Https } else { Scheme::Http };
        request.extensions_mut().insert(scheme);
    }
    let scheme = Scheme::of(request.extensions());
    let addresses = app.client_addresses(request.headers(), request.extensions(), scheme);
    request.extensions_mut().insert(addresses.clone());
    let coordinators = app.coordinators_if_asked(&request, &addresses);
    let mut response = next.run(request).await;
    if let Some(coordinators) = coordinators
        && response.status().is_success()
    {
        response.headers_mut().insert(COORDINATORS, coordinators);
    }
    if addresses.relay.is_none() {
        response.headers_mut().remove(HOLDERS);
    }
    addresses.rewrite_location(response)
}

/// Like [`forward_to_leader`], for routes that redirect. Drops the body, which is meant for the redirect target.
pub(super) async fn forward_without_body(state: Shared, request: Request, next: Next) -> Response {
    let (parts, _unread) = request.into_parts();
    forward_to_leader(state, Request::from_parts(parts, Body::empty()), next).await
}

/// Whether another coordinator forwarded the request, which is then never forwarded again.
pub(super) fn was_forwarded(headers: &HeaderMap) -> bool {
    headers.contains_key(FORWARDED)
}

async fn forward(app: &super::App, leader: &str, parts: &Parts, body: Bytes) -> Result<Response, reqwest::Error> {
    let request = app.group.peers().small_request(Peer::Coordinator, parts.method.clone(), &at_leader(leader, parts));
    let request = request.headers(leader_headers(app, parts).await);
    // The error is logged, and the URL may contain a token.
    let sent = request.body(body).timeout(RESPONSE_TIMEOUT).send().await;
    let upstream = sent.map_err(reqwest::Error::without_url)?;
    let (status, mut headers) = (upstream.status(), end_to_end(upstream.headers()));
    if parts.method == Method::HEAD {
        headers.extend(upstream.headers().get(header::CONTENT_LENGTH).map(|len| (header::CONTENT_LENGTH, len.clone())));
    }
    let mut response = Response::new(Body::from(upstream.bytes().await.map_err(reqwest::Error::without_url)?));
    *response.status_mut() = status;
    *response.headers_mut() = headers;
    Ok(response)
}

fn at_leader(leader: &str, parts: &Parts) -> String {
    format!("{leader}{}", parts.uri.path_and_query().map_or("/", |path| path.as_str()))
}

async fn leader_headers(app: &super::App, parts: &Parts) -> HeaderMap {
    let mut headers = end_to_end(&parts.headers);
    headers.insert(FORWARDED, HeaderValue::from_static("1"));
    headers.remove(PEER);
    headers.remove(VOUCHER);
    headers.extend(HeaderValue::try_from(verified_peer(app, parts).await).map(|peer| (PEER, peer)));
    let voucher = app.auth.server_token(&format!("coordinator {}", app.group.id())).map(HeaderValue::try_from);
    headers.extend(voucher.and_then(Result::ok).map(|voucher| (VOUCHER, voucher)));
    headers.insert(SCHEME, HeaderValue::from_static(Scheme::of(&parts.extensions).as_str()));
    headers.remove(ENTRY_COORDINATOR);
    headers.extend(
        app.entry_coordinator_header(&parts.headers, &parts.extensions).map(|entry| (ENTRY_COORDINATOR, entry)),
    );
    headers
}

/// Returns the original client's address without verifying it, or an empty string if it is unknown.
pub(super) fn peer(parts: &Parts) -> String {
    match parts.headers.get(PEER).filter(|_| was_forwarded(&parts.headers)) {
        Some(value) => value.to_str().unwrap_or_default().to_owned(),
        None => parts.extensions.get::<ClientIp>().map(|peer| peer.0.to_string()).unwrap_or_default(),
    }
}

/// Like [`peer`], but with authentication on, trusts a forwarded address only if it comes with a server token.
pub(super) async fn verified_peer(app: &super::App, parts: &Parts) -> String {
    let own = || parts.extensions.get::<ClientIp>().map(|peer| peer.0.to_string()).unwrap_or_default();
    if !parts.headers.contains_key(FORWARDED) || !app.auth.is_on() {
        return peer(parts);
    }
    let Some(voucher) = parts.headers.get(VOUCHER).and_then(|voucher| voucher.to_str().ok()) else { return own() };
    match app.auth.bearer(voucher).await {
        Ok(bearer) if bearer.role == Role::Server => peer(parts),
        _ => own(),
    }
}

fn end_to_end(headers: &HeaderMap) -> HeaderMap {
    let mut kept = headers.clone();
    for name in HOP_BY_HOP {
        kept.remove(name);
    }
    kept
}

/// Anybody is told which calls fail, because nobody can log in without a leader.
fn no_leader(app: &super::App) -> Problem {
    if let Some(obstacle) = app.group.migration_obstacle() {
        return Problem::new(Code::NotReady, obstacle);
    }
    let reason =
        "this coordinator reaches no leader: an election is in progress, or too few coordinators reach each other";
    Problem::new(Code::NoLeader, app.group.with_calls(reason))
}

/// On a forwarded request, the coordinator that the client contacted: its internal URL, a space, and the URL that the
/// client used.
pub(super) const ENTRY_COORDINATOR: HeaderName = HeaderName::from_static("microtome-asked");
