//! `/v1/runs/{id}/logs/{stdout|stderr}`: streams a run's output from its node. Falls back to the last lines in the
//! cluster state if the node is unreachable.

use super::handlers::no_run;
use crate::{
    core::{
        changes::writing::results::RESULTS_DELETED,
        data::{
            records::{
                nodes::Nodes,
                runs::{RunRecord, Runs},
            },
            state::reader::TableReader as _,
        },
        people::access::{Action, Resource},
    },
    http::{App, Shared, events::UNBUFFERED},
};
use axum::{
    Extension,
    body::Body,
    extract::State,
    http::{HeaderName, HeaderValue, Method, header},
    response::{IntoResponse as _, Response},
};
use futures_util::{StreamExt as _, future};
use microtome_incoming_http::{
    auth::Caller,
    extract::{Path, Query},
};
use microtome_proto::{Code, Problem, RunId, run::LogStream};
use serde::Deserialize;
use std::time::Duration;

/// Timeout for the node's response headers.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(5);
/// Marks a response that only contains the last lines.
const TRUNCATED: HeaderName = HeaderName::from_static("microtome-log");

#[derive(Debug, Deserialize)]
pub(crate) struct LogQuery {
    /// Byte offset to start at.
    #[serde(default)]
    offset: u64,
    /// Whether to keep streaming until the run ends.
    #[serde(default)]
    follow: bool,
}

pub(crate) async fn show(
    State(app): Shared,
    Extension(caller): Extension<Caller>,

    Path((id, stream)): Path<(RunId, LogStream)>,
    Query(query): Query<LogQuery>,
) -> Result<Response, Problem> {
    let record = app.read_state(|view| view.get_record::<Runs>(&id))?.ok_or_else(|| no_run(&id))?;
    if let Some(text) = app.log_at_node(&id, &record, stream, &query).await? {
        // Following a log can last as long as the run.
        let may_read = move || {
            app.subject(&caller).and_then(|subject| app.require(&subject, Action::Read, Resource::Run(&record)))
        };
        let text = text.into_data_stream().take_while(move |_| future::ready(!query.follow || may_read().is_ok()));
        return Ok((text_headers(), Body::from_stream(text)).into_response());
    }
    let last = match stream {
        LogStream::Stdout => record.logs.stdout,
        LogStream::Stderr => record.logs.stderr,
    };
    Ok((text_headers(), [(TRUNCATED, HeaderValue::from_static("last-lines"))], last).into_response())
}

fn text_headers() -> [(HeaderName, HeaderValue); 2] {
    let content_type = (header::CONTENT_TYPE, HeaderValue::from_static("text/plain; charset=utf-8"));
    [content_type, (UNBUFFERED, HeaderValue::from_static("no"))]
}

impl App {
    /// Streams the log from the node. Returns `None` if no node has it, or if the run has ended and its node is
    /// unreachable.
    async fn log_at_node(
        &self,
        id: &RunId,
        record: &RunRecord,
        stream: LogStream,
        query: &LogQuery,
    ) -> Result<Option<Body>, Problem> {
        let Some(node) = record.node.as_ref().filter(|_| record.reason.as_deref() != Some(RESULTS_DELETED)) else {
            return Ok(None);
        };
        let Some(node) = self.read_state(|view| view.get_record::<Nodes>(node))? else { return Ok(None) };
        let LogQuery { offset, follow } = query;
        let attempt = record.attempt;
        let url = format!("{}/internal/v1/runs/{id}/{attempt}/logs/{stream}?offset={offset}&follow={follow}", node.url);
        let pending = self.group.peers().call(Method::GET, &url).send();
        match tokio::time::timeout(RESPONSE_TIMEOUT, pending).await {
            Ok(Ok(response)) if response.status().is_success() => Ok(Some(Body::from_stream(response.bytes_stream()))),
            Ok(Ok(response)) if response.status().is_client_error() => Ok(None),
            Ok(Ok(_)) | Ok(Err(_)) | Err(_) if record.state.is_final() => Ok(None),
            _ => {
                let detail = format!("the node that executes run {id} is currently unreachable");
                Err(Problem::new(Code::Unavailable, detail))
            }
        }
    }
}
