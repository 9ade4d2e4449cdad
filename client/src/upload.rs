//! Resumable upload using tus 1.0: one long PATCH from the node's offset, repeated after every interruption.

use crate::{
    ClientError, Cluster, Source,
    backoff::Backoff,
    error::cause,
    source::{Reading, check_unchanged},
    transport::{Call, problem_in},
};
use microtome_proto::{
    Code, MaterialId,
    material::{Material, MaterialState},
    tus,
};
use reqwest::{
    Method, Response, StatusCode,
    header::{CONTENT_LENGTH, CONTENT_TYPE, HeaderMap, HeaderName, HeaderValue},
};
use std::{
    sync::Arc,
    time::{Duration, Instant},
};

/// Time without progress after which an upload fails, for example while its node is down.
const STANDSTILL_MAX: Duration = Duration::from_secs(120);
/// Time after which a connection that accepts no data is considered stalled.
const STALL_MAX: Duration = Duration::from_secs(30);
/// Time for the node to sync and verify the file, including the operator's check. After it, the request is retried.
const FINISH_WITHIN: Duration = Duration::from_secs(900);
/// Timeout of status requests between attempts.
const QUESTION_WITHIN: Duration = Duration::from_secs(5);
const PROGRESS_EVERY: Duration = Duration::from_millis(100);

/// Progress of an upload.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Progress {
    /// Bytes sent, including unacknowledged ones.
    pub sent: u64,
    /// Bytes that the node has acknowledged as durable.
    pub durable: u64,
    /// Total length in bytes.
    pub size: u64,
}

/// An upload in progress.
pub struct Upload<'a> {
    cluster: &'a Cluster,
    material: MaterialId,
    url: String,
    source: Arc<dyn Source>,
    size: u64,
    durable: u64,
    standstill_max: Duration,
    progress: &'a (dyn Fn(Progress) + Send + Sync),
}

/// Why an attempt ended before the upload was complete.
enum Interrupted {
    /// Retrying cannot help.
    ForGood(ClientError),
    /// Fetch the offset again and continue immediately.
    GoOn,
    /// Retry after a delay.
    Later(String),
}

/// The status of an upload according to the cluster.
enum Standing {
    /// The upload has completed.
    Whole,
    /// The upload has a new URL.
    Moved,
    /// Neither completed nor moved.
    Same,
    /// The cluster could not be queried.
    Unknown,
}

impl From<ClientError> for Interrupted {
    fn from(error: ClientError) -> Self {
        match error {
            ClientError::Unreachable { cause, .. } => Self::Later(cause),
            ClientError::Problem(problem) if problem.is_retryable() => Self::Later(problem.to_string()),
            other => Self::ForGood(other),
        }
    }
}

impl Cluster {
    /// Uploads the content of a new material. Returns once it is durable and verified on a node. Resumes
    /// after a lost connection and after a restart of the node.
    ///
    /// # Errors
    /// [`ClientError::UploadGone`], [`ClientError::UploadStopped`], [`ClientError::SourceChanged`], or a problem such
    /// as `hash_mismatch`.
    pub async fn upload(
        &self,
        material: &Material,
        source: Arc<dyn Source>,
        progress: &(dyn Fn(Progress) + Send + Sync),
    ) -> Result<(), ClientError> {
        match Upload::new(self, material, source, progress)? {
            Some(upload) => upload.finish().await,
            None => Ok(()),
        }
    }
}

impl<'a> Upload<'a> {
    /// Prepares an upload. Returns `None` if the cluster already has the content.
    ///
    /// # Errors
    /// [`ClientError::SourceChanged`] if the source's length differs from the material's.
    pub fn new(
        cluster: &'a Cluster,
        material: &Material,
        source: Arc<dyn Source>,
        progress: &'a (dyn Fn(Progress) + Send + Sync),
    ) -> Result<Option<Self>, ClientError> {
        let Some(url) = material.upload_url.clone() else { return Ok(None) };
        let size = source.size();
        if size != material.size {
            return Err(ClientError::SourceChanged { name: source.name(), expected: material.size });
        }
        let material = material.id.clone();
        let standstill_max = STANDSTILL_MAX;
        Ok(Some(Self { cluster, material, url, source, size, durable: 0, standstill_max, progress }))
    }

    /// Sets how long the upload may make no progress before it fails. The default is two minutes.
    #[must_use]
    pub fn with_standstill_max(mut self, standstill_max: Duration) -> Self {
        self.standstill_max = standstill_max;
        self
    }

    /// Sends the remaining bytes.
    ///
    /// # Errors
    /// See [`Client::upload`].
    pub async fn finish(mut self) -> Result<(), ClientError> {
        let mut backoff = Backoff::new();
        let mut moved = Instant::now();
        loop {
            let before = self.durable;
            let cause = match self.go_on().await {
                Ok(()) => return Ok(()),
                Err(Interrupted::ForGood(error)) => return Err(error),
                Err(Interrupted::GoOn) => "the node did not accept data at the offset that it reported".to_owned(),
                Err(Interrupted::Later(cause)) => cause,
            };
            if self.durable > before {
                (moved, backoff) = (Instant::now(), Backoff::new());
            }
            if moved.elapsed() >= self.standstill_max {
                return Err(ClientError::UploadStopped { url: self.url, offset: self.durable, cause });
            }
            tracing::debug!(url = self.url, offset = self.durable, cause, "upload interrupted, resuming");
            tokio::time::sleep(backoff.next()).await;
            if matches!(self.look_again().await, Standing::Whole) {
                return Ok(());
            }
        }
    }

    /// Fetches the offset, then sends the rest.
    async fn go_on(&mut self) -> Result<(), Interrupted> {
        let mut tries = 0;
        loop {
            let Some(durable) = self.ask_offset().await? else { return Ok(()) };
            self.durable = durable;
            self.tell(durable);
            // Do not append data from a changed file to what was already sent.
            if durable < self.size {
                self.check_source().await?;
            }
            // Send a PATCH even if no bytes are left. The node may have been killed before it turned the upload into a
            // replica, and only the response to a PATCH acknowledges that.
            match self.patch().await {
                Ok(offset) => {
                    let taken = offset > self.durable;
                    self.durable = offset;
                    self.tell(offset);
                    if offset == self.size {
                        return Ok(());
                    }
                    if !taken {
                        return Err(Interrupted::Later("the node accepted no data".to_owned()));
                    }
                }
                Err(Interrupted::GoOn) if tries < 3 => tries += 1,
                Err(other) => return Err(other),
            }
        }
    }

    /// Returns the node's durable offset, or `None` if the upload has already completed.
    async fn ask_offset(&mut self) -> Result<Option<u64>, Interrupted> {
        let call = Call::new(Method::HEAD, "").at(&self.url).header(name(tus::RESUMABLE), VERSION);
        match self.cluster.with_deadline(QUESTION_WITHIN).send(&call).await {
            Ok(answer) => {
                let offset = number(&answer.headers, tus::OFFSET).filter(|offset| *offset <= self.size);
                let missing = || ClientError::protocol(&answer.server, "a missing or out-of-range Upload-Offset");
                Ok(Some(offset.ok_or_else(missing)?))
            }
            Err(error) if matches!(error.code(), Some(Code::NotFound | Code::Gone)) => match self.look_again().await {
                Standing::Whole => Ok(None),
                Standing::Moved => Err(Interrupted::GoOn),
                Standing::Same => Err(Interrupted::ForGood(ClientError::UploadGone { url: self.url.clone() })),
                Standing::Unknown => Err(Interrupted::Later("no coordinator is available to locate the upload".to_owned())),
            },
            Err(error) => Err(error.into()),
        }
    }

    async fn check_source(&self) -> Result<(), Interrupted> {
        let source = Arc::clone(&self.source);
        let checking = tokio::task::spawn_blocking(move || check_unchanged(&*source));
        match checking.await {
            Ok(checked) => checked.map_err(Interrupted::ForGood),
            Err(error) => Err(Interrupted::Later(error.to_string())),
        }
    }

    /// Queries the upload's status and updates its URL, since the node's address may have changed.
    async fn look_again(&mut self) -> Standing {
        match self.cluster.with_deadline(QUESTION_WITHIN).material(&self.material).await {
            Ok(Material { upload_url: Some(url), .. }) if url != self.url => {
                self.url = url;
                Standing::Moved
            }
            Ok(Material { upload_url: None, blake3: Some(_), state, .. }) if state != MaterialState::Deleting => {
                Standing::Whole
            }
            Ok(_) => Standing::Same,
            Err(error) if matches!(error.code(), Some(Code::NotFound | Code::Gone)) => Standing::Same,
            Err(_) => Standing::Unknown,
        }
    }

    /// Sends everything from the offset in one request and returns the new offset.
    async fn patch(&mut self) -> Result<u64, Interrupted> {
        let url = self.cluster.address(&self.url)?;
        let left = self.size - self.durable;
        let (reading, body) = Reading::start(&self.source, self.durable);
        let mut request = self
            .cluster
            .http()?
            .patch(url.clone())
            .header(tus::RESUMABLE, VERSION)
            .header(tus::OFFSET, self.durable)
            .header(CONTENT_TYPE, tus::PATCH_TYPE)
            .header(CONTENT_LENGTH, left)
            .body(body);
        if let Some(token) = (self.cluster.shared.token)() {
            request = request.bearer_auth(token);
        }
        let response = self.watch(request.send(), &reading, left).await;
        if let Some(error) = reading.failure() {
            return Err(Interrupted::ForGood(error));
        }
        let response = response?;
        if let Some(target) = self.cluster.redirect(&url, &response) {
            self.url = target?.into();
            return Err(Interrupted::GoOn);
        }
        if response.status().is_success() {
            let offset = number(response.headers(), tus::OFFSET).filter(|offset| *offset <= self.size);
            return offset.ok_or_else(|| {
                Interrupted::ForGood(ClientError::protocol(&self.url, "a missing or out-of-range Upload-Offset"))
            });
        }
        Err(self.refusal(response).await)
    }

    /// Waits for the response while reporting progress and detecting a stalled connection.
    async fn watch(
        &self,
        answer: impl Future<Output = reqwest::Result<Response>>,
        reading: &Reading,
        left: u64,
    ) -> Result<Response, Interrupted> {
        let mut answer = std::pin::pin!(answer);
        let mut tick = tokio::time::interval(PROGRESS_EVERY);
        let (mut taken, mut moved) = (0, Instant::now());
        loop {
            tokio::select! {
                answer = &mut answer => return answer.map_err(|error| Interrupted::Later(cause(&error))),
                _ = tick.tick() => {}
            }
            let now = reading.taken();
            if now > taken {
                (taken, moved) = (now, Instant::now());
                self.tell(self.durable + taken);
            }
            let limit = if taken == left { FINISH_WITHIN } else { STALL_MAX };
            if moved.elapsed() > limit {
                return Err(Interrupted::Later(format!("no progress for {} s", limit.as_secs())));
            }
        }
    }

    async fn refusal(&self, mut response: Response) -> Interrupted {
        let (status, headers) = (response.status(), std::mem::take(response.headers_mut()));
        let body = tokio::time::timeout(QUESTION_WITHIN, response.bytes()).await;
        let body = body.ok().and_then(Result::ok).unwrap_or_default();
        match problem_in(status, &headers, &body, &self.url) {
            Some(problem) if problem.code == Code::OffsetMismatch => Interrupted::GoOn,
            // Fetching the offset distinguishes a deleted upload from a finished one.
            Some(problem) if matches!(problem.code, Code::NotFound | Code::Gone) => Interrupted::GoOn,
            Some(problem) => ClientError::Problem(problem).into(),
            None if status == StatusCode::CONFLICT => Interrupted::GoOn,
            None if status.is_server_error() => Interrupted::Later(status.to_string()),
            None => Interrupted::ForGood(ClientError::protocol(&self.url, format!("the status {status}"))),
        }
    }

    fn tell(&self, sent: u64) {
        (self.progress)(Progress { sent, durable: self.durable, size: self.size });
    }
}

const VERSION: HeaderValue = HeaderValue::from_static(tus::VERSION);

fn name(header: &'static str) -> HeaderName {
    HeaderName::from_static(header)
}

fn number(headers: &HeaderMap, name: &str) -> Option<u64> {
    headers.get(name)?.to_str().ok()?.parse().ok()
}
