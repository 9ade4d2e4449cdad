//! Serves run logs to coordinators, which request them on behalf of users.

use crate::runs::RunExecutor;
use axum::{body::Body, extract::State};
use microtome_incoming_http::extract::{Path, Query};
use microtome_proto::{Code, Generation, Problem, RunId, run::LogStream};
use serde::Deserialize;
use std::sync::Arc;

#[derive(Debug, Deserialize)]
pub(super) struct ReadLogParams {
    #[serde(default)]
    offset: u64,
    #[serde(default)]
    follow: bool,
}

pub(super) async fn read(
    State(runs): State<Arc<RunExecutor>>,
    Path((run, attempt, which)): Path<(RunId, Generation, LogStream)>,
    Query(ReadLogParams { offset, follow }): Query<ReadLogParams>,
) -> Result<Body, Problem> {
    let log = runs.log(&run, attempt, which, offset, follow).await;
    let log = log
        .ok_or_else(|| Problem::new(Code::NotFound, format!("this node has no log for attempt {attempt} of {run}")))?;
    Ok(Body::from_stream(log))
}
