//! Requests from the leader to nodes.

use super::{Control, unreadable};
use crate::core::nodes::status::NodeStatuses;
use microtome_proto::{Code, NodeId, Problem};
use reqwest::{RequestBuilder, Response};
use serde::de::DeserializeOwned;

impl Control {
    /// Returns the reachable nodes with their base URLs.
    pub(crate) fn nodes_up(&self) -> Result<Vec<(NodeId, String)>, Problem> {
        self.with_snapshot(|snapshot| {
            let statuses = NodeStatuses::all(snapshot.view, snapshot.observations, snapshot.now_ms, snapshot.timing);
            let statuses = statuses.map_err(|error| unreadable(&error))?;
            let up = statuses.iter().filter(|(_, status)| status.is_up());
            Ok(up.map(|(id, status)| (id.clone(), status.record.url.clone())).collect())
        })
    }
}

/// Sends a request, and returns the server's problem if it fails.
pub(super) async fn send(request: RequestBuilder) -> Result<Response, Problem> {
    let response = request.send().await.map_err(no_response)?;
    if response.status().is_success() {
        return Ok(response);
    }
    Err(response.json().await.unwrap_or_else(no_response))
}

pub(crate) async fn fetch_json<T: DeserializeOwned>(request: RequestBuilder) -> Result<T, Problem> {
    send(request).await?.json().await.map_err(no_response)
}

#[expect(clippy::needless_pass_by_value, reason = "for map_err")]
pub(super) fn no_response(error: reqwest::Error) -> Problem {
    Problem::new(Code::Unavailable, format!("a node does not respond: {error}"))
}
