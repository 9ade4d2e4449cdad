//! Streams upload data through the coordinator to the receiving node.
//!
//! If the body breaks off, the upload is deleted, because it can never complete. It is kept if only the response was
//! lost.

use crate::{http::App, raft};
use axum::http::{HeaderMap, HeaderName, HeaderValue, Method, header};
use bytes::Bytes;
use futures_util::{Stream, StreamExt as _, TryStreamExt as _};
use microtome_proto::{Code, MaterialId, Problem, internal::Located, tus};
use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicU64, Ordering},
    },
    time::{Duration, Instant},
};

/// Timeout for requests without upload data.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(10);
/// How long an upload waits for a leader that says whether it is stored.
const LEADER_PATIENCE: Duration = Duration::from_secs(30);
const RETRY_PAUSE: Duration = Duration::from_millis(100);
/// How long one question about an upload waits. A node's answer to HEAD must come before its client gives up.
const STORED_PATIENCE: Duration = Duration::from_secs(3);

/// A file that its sender may be told is stored.
pub(crate) struct StoredUpload {
    pub(crate) etag: Option<HeaderValue>,
    /// See [`tus::COPIES`].
    pub(crate) copies: u32,
}

pub(crate) struct ProxiedUpload {
    pub(crate) app: Arc<App>,
    /// URL of the upload on its node.
    pub(crate) url: String,
    pub(crate) token: Option<HeaderValue>,
    pub(crate) id: MaterialId,
    pub(crate) length: Option<u64>,
}

impl ProxiedUpload {
    /// Sends the body and waits until the file is stored, and so visible under its key.
    pub(crate) async fn run<S, E>(self, body: S) -> Result<StoredUpload, Problem>
    where
        S: Stream<Item = Result<Bytes, E>> + Send + 'static,
        E: Into<Box<dyn std::error::Error + Send + Sync>> + Send + 'static,
    {
        let (received, has_ended) = (Arc::new(AtomicU64::new(0)), Arc::new(AtomicBool::new(false)));
        let (counted, ended) = (Arc::clone(&received), Arc::clone(&has_ended));
        let end = futures_util::stream::poll_fn(move |_| {
            ended.store(true, Ordering::Release);
            std::task::Poll::Ready(None)
        });
        let counting = move |bytes: &Bytes| {
            counted.fetch_add(bytes.len() as u64, Ordering::Relaxed);
        };
        let body = reqwest::Body::wrap_stream(body.inspect_ok(counting).chain(end));
        let sent = match self.patch(0, self.length, None, body).await {
            Ok(_) if self.length.is_none() => {
                let total = received.load(Ordering::Relaxed);
                self.patch(total, Some(0), Some(total), reqwest::Body::default()).await
            }
            sent => sent,
        };
        let etag = match sent {
            Ok(etag) => etag,
            // The body was not read to the end, so the upload can never complete.
            Err(problem) if !has_ended.load(Ordering::Acquire) => {
                self.abort().await;
                return Err(problem);
            }
            // Only the answer may be lost.
            Err(problem) if problem.code == Code::Unavailable => None,
            Err(problem) => return Err(problem),
        };
        Ok(StoredUpload { etag, copies: self.app.wait_until_stored(&self.id).await? })
    }

    fn base_headers(&self) -> HeaderMap {
        let version = [(HeaderName::from_static(tus::RESUMABLE), HeaderValue::from_static(tus::VERSION))];
        HeaderMap::from_iter(version.into_iter().chain(self.token.clone().map(|token| (header::AUTHORIZATION, token))))
    }

    /// Sends one tus PATCH. Returns the ETag if the node already knows it.
    async fn patch(
        &self,
        offset: u64,
        length: Option<u64>,
        upload_length: Option<u64>,
        body: reqwest::Body,
    ) -> Result<Option<HeaderValue>, Problem> {
        let mut headers = self.base_headers();
        headers.insert(header::CONTENT_TYPE, HeaderValue::from_static(tus::PATCH_TYPE));
        headers.insert(tus::OFFSET, HeaderValue::from(offset));
        headers.extend(length.map(|length| (header::CONTENT_LENGTH, HeaderValue::from(length))));
        headers.extend(
            upload_length.map(|upload_length| (HeaderName::from_static(tus::LENGTH), HeaderValue::from(upload_length))),
        );
        let peers = self.app.group.peers();
        match peers.proxy_request(Method::PATCH, &self.url).headers(headers).body(body).send().await {
            Ok(response) if response.status().is_success() => Ok(response.headers().get(header::ETAG).cloned()),
            Ok(response) => {
                let status = response.status();
                let invalid_response = |_| Problem::new(Code::Unavailable, format!("the node returned {status}"));
                Err(response.json::<Problem>().await.unwrap_or_else(invalid_response))
            }
            Err(error) => {
                // The URL may contain a token.
                let error = error.without_url();
                tracing::debug!(%error, material = %self.id, "forwarding an upload was interrupted");
                Err(Problem::new(Code::Unavailable, "the file did not reach its node completely: send it again"))
            }
        }
    }

    async fn abort(&self) {
        let peers = self.app.group.peers();
        let abort =
            peers.proxy_request(Method::DELETE, &self.url).headers(self.base_headers()).timeout(RESPONSE_TIMEOUT);
        if let Err(error) = abort.send().await {
            let error = error.without_url();
            tracing::debug!(%error, material = %self.id, "cannot abort an interrupted upload; its node or the leader ends it");
        }
    }
}

impl App {
    /// Waits for as long as the upload may still be stored, and returns its number of copies.
    pub(crate) async fn wait_until_stored(&self, id: &MaterialId) -> Result<u32, Problem> {
        let mut answered_at = Instant::now();
        loop {
            match self.ask_leader_until_stored(id).await {
                Ok(located) => match located.stored_copies() {
                    Some(copies) => return Ok(copies),
                    None => answered_at = Instant::now(),
                },
                Err(problem) if problem.code == Code::NotFound => {
                    return Err(Problem::new(Code::Gone, format!("{id} was deleted meanwhile")));
                }
                Err(problem) if problem.code == Code::Unavailable || !problem.is_retryable() => return Err(problem),
                Err(_) if answered_at.elapsed() >= LEADER_PATIENCE => {
                    let detail =
                        format!("the file has arrived as {id}, but the coordinators have not confirmed it yet");
                    return Err(Problem::new(Code::Unavailable, detail));
                }
                Err(_) => {}
            }
            tokio::time::sleep(RETRY_PAUSE).await;
        }
    }

    /// Answers [`LocateQuery::until_stored`](microtome_proto::internal::LocateQuery::until_stored) on the leader.
    pub(crate) async fn located_when_stored(&self, id: &MaterialId) -> Result<Located, Problem> {
        self.group.linearize_by_lease().await?;
        let copies = self.control.until_stored(id, STORED_PATIENCE).await?.copies();
        Ok(Located { is_awaited: copies.is_none(), has_two_copies: copies == Some(2), ..Located::default() })
    }

    async fn ask_leader_until_stored(&self, id: &MaterialId) -> Result<Located, Problem> {
        let raft::Leader::Other(_, url) = self.group.leader() else { return self.located_when_stored(id).await };
        let peers = self.group.peers();
        let request =
            peers.call_coordinator(Method::GET, &format!("{url}/internal/v1/materials/{id}?until_stored=true"));
        let no_leader = |error: reqwest::Error| Problem::new(Code::NoLeader, error.without_url().to_string());
        let response = request.timeout(RESPONSE_TIMEOUT).send().await.map_err(no_leader)?;
        if response.status().is_success() {
            response.json().await.map_err(no_leader)
        } else {
            Err(response.json::<Problem>().await.map_err(no_leader)?)
        }
    }
}
