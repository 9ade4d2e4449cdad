//! Streams upload data through the coordinator to the receiving node.

use super::App;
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
const ANSWER_WITHIN: Duration = Duration::from_secs(10);
/// How long to wait for a completed upload to appear in the cluster state.
const HEARD_WITHIN: Duration = Duration::from_secs(30);
const LOOK_EVERY: Duration = Duration::from_millis(100);

pub(super) struct Transfer {
    pub(super) app: Arc<App>,
    /// URL of the upload on its node.
    pub(super) url: String,
    pub(super) token: Option<HeaderValue>,
    pub(super) id: MaterialId,
    pub(super) length: Option<u64>,
}

impl Transfer {
    /// Sends the body and waits until the file is visible under its key. Returns its ETag.
    pub(super) async fn run<S, E>(self, body: S) -> Result<Option<HeaderValue>, Problem>
    where
        S: Stream<Item = Result<Bytes, E>> + Send + 'static,
        E: Into<Box<dyn std::error::Error + Send + Sync>> + Send + 'static,
    {
        let (came, has_ended) = (Arc::new(AtomicU64::new(0)), Arc::new(AtomicBool::new(false)));
        let (counted, ended) = (Arc::clone(&came), Arc::clone(&has_ended));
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
                let whole = came.load(Ordering::Relaxed);
                self.patch(whole, Some(0), Some(whole), reqwest::Body::default()).await
            }
            sent => sent,
        };
        let etag = match sent {
            Ok(etag) => etag,
            // The body was not read to the end, so the upload can never complete.
            Err(problem) if !has_ended.load(Ordering::Acquire) => {
                self.end().await;
                return Err(problem);
            }
            Err(problem) if problem.code == Code::Unavailable => None,
            Err(problem) => return Err(problem),
        };
        self.heard().await?;
        Ok(etag)
    }

    fn asking(&self) -> HeaderMap {
        let spoken = [(HeaderName::from_static(tus::RESUMABLE), HeaderValue::from_static(tus::VERSION))];
        HeaderMap::from_iter(spoken.into_iter().chain(self.token.clone().map(|token| (header::AUTHORIZATION, token))))
    }

    /// Sends one tus PATCH. Returns the ETag if the node already knows it.
    async fn patch(
        &self,
        offset: u64,
        length: Option<u64>,
        told: Option<u64>,
        body: reqwest::Body,
    ) -> Result<Option<HeaderValue>, Problem> {
        let mut headers = self.asking();
        headers.insert(header::CONTENT_TYPE, HeaderValue::from_static(tus::PATCH_TYPE));
        headers.insert(tus::OFFSET, HeaderValue::from(offset));
        headers.extend(length.map(|length| (header::CONTENT_LENGTH, HeaderValue::from(length))));
        headers.extend(told.map(|told| (HeaderName::from_static(tus::LENGTH), HeaderValue::from(told))));
        let peers = self.app.group.peers();
        match peers.pass_on(Method::PATCH, &self.url).headers(headers).body(body).send().await {
            Ok(answer) if answer.status().is_success() => Ok(answer.headers().get(header::ETAG).cloned()),
            Ok(answer) => {
                let status = answer.status();
                let unread = |_| Problem::new(Code::Unavailable, format!("the node returned {status}"));
                Err(answer.json::<Problem>().await.unwrap_or_else(unread))
            }
            Err(error) => {
                // The URL may contain a token.
                let error = error.without_url();
                tracing::debug!(%error, material = %self.id, "forwarding an upload was interrupted");
                Err(Problem::new(Code::Unavailable, "the file did not reach its node completely: send it again"))
            }
        }
    }

    async fn end(&self) {
        let peers = self.app.group.peers();
        let end = peers.pass_on(Method::DELETE, &self.url).headers(self.asking()).timeout(ANSWER_WITHIN);
        if let Err(error) = end.send().await {
            let error = error.without_url();
            tracing::debug!(%error, material = %self.id, "cannot abort an interrupted upload; it will expire");
        }
    }

    /// Waits until the cluster state has the replica. From then on, readers of the key get this file.
    async fn heard(&self) -> Result<(), Problem> {
        let until = Instant::now() + HEARD_WITHIN;
        loop {
            match self.app.located_anywhere(&self.id).await {
                Ok(located) if located.receiving.is_none() => return Ok(()),
                Err(problem) if problem.code == Code::NotFound => {
                    return Err(Problem::new(Code::Gone, format!("{} was deleted meanwhile", self.id)));
                }
                _ if Instant::now() >= until => {
                    let detail = format!("the file has arrived as {}, but the coordinators have not confirmed it yet", self.id);
                    return Err(Problem::new(Code::Unavailable, detail));
                }
                _ => tokio::time::sleep(LOOK_EVERY).await,
            }
        }
    }
}

impl App {
    /// Locates a material through the current leader.
    async fn located_anywhere(&self, id: &MaterialId) -> Result<Located, Problem> {
        let crate::raft::Leader::Other(_, url) = self.group.leader() else { return self.located(id).await };
        let peers = self.group.peers();
        let request = peers.call(Method::GET, &format!("{url}/internal/v1/materials/{id}"));
        let silent = |error: reqwest::Error| Problem::new(Code::NoLeader, error.without_url().to_string());
        let answer = request.timeout(ANSWER_WITHIN).send().await.map_err(silent)?;
        match answer.status().is_success() {
            true => answer.json().await.map_err(silent),
            false => Err(answer.json::<Problem>().await.map_err(silent)?),
        }
    }
}
