//! Takes a request about a material to a node that can answer it.

use super::{HOLDERS, connections::NodeCall, members, resumption};
use crate::http::App;
use axum::{
    body::{Body, HttpBody as _},
    extract::Request,
    http::{StatusCode, header, request::Parts},
    middleware::Next,
    response::{IntoResponse as _, Redirect, Response},
};
use microtome_incoming_http::{
    cors,
    original_client::relay_base,
    passing::{let_upload_resume, path_of},
};
use microtome_proto::{Code, Problem, internal::relay::is_node_route};
use std::sync::Arc;

/// Calls of nodes for one request, with those that nodes have redirected.
const CALLS_MAX: usize = 8;

/// Where a request can be answered.
pub(super) struct Route {
    /// In the order in which they are tried.
    pub(super) nodes: Vec<String>,
    /// With the query.
    pub(super) path: String,
}

pub(super) async fn deliver(app: Arc<App>, request: Request, next: Next) -> Response {
    let (head, body) = request.into_parts();
    let mut remembered = app.relay.locations.get(&head).unwrap_or_default();
    if remembered.is_fresh && body.is_end_stream() {
        let route = Route { nodes: std::mem::take(&mut remembered.nodes), path: path_of(&head).to_owned() };
        // Nodes refuse a reader of an open space until the router has given the request a token.
        if let Some(response) = follow(&app, &head, Body::empty(), route).await
            && response.status() != StatusCode::UNAUTHORIZED
        {
            return response;
        }
    }
    let mut response = Box::pin(locate_and_follow(&app, &head, body, next, remembered.nodes)).await;
    let_upload_resume(&head, &mut response);
    response
}

async fn locate_and_follow(app: &Arc<App>, head: &Parts, body: Body, next: Next, last_nodes: Vec<String>) -> Response {
    let answer = next.run(Request::from_parts(head.clone(), Body::empty())).await;
    let route = if let Some(route) = route_in(app, &answer) {
        if is_same_resource(&route.path, head) && !route.path.contains("etag=") {
            app.relay.locations.remember(head, &route.nodes);
        }
        route
    } else if !last_nodes.is_empty() && app.ready().is_err() && answer.status().is_server_error() {
        // As on the direct way, an open slide outlasts the loss of the leader.
        Route { nodes: last_nodes, path: path_of(head).to_owned() }
    } else {
        app.relay.locations.forget(head);
        return answer;
    };
    follow(app, head, body, route).await.unwrap_or_else(no_node)
}

/// Reads the router's redirect to a node.
fn route_in(app: &App, answer: &Response) -> Option<Route> {
    let (server, path) = redirect_in(answer)?;
    let nodes = match answer.headers().get(HOLDERS) {
        Some(holders) => {
            let others = holders.to_str().ok()?.split_whitespace().filter(|node| *node != server);
            [server].into_iter().chain(others).map(str::to_owned).collect()
        }
        // Only a redirect to a replica names other nodes.
        None => vec![members::find(app, server)?],
    };
    Some(Route { nodes, path: path.to_owned() })
}

/// Returns the server and the path of a redirect to a node's route.
fn redirect_in(response: &Response) -> Option<(&str, &str)> {
    if response.status() != StatusCode::TEMPORARY_REDIRECT {
        return None;
    }
    let location = response.headers().get(header::LOCATION)?.to_str().ok()?;
    let (server, path) = location.split_at(location.match_indices('/').nth(2)?.0);
    if server.starts_with("http") && is_node_route(path.split('?').next()?) { Some((server, path)) } else { None }
}

fn is_same_resource(path: &str, head: &Parts) -> bool {
    path.split('?').next() == Some(head.uri.path())
}

/// Tries the nodes in turn. A body is not kept, so it goes to only one.
async fn follow(app: &Arc<App>, head: &Parts, mut body: Body, mut route: Route) -> Option<Response> {
    let is_repeatable = body.is_end_stream();
    let mut failure = None;
    route.nodes.sort_by_cached_key(|node| app.group.peers().node_calls.has_failed(node));
    for _ in 0..if is_repeatable { CALLS_MAX } else { 1 } {
        if route.nodes.is_empty() {
            break;
        }
        let node = route.nodes.remove(0);
        let call = NodeCall { node: &node, path: &route.path, head, has_spare: !route.nodes.is_empty() };
        let Some(response) = call.send(app, std::mem::take(&mut body)).await else { continue };
        if response.status().is_server_error() {
            failure = Some(response);
        } else if response.status() != StatusCode::TEMPORARY_REDIRECT {
            return Some(resumption::resumable(app, head, node, route, response));
        } else if let Some((server, path)) = redirect_in(&response) {
            // A node must not make the relay spend the caller's token on something else.
            if !is_repeatable || path.split('?').next() != route.path.split('?').next() {
                let location = format!("{}{path}", relay_base(&head.headers)?);
                return Some(for_any_origin(Redirect::temporary(&location).into_response()));
            }
            if let Some(other) = members::find(app, server) {
                path.clone_into(&mut route.path);
                route.nodes.insert(0, other);
            }
        }
    }
    failure
}

pub(super) fn no_node() -> Response {
    let detail = "the coordinator has passed the request on, but no node has answered it";
    for_any_origin(Problem::new(Code::Unavailable, detail).into_response())
}

pub(super) fn for_any_origin(mut response: Response) -> Response {
    cors::allow(response.headers_mut());
    response
}
