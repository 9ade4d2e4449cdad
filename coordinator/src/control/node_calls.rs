//! Requests from the leader to nodes.

use super::{Control, unreadable};
use crate::core::storage::nodes::status::NodeStatuses;
use microtome_proto::{Code, MaterialId, NodeId, Problem};
use rand::seq::IndexedRandom as _;
use reqwest::{RequestBuilder, Response};
use serde::de::DeserializeOwned;
use std::time::Duration;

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

impl Control {
    /// Asks one of a material's nodes about its replica. Returns `None` if none is up, or if it is too old or no longer has it.
    pub(super) async fn ask_a_holder<T: DeserializeOwned>(
        &self,
        id: &MaterialId,
        route: &str,
        timeout: Duration,
    ) -> Option<Result<T, String>> {
        let holders = self.with_snapshot(|snapshot| snapshot.sound_holders(id)).ok()?;
        let holder = holders.choose(&mut rand::rng())?;
        let request =
            self.group.peers().call(reqwest::Method::GET, &format!("{holder}/internal/v1/blobs/{id}/{route}"));
        match fetch_json(request.timeout(timeout)).await {
            Err(problem) if problem.code == Code::NotFound => None,
            // The file was deleted or has moved while the node read it.
            Err(_) if !self.with_snapshot(|snapshot| snapshot.sound_holders(id)).ok()?.contains(holder) => None,
            answer => Some(answer.map_err(|problem| format!("{id} on {holder}: {}", problem.detail))),
        }
    }
}
