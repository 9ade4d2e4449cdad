//! Messages between coordinators: `/internal/v1/raft`.

use crate::{
    http::{App, Shared},
    raft::{
        append_stream::{self, MESSAGE_LEN_MAX},
        bootstrap::RaftStatus,
        network::{CLUSTER, LINEAGE, PROTOCOL, TO, VOTE},
        types::Vote,
    },
};
use axum::{
    Router,
    body::Body,
    extract::{Request, State},
    http::HeaderMap,
    routing::{get, post},
};
use futures_util::StreamExt as _;
use microtome_incoming_http::extract::Query;
use microtome_proto::{Code, CoordinatorId, Problem, protocol};
use serde::{Deserialize, Serialize, de::DeserializeOwned};
use std::{
    io::{self, Write as _},
    sync::Arc,
};
use tokio::task::spawn_blocking;

pub(crate) fn routes() -> Router<Arc<App>> {
    Router::new()
        .route("/internal/v1/raft/standing", get(status))
        .route("/internal/v1/raft/append", post(append))
        .route("/internal/v1/raft/stream", post(stream))
        .route("/internal/v1/raft/vote", post(vote))
        .route("/internal/v1/raft/pre-vote", post(pre_vote))
        .route("/internal/v1/raft/transfer", post(transfer))
        .route("/internal/v1/raft/snapshot", post(snapshot))
}

/// The query of [`status`].
#[derive(Debug, Deserialize)]
struct StatusQuery {
    of: CoordinatorId,
    #[serde(default)]
    confirm: bool,
    /// The caller's own.
    url: Option<String>,
}

async fn status(
    State(app): Shared,
    headers: HeaderMap,
    Query(query): Query<StatusQuery>,
) -> Result<axum::Json<RaftStatus>, Problem> {
    // A caller that knows no cluster has an empty folder, and may not be the coordinator whose id it has.
    if let Some(url) = query.url
        && headers.contains_key(CLUSTER)
        && app.check_recipient(&headers).is_ok()
    {
        app.group.note_caller(query.of, url);
    }
    if query.confirm {
        // The migration may be waiting for this very caller.
        app.group.confirm_lead().await?;
    }
    Ok(axum::Json(app.group.status(query.of).await))
}

async fn append(State(app): Shared, request: Request) -> Result<axum::Json<impl Serialize>, Problem> {
    Ok(axum::Json(app.group.append(app.message(request).await?).await?))
}

async fn stream(State(app): Shared, headers: HeaderMap, body: Body) -> Result<Body, Problem> {
    app.check_recipient(&headers)?;
    let group = Arc::clone(&app.group);
    Ok(append_stream::serve(body, app.group.stopped(), move |message| {
        // This coordinator may have learned its cluster or its lineage since the last message.
        let (checked, group) = (app.check_recipient(&headers), Arc::clone(&group));
        async move {
            checked.ok()?;
            group.append(message).await.ok()
        }
    }))
}

async fn vote(State(app): Shared, request: Request) -> Result<axum::Json<impl Serialize>, Problem> {
    Ok(axum::Json(app.group.vote(app.message(request).await?).await?))
}

async fn pre_vote(State(app): Shared, request: Request) -> Result<axum::Json<impl Serialize>, Problem> {
    Ok(axum::Json(app.group.pre_vote(app.message(request).await?).await?))
}

async fn transfer(State(app): Shared, request: Request) -> Result<axum::Json<impl Serialize>, Problem> {
    Ok(axum::Json(app.group.transfer(app.message(request).await?).await?))
}

/// The body is the snapshot's file; the leader's vote comes in a header.
async fn snapshot(State(app): Shared, headers: HeaderMap, body: Body) -> Result<axum::Json<impl Serialize>, Problem> {
    app.check_recipient(&headers)?;
    let vote = headers.get(VOTE).map(|vote| serde_json::from_slice::<Vote>(vote.as_bytes()));
    let vote = vote.and_then(Result::ok).ok_or_else(|| Problem::new(Code::BadRequest, "the vote is missing"))?;
    let failed = |error: io::Error| {
        tracing::warn!(%error, "a snapshot was not received");
        Problem::new(Code::Internal, format!("the snapshot was not received: {error}"))
    };
    let mut receiving = app.group.snapshots().receive().map_err(failed)?;
    let mut chunks = body.into_data_stream();
    while let Some(chunk) = chunks.next().await {
        let chunk = chunk.map_err(|error| failed(io::Error::other(error)))?;
        let put = spawn_blocking(move || receiving.write_all(&chunk).map(|()| receiving));
        receiving = put.await.map_err(io::Error::other).and_then(|put| put).map_err(failed)?;
    }
    let finished = spawn_blocking(move || receiving.finish()).await;
    let snapshot = finished.map_err(io::Error::other).and_then(|finished| finished).map_err(failed)?;
    Ok(axum::Json(app.group.install(vote, snapshot).await.map_err(failed)?))
}

impl App {
    /// Checks a message's recipient and parses it.
    async fn message<T: DeserializeOwned>(&self, request: Request) -> Result<T, Problem> {
        self.check_recipient(request.headers())?;
        let bytes = axum::body::to_bytes(request.into_body(), MESSAGE_LEN_MAX).await;
        let bytes = bytes.map_err(|error| Problem::new(Code::TooLarge, format!("cannot read the message: {error}")))?;
        serde_json::from_slice(&bytes)
            .map_err(|error| Problem::new(Code::BadRequest, format!("invalid message: {error}")))
    }

    fn check_recipient(&self, headers: &HeaderMap) -> Result<(), Problem> {
        let text = |name: &str| headers.get(name).and_then(|value| value.to_str().ok());
        let own = self.group.id();
        if text(TO).and_then(|to| to.parse().ok()) != Some(own) {
            return Err(Problem::new(Code::Conflict, format!("this is coordinator {own}: check 'coordinators'")));
        }
        if let (Some(theirs), Some(ours)) = (text(CLUSTER), self.group.peers().cluster())
            && theirs != ours.as_str()
        {
            tracing::warn!(%ours, theirs, "a coordinator of another cluster was rejected");
            return Err(Problem::new(Code::WrongCluster, format!("coordinator {own} belongs to cluster {ours}")));
        }
        // A sender that knows its cluster has a state, and sends that state's lineage.
        if let (Some(ours), true) = (self.group.lineage(), headers.contains_key(CLUSTER))
            && ours.as_deref() != text(LINEAGE)
        {
            let detail = format!(
                "the cluster state was restored, and coordinator {own} has a different state than the sender: if the \
                 sender's is the old one, start it with a new data folder and add it with 'microtome coordinators \
                 add'"
            );
            tracing::warn!(detail, "rejected a coordinator with a different state");
            return Err(Problem::new(Code::WrongCluster, detail));
        }
        let theirs = match text(PROTOCOL).and_then(|protocol| protocol.parse().ok()) {
            // Whether it is older still shows in its status, which keeps the protocol from being raised.
            Some(protocol::STATED_BY_0_9) => protocol::OLDEST_SUPPORTED,
            stated => stated.unwrap_or_default(),
        };
        if let Some(detail) = protocol::refusal("the sender", theirs, self.group.peers().protocol) {
            tracing::warn!(detail, "rejected a coordinator with an incompatible version");
            return Err(Problem::new(Code::VersionGap, detail));
        }
        if !self.group.is_participating() {
            return Err(Problem::new(Code::NotReady, format!("coordinator {own} is starting")));
        }
        Ok(())
    }
}
