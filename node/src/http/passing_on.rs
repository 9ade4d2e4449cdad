//! Passes requests on to a coordinator, where a redirect would cost the client its credential.
//!
//! The node's pass only vouches for the client's address. The coordinator checks the client's own token, and relays what
//! belongs to another node.

use super::pixels::base_url;
use crate::node::Node;
use axum::{
    extract::{Request, State},
    http::{StatusCode, request::Parts},
    response::{IntoResponse as _, Response},
};
use microtome_incoming_http::{
    Scheme, cors,
    original_client::{EntryNode, RELAY},
    passing::{KeptBody, PassedRequest, Unanswered, cannot_be_redirected, let_upload_resume, path_of},
    traces::trace_parent,
};
use microtome_proto::{Code, Problem, internal::relay::is_node_route, proxy};
use std::sync::Arc;

/// Handles the routes that only coordinators serve.
pub(super) async fn to_coordinator(State(node): State<Arc<Node>>, request: Request) -> Response {
    pass_on(&node, request).await
}

pub(super) async fn pass_on(node: &Node, request: Request) -> Response {
    let (head, body) = request.into_parts();
    Box::pin(answer_of_coordinator(node, &head, &KeptBody::new(body))).await
}

/// Returns the response of `serve`, unless that is a redirect which this client cannot follow.
pub(super) async fn instead_of_redirect<F: Future<Output = Response>>(
    node: &Node,
    request: Request,
    serve: impl FnOnce(Request) -> F,
) -> Response {
    if !cannot_be_redirected(&request, &node.origins) || is_received_here(node, &request) {
        return serve(request).await;
    }
    let (head, body) = request.into_parts();
    let body = KeptBody::new(body);
    let response = Box::pin(serve(Request::from_parts(head.clone(), body.lend().unwrap_or_default()))).await;
    if response.status() != StatusCode::TEMPORARY_REDIRECT || !is_node_route(head.uri.path()) {
        return response;
    }
    Box::pin(answer_of_coordinator(node, &head, &body)).await
}

/// Those bytes are read straight from the connection.
fn is_received_here(node: &Node, request: &Request) -> bool {
    let id = request.uri().path().strip_prefix("/v1/uploads/").and_then(|id| id.parse().ok());
    id.is_some_and(|id| node.transfers.uploads.get(&id).is_some())
}

async fn answer_of_coordinator(node: &Node, head: &Parts, body: &KeptBody) -> Response {
    let mut response = try_coordinators(node, head, body).await.unwrap_or_else(|problem| {
        let mut response = problem.into_response();
        cors::allow(response.headers_mut());
        response
    });
    // Our clients would take this node for a relay.
    response.headers_mut().remove(RELAY);
    let_upload_resume(head, &mut response);
    response
}

/// A request that changes something goes to the next coordinator only if the last one has not seen it.
async fn try_coordinators(node: &Node, head: &Parts, body: &KeptBody) -> Result<Response, Problem> {
    let not_ready = || Problem::new(Code::NotReady, "this node has not reached a coordinator yet: ask one directly");
    let base = used_address(node, head);
    let entry = EntryNode { id: node.store.id().ok_or_else(not_ready)?, url: &node.store.url, base: &base };
    let voucher = node.auth.own_node_token(&format!("node {}", entry.id));
    let mut headers = entry.introduce(&head.extensions, voucher, head.headers.clone());
    if let Some(parent) = trace_parent() {
        headers.insert(proxy::TRACE_PARENT, parent);
    }
    let is_repeatable = head.method.is_safe();
    let coordinators = node.store.client.servers();
    for (index, server) in coordinators.iter().enumerate() {
        let Some(body) = body.lend() else { break };
        let has_spare = is_repeatable && index + 1 < coordinators.len();
        let method = head.method.clone();
        let passed = PassedRequest { server, path: path_of(head), method, headers: headers.clone(), has_spare };
        match node.to_coordinators.send(&node.calls, passed, body).await {
            Ok(response) => return Ok(response),
            Err(Unanswered::Lost) if !is_repeatable => {
                let detail = "this node has passed the request on, but the coordinator did not respond: it may or may \
                              not have taken effect";
                return Err(Problem::new(Code::NoLeader, detail));
            }
            Err(_) => {}
        }
    }
    Err(Problem::new(Code::NoLeader, "this request needs a coordinator, and this node reaches none"))
}

/// Returns the base URL at which the client reaches this node.
fn used_address(node: &Node, head: &Parts) -> String {
    match node.store.locator.public_urls().get(&node.store.url) {
        Some(public) => public.clone(),
        None => base_url::of_node(node, &head.headers, Scheme::of(&head.extensions)),
    }
}
