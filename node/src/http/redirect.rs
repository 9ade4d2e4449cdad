//! Redirects requests that this node cannot serve, either to a node with a replica or to a coordinator. For a client that
//! cannot follow, they are [passed on](super::passing_on) instead.
//!
//! A redirect carries a token for the material, because clients drop their own credentials when they follow it.

use super::{detour, passed_nodes::PassedNodes, passing_on::pass_on, pixels::without_name};
use crate::node::Node;
use axum::{
    extract::{OriginalUri, Request, State},
    http::{HeaderValue, StatusCode, Uri, header},
    response::{IntoResponse as _, Response},
};
use microtome_incoming_http::{account_token::AskedAddress, auth::Caller, iiif_address::names_service};
use microtome_proto::{Code, MaterialId, Problem, token::material_read};
use std::{pin::pin, sync::Arc};

/// Redirects with 307 to another node that has the material.
pub(crate) async fn redirect_to_replica(node: &Node, id: &MaterialId, uri: &Uri) -> Response {
    if node.store.is_upload_part(id) {
        return Problem::new(Code::NotFound, format!("there is no material {id}")).into_response();
    }
    // The other readers have the same file, and would send the reader back.
    if node.store.blobs.get(id).is_none() && node.store.sources.get(id).is_some() {
        return Problem::new(Code::Unavailable, format!("{id} cannot be read from its source")).into_response();
    }
    let is_other = |url: &&String| **url != node.store.url && !PassedNodes::FAILED.include(uri, url);
    match &*node.store.locator.locate(id).await {
        // A coordinator starts the restore.
        Ok(located) if located.archived => redirect_to_coordinator(node, uri),
        Ok(located) => match located.holders.iter().chain(&located.receiving).find(is_other) {
            Some(holder) => redirect(holder, uri),
            None if located.receiving.is_some() => {
                Problem::new(Code::Unavailable, format!("the bytes of {id} are still arriving")).into_response()
            }
            None => {
                Problem::new(Code::Unavailable, format!("no node with a replica of {id} is reachable")).into_response()
            }
        },
        Err(problem) => problem.clone().into_response(),
    }
}

/// After a read of this node's replica has failed, redirects to one that has not been tried, or else answers `problem`.
pub(super) async fn redirect_after_failure(node: &Node, id: &MaterialId, uri: &Uri, problem: Problem) -> Response {
    // A node of 0.9.0 sends the reader back.
    if !PassedNodes::FAILED.include(uri, &node.store.url)
        && let Ok(onward) = PassedNodes::FAILED.with(uri, &node.store.url).parse()
    {
        let response = redirect_to_replica(node, id, &onward).await;
        if response.status().is_redirection() {
            return response;
        }
    }
    problem.into_response()
}

/// Redirects with 307 to the node that receives the upload.
pub(super) async fn redirect_upload(node: &Node, id: &MaterialId, uri: &Uri) -> Response {
    let gone = || Problem::new(Code::NotFound, format!("there is no upload of {id}")).into_response();
    match &*node.store.locator.locate(id).await {
        Ok(located) => {
            // Any node with a replica can report the upload as complete.
            let target = located.receiving.iter().chain(&located.holders).find(|url| **url != node.store.url);
            match target {
                Some(url) => redirect(url, uri),
                None if located.joining => {
                    let detail = format!("some parts of {id} have not reached the node that concatenates them yet");
                    Problem::new(Code::Unavailable, detail).into_response()
                }
                None => gone(),
            }
        }
        Err(problem) if problem.code == Code::NotFound => gone(),
        Err(problem) => problem.clone().into_response(),
    }
}

/// Redirects to a coordinator. For web pages, which keep their login at its origin.
pub(super) async fn to_coordinator(State(node): State<Arc<Node>>, uri: Uri) -> Response {
    redirect_to_coordinator(&node, &uri)
}

pub(super) fn redirect_to_coordinator(node: &Node, uri: &Uri) -> Response {
    match node.store.client.servers().first() {
        Some(coordinator) => redirect(coordinator, uri),
        None => Problem::new(Code::NoLeader, "this node has no coordinator address").into_response(),
    }
}

/// Calls `serve` for a read of a material that the caller may read, and for other requests that the token covers by
/// itself. Passes all others on to a coordinator.
pub(super) async fn authorise_with_coordinator<F: Future<Output = Response>>(
    node: &Node,
    mut request: Request,
    serve: impl FnOnce(Request) -> F,
) -> Response {
    // Preflight requests have no caller.
    let Ok(caller) = Caller::of(request.extensions()).cloned() else { return serve(request).await };
    let read = material_read(request.method(), request.uri().path()).and_then(|id| id.parse::<MaterialId>().ok());
    match &read {
        Some(id) => {
            if let Err(problem) = node.grants.require_read(&caller, id).await {
                return problem.into_response();
            }
            if let Err(problem) = node.grants.removed.refuse(&node.store, id).await {
                return problem.into_response();
            }
        }
        None if caller.needs_permission_check() => return pass_on(node, request).await,
        None => {}
    }
    let needs_token = node.auth.material_needing_token(&caller, request.method(), request.uri(), request.headers());
    if let Some(id) = &needs_token
        && names_service(request.uri().path())
        && let Err(problem) = Box::pin(exchange_for_ticket(node, &caller, id, &mut request)).await
    {
        return problem.into_response();
    }
    let uri = request.uri().clone();
    let local = pin!(serve(request));
    let mut response = match &read {
        Some(id) => detour::serve_or_redirect(node, id, &uri, local).await,
        None => local.await,
    };
    if let Some(id) = &read
        && caller.hides_names()
    {
        response = Box::pin(without_name(response, id)).await;
    }
    if let Some(id) = needs_token
        && response.status() == StatusCode::TEMPORARY_REDIRECT
        && let Err(problem) = Box::pin(add_token(node, &caller, &id, &mut response)).await
    {
        return problem.into_response();
    }
    response
}

/// The address of an image service repeats the token in the query, so that must be a ticket.
async fn exchange_for_ticket(
    node: &Node,
    caller: &Caller,
    id: &MaterialId,
    request: &mut Request,
) -> Result<(), Problem> {
    let asked = AskedAddress::of(&node.auth, request.uri());
    let Some(token) = asked.account_token() else { return Ok(()) };
    let ticket = node.grants.redirect_token(caller, id).await?;
    let exchanged = request.uri().to_string().replace(&format!("token={token}"), &format!("token={ticket}"));
    let uri = Uri::try_from(exchanged).map_err(|_| Problem::new(Code::Internal, "the ticket fits into no address"))?;
    request.extensions_mut().insert(OriginalUri(uri.clone()));
    *request.uri_mut() = uri;
    Ok(())
}

async fn add_token(node: &Node, caller: &Caller, id: &MaterialId, response: &mut Response) -> Result<(), Problem> {
    if caller.reusable_ticket().is_some() {
        return node.auth.add_redirect_token(caller, id, response);
    }
    microtome_incoming_http::auth::set_redirect_token(&node.grants.redirect_token(caller, id).await?, response)
}

/// 307 to the same path and query at another server.
fn redirect(base: &str, uri: &Uri) -> Response {
    let path = uri.path_and_query().map_or("/", |path| path.as_str());
    redirect_to(format!("{base}{path}"))
}

pub(super) fn redirect_to(url: String) -> Response {
    match HeaderValue::try_from(url) {
        Ok(location) => {
            let headers = [(header::LOCATION, location), (header::CACHE_CONTROL, HeaderValue::from_static("no-store"))];
            (StatusCode::TEMPORARY_REDIRECT, headers).into_response()
        }
        Err(_) => Problem::new(Code::BadRequest, "the path is not valid in a redirect").into_response(),
    }
}
