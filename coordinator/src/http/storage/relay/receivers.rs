//! Chooses the node for requests that name no material: those of S3, and DICOM instances to store.

use super::{connections::NodeCall, delivery::no_node};
use crate::{
    core::data::{
        records::{admission::NodeCredentials, nodes::Nodes},
        state::reader::TableReader as _,
    },
    http::App,
};
use axum::{
    body::Body,
    extract::Request,
    http::{Method, StatusCode, header},
    response::{IntoResponse as _, Response},
};
use futures_util::{StreamExt as _, stream::FuturesUnordered};
use microtome_incoming_http::passing::path_of;
use microtome_proto::{Code, Problem, node::Lifecycle};
use parking_lot::Mutex;
use rand::seq::SliceRandom as _;
use std::time::{Duration, Instant};

/// How long S3 requests go to the same node.
const READY_FOR: Duration = Duration::from_secs(2);
const NODES_ASKED_MAX: usize = 8;

/// The URL of the node that was last found ready, and when.
#[derive(Default)]
pub(super) struct S3Node(Mutex<Option<(String, Instant)>>);

pub(super) async fn s3(app: &App, request: Request) -> Response {
    let (head, body) = request.into_parts();
    if let Some(node) = ready_node(app).await {
        let call = NodeCall { node: &node, path: path_of(&head), head: &head, has_spare: false };
        if let Some(response) = call.send(app, body).await {
            return response;
        }
    }
    *app.relay.s3_node.0.lock() = None;
    let error = "<Error><Code>ServiceUnavailable</Code><Message>no storage node responds: try again</Message></Error>";
    (StatusCode::SERVICE_UNAVAILABLE, [(header::CONTENT_TYPE, "application/xml")], error).into_response()
}

async fn ready_node(app: &App) -> Option<String> {
    if let Some((node, at)) = &*app.relay.s3_node.0.lock()
        && at.elapsed() < READY_FOR
    {
        return Some(node.clone());
    }
    let mut nodes = members(app, false).ok()?;
    nodes.shuffle(&mut rand::rng());
    let ask = |node: String| async move { (app.relay.connections.get(&node, "/readyz").await, node) };
    let mut answers: FuturesUnordered<_> = nodes.into_iter().take(NODES_ASKED_MAX).map(ask).collect();
    while let Some((answer, node)) = answers.next().await {
        if answer.is_some_and(|answer| answer.status().is_success()) {
            *app.relay.s3_node.0.lock() = Some((node.clone(), Instant::now()));
            return Some(node);
        }
    }
    None
}

/// Sends instances to the first node that accepts their sender. The order is fixed, so that a series stays together.
pub(super) async fn dicom(app: &App, request: Request) -> Response {
    let (head, body) = request.into_parts();
    let sender = head.uri.path().split('/').nth(2).unwrap_or_default();
    let sender_path = format!("/dicomweb/{sender}?{}", head.uri.query().unwrap_or_default());
    let mut question = head.clone();
    question.method = Method::GET;
    for name in [header::CONTENT_LENGTH, header::TRANSFER_ENCODING, header::EXPECT] {
        question.headers.remove(name);
    }
    let nodes = match members(app, app.auth.is_on()) {
        Ok(nodes) => nodes,
        Err(problem) => return problem.into_response(),
    };
    let mut refusal =
        Problem::new(Code::NotFound, "no node has [[dicom.senders]]: see docs/reference/dicom.md").into_response();
    for node in &nodes {
        let call = NodeCall { node, path: &sender_path, head: &question, has_spare: true };
        let answer = call.send(app, Body::empty()).await.unwrap_or_else(no_node);
        match answer.status() {
            StatusCode::OK => {
                let call = NodeCall { node, path: path_of(&head), head: &head, has_spare: false };
                return call.send(app, body).await.unwrap_or_else(no_node);
            }
            StatusCode::UNAUTHORIZED => return answer,
            // The sender's node may be the one that is away, so the sender should try again.
            _ if refusal.status().is_server_error() => {}
            _ => refusal = answer,
        }
    }
    refusal
}

/// Returns the URLs of all nodes, or of those that may store DICOM series.
fn members(app: &App, for_dicom: bool) -> Result<Vec<String>, Problem> {
    app.read_state(|view| {
        let mut urls = Vec::new();
        for entry in view.scan_records::<Nodes>(&[], None) {
            let (id, node) = entry?;
            if for_dicom && view.get_record::<NodeCredentials>(&id)?.unwrap_or_default().dicom_spaces.is_empty() {
                continue;
            }
            if node.lifecycle == Lifecycle::Member {
                urls.push(node.url);
            }
        }
        Ok(urls)
    })
}
