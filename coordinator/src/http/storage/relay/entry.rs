//! The first and the last step of a client's request, whichever server makes the answer.

use super::{delivery::for_any_origin, relay_or_route};
use crate::http::{App, Shared, leader_forwarding::was_forwarded};
use axum::{
    body::Body,
    extract::{OriginalUri, Request, State},
    http::{StatusCode, Uri, header},
    middleware::Next,
    response::{IntoResponse as _, Response},
};
use microtome_incoming_http::{
    account_token::AskedAddress,
    auth::Caller,
    original_client::{ENTRY_NODE, adopt_from_node},
};
use microtome_proto::protocol::TICKETS;
use std::sync::Arc;

pub(in crate::http) async fn middleware(State(app): Shared, request: Request, next: Next) -> Response {
    if was_forwarded(request.headers()) {
        return next.run(request).await;
    }
    let origin = app.relay.origins.of(request.headers());
    let asked = AskedAddress::of(&app.auth, request.uri());
    let mut response = answer(Arc::clone(&app), &asked, request, next).await;
    // A leader of version 0.9.0 puts no ticket in the place of an administrator's token.
    if response.headers().contains_key(header::LOCATION) && app.group.protocol() >= TICKETS {
        asked.withhold_account_token(&mut response);
    }
    origin.answer(response.headers_mut());
    response
}

async fn answer(app: Arc<App>, asked: &AskedAddress, mut request: Request, next: Next) -> Response {
    if request.headers().contains_key(ENTRY_NODE) {
        let require_member = |node: &Caller| app.subject(node).map(drop);
        if let Err(problem) = Box::pin(adopt_from_node(&app.auth, &mut request, require_member)).await {
            return for_any_origin(problem.into_response());
        }
    }
    if request.method().is_safe() && asked.account_token().is_some() {
        return Box::pin(follow_former_address(app, request, next)).await;
    }
    relay_or_route(app, request, next).await
}

/// A file's address in a previous system redirects to its present one, where the client would arrive without its token.
async fn follow_former_address(app: Arc<App>, request: Request, next: Next) -> Response {
    let (mut head, body) = request.into_parts();
    let response = relay_or_route(Arc::clone(&app), Request::from_parts(head.clone(), body), next.clone()).await;
    let Some(present) = present_address(&response) else { return response };
    head.extensions.insert(OriginalUri(present.clone()));
    head.uri = present;
    relay_or_route(app, Request::from_parts(head, Body::empty()), next).await
}

fn present_address(response: &Response) -> Option<Uri> {
    let location = response.headers().get(header::LOCATION)?.to_str().ok()?;
    let is_file = ["/v1/spaces/", "/swift/"].iter().any(|start| location.starts_with(start));
    if response.status() == StatusCode::TEMPORARY_REDIRECT && is_file { location.parse().ok() } else { None }
}
