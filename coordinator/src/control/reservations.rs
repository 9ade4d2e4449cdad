//! Asks nodes to reserve space for uploads.

use super::{Control, placement::UploadAssignment};
use axum::http::{HeaderValue, StatusCode};
use microtome_incoming_http::CallCombiner;
use microtome_outgoing_http::diagnose;
use microtome_proto::{
    Code, MaterialId, NodeId, Problem,
    internal::{CombinedCalls, Reserve},
    limits::SMALL_UPLOAD_MAX,
    tus,
};
use parking_lot::Mutex;
use serde::Serialize;
use std::{collections::BTreeMap, sync::Arc, time::Duration};

const RESERVE_TIMEOUT: Duration = Duration::from_secs(10);
/// Test calls in a row that a node may miss meanwhile.
const MISSES_MAX: u32 = 2;

/// On success, the time at which an idle upload expires.
type ReserveResult = Result<Option<HeaderValue>, ReserveError>;

/// Combines the reservations for each node.
pub(super) type ReserveCombiners = Mutex<BTreeMap<NodeId, Arc<CallCombiner<Reserve, ReserveResult>>>>;

#[derive(Clone)]
pub(super) enum ReserveError {
    /// The node did not respond, or its response was invalid.
    Unreachable(Problem),
    /// The node returned an error.
    Rejected(Problem),
}

impl ReserveError {
    pub(super) fn into_problem(self) -> Problem {
        let (Self::Unreachable(problem) | Self::Rejected(problem)) = self;
        problem
    }
}

impl Control {
    /// Reserves space on the node.
    pub(super) async fn reserve(
        &self,
        material: &MaterialId,
        assigned: &UploadAssignment,
        metadata: Option<&str>,
    ) -> ReserveResult {
        let expires = self.send_reserve(material, assigned, metadata, false).await?;
        // The node may have listed its uploads between the assignment and the reservation. That list must not count.
        self.invalidate_inventory(&assigned.node).await;
        // If such a list has ended the upload already, the client is asked to try again.
        self.record(material).map_err(ReserveError::Rejected)?;
        Ok(expires)
    }

    pub(super) async fn send_reserve(
        &self,
        material: &MaterialId,
        assigned: &UploadAssignment,
        metadata: Option<&str>,
        gives_back: bool,
    ) -> ReserveResult {
        let record = self.record(material).map_err(ReserveError::Rejected)?;
        let reserve = self.group.read(|view| record.reservation(view, material, assigned.generation));
        let reserve = reserve.map_err(|error| ReserveError::Rejected(super::unreadable(&error)))?;
        let reserve = Reserve { metadata: metadata.map(str::to_owned), gives_back, ..reserve };
        let alone = Box::pin(self.reserve_alone(assigned, &reserve));
        // Other reservations wait for the disk, or complete the upload.
        if gives_back || reserve.is_final() || !(1..=SMALL_UPLOAD_MAX).contains(&reserve.size) {
            return alone.await;
        }
        let combiner = Arc::clone(self.reserve_combiners.lock().entry(assigned.node.clone()).or_default());
        combiner.call(reserve.clone(), alone, |calls| Box::pin(self.reserve_combined(assigned, calls))).await
    }

    async fn reserve_alone(&self, assigned: &UploadAssignment, reserve: &Reserve) -> ReserveResult {
        let response = self.post_reservations(assigned, "", reserve).await?;
        if response.status().is_success() {
            return Ok(response.headers().get(tus::EXPIRES).cloned());
        }
        let status = response.status();
        let problem = response.json::<Problem>().await.map(ReserveError::Rejected);
        let invalid_response = || Problem::new(Code::Unavailable, format!("{} returned {status}", assigned.node));
        Err(problem.unwrap_or_else(|_| ReserveError::Unreachable(invalid_response())))
    }

    /// Returns `None` if the node refuses the whole request, as those of version 0.6 do.
    async fn reserve_combined(&self, assigned: &UploadAssignment, calls: Vec<Reserve>) -> Option<Vec<ReserveResult>> {
        let body = CombinedCalls { calls };
        let results: Vec<Result<Option<String>, Problem>> =
            match self.post_reservations(assigned, "/combined", &body).await {
                Ok(response) if response.status() == StatusCode::OK => response.json().await.ok()?,
                Ok(_) => return None,
                Err(unreachable) => return Some(vec![Err(unreachable); body.calls.len()]),
            };
        let header = |expires: Option<String>| HeaderValue::try_from(expires?).ok();
        Some(results.into_iter().map(|result| result.map(header).map_err(ReserveError::Rejected)).collect())
    }

    async fn post_reservations(
        &self,
        assigned: &UploadAssignment,
        path_end: &str,
        body: &(impl Serialize + Sync),
    ) -> Result<reqwest::Response, ReserveError> {
        let url = format!("{}/internal/v1/uploads{path_end}", assigned.url);
        let request = self.group.peers().call(reqwest::Method::POST, &url).json(body).timeout(RESERVE_TIMEOUT);
        let calls = &self.group.peers().node_calls;
        let failure = match calls.while_answering(&assigned.url, MISSES_MAX, request.send()).await {
            Ok(Ok(response)) => return Ok(response),
            Ok(Err(error)) => diagnose(&error),
            Err(failed) => failed.failure,
        };
        calls.suspect(&assigned.url);
        let detail = format!("{} at {}: {failure}", assigned.node, assigned.url);
        Err(ReserveError::Unreachable(Problem::new(Code::Unavailable, detail)))
    }
}
