//! Lets a follower redirect a link's requests without asking the leader each time. It finds the file in its own state,
//! and repeats the leader's last choice of a node, because it gets no heartbeats. The node checks the link again.

use super::links;
use crate::{
    http::{App, Shared},
    raft::Leader,
};
use axum::{
    extract::{Request, State},
    http::{Method, StatusCode, header},
    middleware::Next,
    response::{IntoResponse as _, Response},
};
use microtome_incoming_http::{Scheme, extract::Path, original_client::RELAY};
use microtome_proto::{MaterialId, ShareId, internal::SharedPath, proxy};
use parking_lot::Mutex;
use std::{
    collections::HashMap,
    time::{Duration, Instant},
};

const REPEAT_FOR: Duration = Duration::from_secs(1);

/// Base URLs of nodes, with the time at which the leader named them.
#[derive(Default)]
pub(in crate::http) struct LinkNodes(Mutex<HashMap<LinkedFile, (String, Instant)>>);

/// A link, its material, and the scheme that the client uses.
type LinkedFile = (ShareId, MaterialId, &'static str);

pub(in crate::http) async fn redirect(
    State(app): Shared,
    Path((token, rest)): Path<(String, String)>,
    request: Request,
    next: Next,
) -> Response {
    let Some((file, path)) = linked_file(&app, token, &rest, &request) else { return next.run(request).await };
    if let Some((node, _)) = app.link_nodes.0.lock().get(&file).filter(|(_, at)| at.elapsed() < REPEAT_FOR) {
        return (StatusCode::TEMPORARY_REDIRECT, [(header::LOCATION, format!("{node}{path}"))]).into_response();
    }
    let response = next.run(request).await;
    if let Some(node) = response.headers().get(header::LOCATION).and_then(|url| url.to_str().ok()?.strip_suffix(&path))
    {
        let mut nodes = app.link_nodes.0.lock();
        nodes.retain(|_, (_, at)| at.elapsed() < REPEAT_FOR);
        nodes.insert(file, (node.to_owned(), Instant::now()));
    }
    response
}

/// Returns the file that a client asks a follower for, and its path on a node.
fn linked_file(app: &App, token: String, rest: &str, request: &Request) -> Option<(LinkedFile, String)> {
    if app.group.leader() == Leader::Local
        || request.method() != Method::GET
        || request.headers().get(proxy::ADDRESSES).is_some_and(|value| value == proxy::INTERNAL)
        || request.headers().contains_key(RELAY)
    {
        return None;
    }
    let (link, representation) = SharedPath::parse(token, rest).ok()?;
    let (shared, _) = links::find(app, &links::local_share(app, &link).ok()?, &link).ok()??;
    let path = links::path_on_node(request.uri(), representation, &shared);
    Some(((shared.share, shared.material, Scheme::of(request.extensions()).as_str()), path))
}
