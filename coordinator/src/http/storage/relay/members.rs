//! Tells the cluster's nodes from whatever else a client or a node may name.

use crate::{
    core::data::{records::nodes::Nodes, state::reader::TableReader as _},
    http::{App, Shared},
};
use axum::{extract::State, http::StatusCode};
use microtome_incoming_http::extract::Query;
use microtome_proto::{Code, Problem, internal::relay::MARK_PATH, node::Lifecycle, proxy, token::origin};
use parking_lot::Mutex;
use serde::Deserialize;
use std::{
    collections::HashMap,
    time::{Duration, Instant},
};

const FRESH_FOR: Duration = Duration::from_millis(100);
const MARK_LEN_MAX: usize = 256;

/// The nodes' URLs by the addresses that clients are given.
#[derive(Default)]
pub(super) struct Members(Mutex<(Option<Instant>, HashMap<String, String>)>);

/// Returns the `url` of the registered node that has this address.
pub(super) fn find(app: &App, address: &str) -> Option<String> {
    let (read_at, members) = &mut *app.relay.members.0.lock();
    if read_at.is_none_or(|at| at.elapsed() > FRESH_FOR) {
        members.clear();
        let nodes: Vec<_> = app.read_state(|view| view.scan_records::<Nodes>(&[], None).collect()).ok()?;
        for (_, node) in nodes.iter().filter(|(_, node)| node.lifecycle == Lifecycle::Member) {
            members.insert(without_scheme(&node.url), node.url.clone());
            // Unlike the `url`, this is only the node's own word.
            if let Some(public) = node.labels.get(proxy::PUBLIC_URL_LABEL) {
                members.entry(without_scheme(public)).or_insert_with(|| node.url.clone());
            }
        }
        *read_at = Some(Instant::now());
    }
    members.get(&without_scheme(address)).cloned()
}

/// Nodes behind a proxy may differ only in their paths.
fn without_scheme(url: &str) -> String {
    origin(url).to_ascii_lowercase() + proxy::path_of(url)
}

#[derive(Deserialize)]
pub(in crate::http) struct SeenMark {
    node: String,
    mark: String,
}

/// Tells a client whether it has reached a node, or something else that has the same address in the client's network.
pub(in crate::http) async fn check_mark(
    State(app): Shared,
    Query(seen): Query<SeenMark>,
) -> Result<StatusCode, Problem> {
    if let Some(node) = find(&app, &seen.node)
        && let Some(response) = app.relay.connections.get(&node, MARK_PATH).await
        && response.status() == StatusCode::OK
        && let Ok(mark) = axum::body::to_bytes(response.into_body(), MARK_LEN_MAX).await
        // Hashes are compared in constant time.
        && blake3::hash(&mark) == blake3::hash(seen.mark.as_bytes())
    {
        return Ok(StatusCode::NO_CONTENT);
    }
    Err(Problem::new(Code::NotFound, "no node of this cluster answers at that address with that mark"))
}
