//! Resumable upload using tus 1.0: one long PATCH from the node's offset, repeated after every interruption.

use crate::{
    Client, ClientError, Source,
    proxy_errors::foreign_answer,
    transport::{Call, origin, parse_problem, retry_pause},
    upload_move::{Moving, NODE_IS_AWAY, NodeNews},
    upload_source::{SourceReader, check_unchanged},
};
use microtome_proto::{
    Code, MaterialId,
    limits::SMALL_UPLOAD_MAX,
    material::{CreateMaterial, Material, MaterialState, ReplicaState},
    tus, wording,
};
use reqwest::{
    Method, Response, StatusCode, Url,
    header::{CONTENT_LENGTH, CONTENT_TYPE, HeaderMap, HeaderName, HeaderValue},
};
use std::{
    str::FromStr,
    sync::Arc,
    time::{Duration, Instant},
};

/// Time without progress after which an upload fails, for example while its node is down.
const STANDSTILL_MAX: Duration = Duration::from_secs(120);
/// Time after which a connection that accepts no data is considered stalled.
const STALL_MAX: Duration = Duration::from_secs(30);
/// Time for the node to sync and verify the file, including the operator's check. After it, the request is retried.
const FINISH_TIMEOUT: Duration = Duration::from_secs(900);
/// Timeout of status requests between attempts.
const STATUS_TIMEOUT: Duration = Duration::from_secs(5);
/// Bytes in a request, after a proxy has refused more. These fit the usual limits of 100 MB, 10 MB and 1 MB.
const SHORTER_REQUESTS: [u64; 3] = [64_000_000, 8_000_000, 1_000_000];
const PROGRESS_INTERVAL: Duration = Duration::from_millis(100);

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

/// How an upload was acknowledged.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Acknowledged {
    /// With the copies that it asks for at once: two, or one if its population, its space or the cluster says so.
    AsWanted,
    /// With one copy, because no other node could take it.
    WithOneCopy,
}

/// An upload in progress.
pub struct Upload<'a> {
    client: &'a Client,
    material: MaterialId,
    url: String,
    source: Arc<dyn Source>,
    size: u64,
    durable: u64,
    /// Where to go on without asking the node, which refuses a wrong offset.
    assumed_offset: Option<u64>,
    awaits_second_copy: bool,
    acknowledged: Acknowledged,
    standstill_max: Duration,
    /// The furthest byte that was sent to the present node.
    furthest: u64,
    request_len_max: u64,
    moving: Option<Moving<'a>>,
    progress: &'a (dyn Fn(Progress) + Send + Sync),
}

/// Why an attempt ended before the upload was complete.
enum UploadInterruption {
    /// Retrying cannot help.
    Fatal(ClientError),
    /// Fetch the offset again and continue immediately.
    RetryNow,
    /// Retry after a delay.
    RetryLater(String),
}

/// The status of an upload according to the cluster.
enum UploadStatus {
    /// The upload has completed.
    Complete,
    /// The upload has a new URL.
    Moved,
    /// Neither completed nor moved.
    Unchanged,
    /// The cluster could not be queried.
    Unknown,
}

impl From<ClientError> for UploadInterruption {
    fn from(error: ClientError) -> Self {
        match error {
            ClientError::Unreachable { cause, .. } => Self::RetryLater(cause),
            ClientError::Problem(problem) if problem.is_retryable() => Self::RetryLater(problem.to_string()),
            other => Self::Fatal(other),
        }
    }
}

impl Client {
    /// Sends all `len` bytes of a new upload in one request, without resuming. Returns the number of its
    /// [copies](tus::COPIES), or `None` from a node of version 0.9.0, which may answer before the file is stored.
    ///
    /// # Errors
    /// Fails if the body ends early, or the node does not store it.
    pub async fn upload_once(&self, url: &str, len: u64, body: reqwest::Body) -> Result<Option<u32>, ClientError> {
        let broken = |error| ClientError::Unreachable { servers: url.to_owned(), cause: self.failure_cause(&error) };
        let target = self.reachable(self.address(url)?).await;
        let response = self.patch_request(target, 0, len)?.body(body).send().await.map_err(broken)?;
        if let Some(cause) = self.answer_of_proxy(&response) {
            return Err(ClientError::Unreachable { servers: url.to_owned(), cause });
        }
        let (status, headers) = (response.status(), response.headers().clone());
        if let Some(what) = foreign_answer(status, &headers) {
            return Err(ClientError::protocol(&origin(response.url()), what));
        }
        if status.is_success() {
            return Ok(number(&headers, tus::COPIES));
        }
        let problem = parse_problem(status, &headers, &response.bytes().await.map_err(broken)?, url);
        Err(problem.map_or_else(|| ClientError::protocol(url, format!("the status {status}")), ClientError::Problem))
    }

    fn patch_request(&self, url: Url, offset: u64, len: u64) -> Result<reqwest::RequestBuilder, ClientError> {
        let request = self.request(Method::PATCH, url)?.header(tus::RESUMABLE, VERSION).header(tus::OFFSET, offset);
        Ok(request.header(CONTENT_TYPE, tus::PATCH_TYPE).header(CONTENT_LENGTH, len))
    }

    /// Uploads the content of a new material. Returns once the cluster has acknowledged it. Resumes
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
            Some(upload) => upload.finish().await.map(drop),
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
        client: &'a Client,
        material: &Material,
        source: Arc<dyn Source>,
        progress: &'a (dyn Fn(Progress) + Send + Sync),
    ) -> Result<Option<Self>, ClientError> {
        let Some(url) = material.upload_url.as_deref() else { return Ok(None) };
        // Requests have the client's own token. A ticket in the address would end up in errors and logs.
        let url = url.split_once('?').map_or(url, |(address, _)| address).to_owned();
        let size = source.size();
        if size != material.size {
            return Err(ClientError::SourceChanged { name: source.name(), expected: material.size });
        }
        let standstill_max = STANDSTILL_MAX;
        let is_small = (1..=SMALL_UPLOAD_MAX).contains(&size);
        let assumed_offset = if has_all_bytes(material) { Some(size) } else { is_small.then_some(0) };
        Ok(Some(Self {
            client,
            material: material.id.clone(),
            url,
            source,
            size,
            durable: 0,
            assumed_offset,
            awaits_second_copy: material.awaits_second_copy,
            acknowledged: Acknowledged::AsWanted,
            standstill_max,
            furthest: 0,
            request_len_max: u64::MAX,
            moving: None,
            progress,
        }))
    }

    /// Sets how long the upload may make no progress before it fails. The default is two minutes.
    #[must_use]
    pub fn with_standstill_max(mut self, standstill_max: Duration) -> Self {
        self.standstill_max = standstill_max;
        self
    }

    /// Lets the upload begin again on another node if its own stays away. `wishes` is the request that created the
    /// material: a node, zone or label that it demands still counts.
    ///
    /// `on_news` returns whether to go on. If not, the upload ends with [`ClientError::UploadStopped`].
    #[must_use]
    pub fn moving(mut self, wishes: &'a CreateMaterial, on_news: &'a (dyn Fn(NodeNews) -> bool + Send + Sync)) -> Self {
        self.moving = Some(Moving { wishes, on_news, last: None });
        self
    }

    /// Sends the remaining bytes.
    ///
    /// # Errors
    /// See [`Client::upload`].
    pub async fn finish(mut self) -> Result<Acknowledged, ClientError> {
        let mut failures = 0;
        let mut standstill = Duration::ZERO;
        loop {
            let before = (self.durable, self.furthest);
            let start = Instant::now();
            let mut cause = match self.resume().await {
                Ok(()) => return Ok(self.acknowledged),
                Err(UploadInterruption::Fatal(error)) if self.awaits_new_token(&error).await => error.to_string(),
                Err(UploadInterruption::Fatal(error)) => return Err(error),
                Err(UploadInterruption::RetryNow) => {
                    "the node did not accept data at the offset that it reported".to_owned()
                }
                Err(UploadInterruption::RetryLater(cause)) => cause,
            };
            let mut is_hopeful = self.durable > before.0 || self.furthest > before.1;
            if is_hopeful {
                failures = 0;
            }
            tracing::debug!(url = self.url, offset = self.durable, cause, "upload interrupted, resuming");
            tokio::time::sleep(retry_pause(failures)).await;
            failures += 1;
            if matches!(self.refresh_status().await, UploadStatus::Complete) {
                return Ok(self.acknowledged);
            }
            if let Some(moving) = &mut self.moving {
                match moving.ask(self.client, &self.material).await {
                    Ok((url, news)) => {
                        self.url = url;
                        is_hopeful |= news.is_some();
                        if news == Some(NodeNews::Moved) {
                            self.assumed_offset = None;
                            self.durable = 0;
                            self.furthest = 0;
                        }
                        if !moving.report(news) {
                            return Err(self.stopped(NODE_IS_AWAY.to_owned()));
                        }
                    }
                    Err(ClientError::Problem(problem)) => {
                        cause = format!("{cause}, and no other node can take over: {}", problem.detail);
                    }
                    Err(_) => {}
                }
            }
            // An attempt that took longer includes a pause of the computer, which says nothing about the node.
            standstill = if is_hopeful { Duration::ZERO } else { standstill + start.elapsed().min(STALL_MAX) };
            if !is_hopeful && standstill >= self.standstill_max {
                return Err(self.stopped(cause));
            }
        }
    }

    fn stopped(self, cause: String) -> ClientError {
        ClientError::UploadStopped { url: self.url, offset: self.durable, cause }
    }

    /// Whether a refusal may only mean that the token has expired during a pause. The answer to HEAD gives no reason.
    async fn awaits_new_token(&self, error: &ClientError) -> bool {
        if self.furthest == 0 || !matches!(error.code(), Some(Code::Unauthorized | Code::TokenExpired)) {
            return false;
        }
        match self.client.with_deadline(STATUS_TIMEOUT).material(&self.material).await {
            Ok(_) => true,
            Err(error) => matches!(error.code(), None | Some(Code::TokenExpired)),
        }
    }

    /// Fetches the offset, then sends the rest.
    async fn resume(&mut self) -> Result<(), UploadInterruption> {
        let mut tries = 0;
        loop {
            let Some(durable) = self.fetch_offset().await? else { return Ok(()) };
            self.durable = durable;
            self.report_progress(durable);
            // Do not append data from a changed file to what was already sent. A small file is checked as it is read.
            if durable < self.size && self.size > SMALL_UPLOAD_MAX {
                self.check_source().await?;
            }
            // Send a PATCH even if no bytes are left. The node may have been killed before it turned the upload into a
            // replica, and only the response to a PATCH acknowledges that.
            match self.patch().await {
                Ok(offset) => {
                    let advanced = offset > self.durable;
                    self.durable = offset;
                    self.report_progress(offset);
                    if offset == self.size {
                        return Ok(());
                    }
                    if !advanced {
                        return Err(UploadInterruption::RetryLater("the node accepted no data".to_owned()));
                    }
                }
                Err(UploadInterruption::RetryNow) if tries < 3 => tries += 1,
                Err(other) => return Err(other),
            }
        }
    }

    /// Returns the node's durable offset, or `None` if the upload has already completed.
    async fn fetch_offset(&mut self) -> Result<Option<u64>, UploadInterruption> {
        if let Some(offset) = self.assumed_offset.take() {
            return Ok(Some(offset));
        }
        let call = Call::new(Method::HEAD, "").at(&self.url).header(name(tus::RESUMABLE), VERSION).once();
        match self.client.with_deadline(STATUS_TIMEOUT).send(&call).await {
            Ok(response) => {
                let offset = number::<u64>(&response.headers, tus::OFFSET).filter(|offset| *offset <= self.size);
                let missing = || ClientError::protocol(&response.server, "a missing or out-of-range Upload-Offset");
                Ok(Some(offset.ok_or_else(missing)?))
            }
            Err(error) if matches!(error.code(), Some(Code::NotFound | Code::Gone)) => {
                match self.refresh_status().await {
                    UploadStatus::Complete => Ok(None),
                    UploadStatus::Moved => Err(UploadInterruption::RetryNow),
                    UploadStatus::Unchanged => {
                        Err(UploadInterruption::Fatal(ClientError::UploadGone { url: self.url.clone() }))
                    }
                    UploadStatus::Unknown => Err(UploadInterruption::RetryLater(
                        "no coordinator is available to locate the upload".to_owned(),
                    )),
                }
            }
            // The relay says this for a node that does not answer, and the answer to HEAD has no details.
            Err(error) if error.code() == Some(Code::Locked) => {
                Err(UploadInterruption::RetryLater("its node is busy, or does not answer the coordinator".to_owned()))
            }
            Err(error) => Err(error.into()),
        }
    }

    async fn check_source(&self) -> Result<(), UploadInterruption> {
        let source = Arc::clone(&self.source);
        let checking = tokio::task::spawn_blocking(move || check_unchanged(&*source));
        match checking.await {
            Ok(checked) => checked.map_err(UploadInterruption::Fatal),
            Err(error) => Err(UploadInterruption::RetryLater(error.to_string())),
        }
    }

    /// Queries the upload's status and updates its URL, since the node's address may have changed.
    async fn refresh_status(&mut self) -> UploadStatus {
        let material = match self.client.with_deadline(STATUS_TIMEOUT).material(&self.material).await {
            Ok(material) => material,
            Err(error) if matches!(error.code(), Some(Code::NotFound | Code::Gone)) => return UploadStatus::Unchanged,
            Err(_) => return UploadStatus::Unknown,
        };
        // HEAD would only say 423. An empty PATCH waits, and its error names the cause.
        if has_all_bytes(&material) {
            self.assumed_offset = Some(self.size);
        }
        match material.upload_url {
            Some(url) if url != self.url => {
                self.url = url;
                UploadStatus::Moved
            }
            None if material.blake3.is_some() && material.state != MaterialState::Deleting => {
                let copies = material.replicas.iter().filter(|replica| replica.state == ReplicaState::Verified).count();
                // A repeat's id leads to its original, which may still lack its second copy.
                if self.awaits_second_copy && copies < 2 && !material.accepted_with_one_copy {
                    return UploadStatus::Unchanged;
                }
                self.note_copies(Some(copies));
                UploadStatus::Complete
            }
            _ => UploadStatus::Unchanged,
        }
    }

    /// A node of version 0.9.0 does not give the number, and answers with one copy.
    fn note_copies(&mut self, copies: Option<usize>) {
        if self.awaits_second_copy && copies.is_none_or(|copies| copies < 2) {
            self.acknowledged = Acknowledged::WithOneCopy;
        }
    }

    /// Sends as much as one request may have, and returns the new offset.
    async fn patch(&mut self) -> Result<u64, UploadInterruption> {
        let url = self.client.reachable(self.client.address(&self.url)?).await;
        let left = (self.size - self.durable).min(self.request_len_max);
        let (reader, body) = SourceReader::start(&self.source, self.durable..self.durable + left);
        let request = self.client.patch_request(url.clone(), self.durable, left)?.body(body);
        let response = self.watch(request.send(), &reader, left).await;
        self.furthest = self.furthest.max(self.durable + reader.consumed());
        if let Some(error) = reader.failure() {
            return Err(UploadInterruption::Fatal(error));
        }
        let response = response?;
        if let Some(answer) = self.client.answer_of_proxy(&response) {
            return Err(UploadInterruption::RetryLater(answer));
        }
        if let Some(target) = self.client.redirect(&url, &response) {
            self.url = target?.into();
            return Err(UploadInterruption::RetryNow);
        }
        if response.status().is_success() {
            let offset = number::<u64>(response.headers(), tus::OFFSET).filter(|offset| *offset <= self.size);
            if offset == Some(self.size) {
                self.note_copies(number(response.headers(), tus::COPIES));
            }
            return offset.ok_or_else(|| {
                UploadInterruption::Fatal(ClientError::protocol(&self.url, "a missing or out-of-range Upload-Offset"))
            });
        }
        if response.status() == StatusCode::PAYLOAD_TOO_LARGE
            && !response.headers().contains_key(tus::RESUMABLE)
            && let Some(shorter) = SHORTER_REQUESTS.into_iter().find(|len| *len < left)
        {
            self.request_len_max = shorter;
            return Err(UploadInterruption::RetryNow);
        }
        Err(self.classify_error(response).await)
    }

    /// Waits for the response while reporting progress and detecting a stalled connection.
    async fn watch(
        &self,
        response: impl Future<Output = reqwest::Result<Response>>,
        reader: &SourceReader,
        left: u64,
    ) -> Result<Response, UploadInterruption> {
        let mut response = std::pin::pin!(response);
        let mut tick = tokio::time::interval(PROGRESS_INTERVAL);
        let (mut consumed, mut last_progress) = (0, Instant::now());
        loop {
            tokio::select! {
                answer = &mut response => {
                    return answer.map_err(|error| UploadInterruption::RetryLater(self.client.failure_cause(&error)));
                }
                _ = tick.tick() => {}
            }
            let now = reader.consumed();
            if now > consumed {
                (consumed, last_progress) = (now, Instant::now());
                self.report_progress(self.durable + consumed);
            }
            let limit = if consumed == left { FINISH_TIMEOUT } else { STALL_MAX };
            if last_progress.elapsed() > limit {
                let cause = format!("no progress for {}", wording::period(limit.as_secs()));
                return Err(UploadInterruption::RetryLater(cause));
            }
        }
    }

    async fn classify_error(&self, mut response: Response) -> UploadInterruption {
        let server = origin(response.url());
        let (status, headers) = (response.status(), std::mem::take(response.headers_mut()));
        let body = tokio::time::timeout(STATUS_TIMEOUT, response.bytes()).await;
        let body = body.ok().and_then(Result::ok).unwrap_or_default();
        match parse_problem(status, &headers, &body, &server) {
            Some(problem) if problem.code == Code::OffsetMismatch => UploadInterruption::RetryNow,
            // Fetching the offset distinguishes a deleted upload from a finished one.
            Some(problem) if matches!(problem.code, Code::NotFound | Code::Gone) => UploadInterruption::RetryNow,
            Some(problem) => ClientError::Problem(problem).into(),
            None if status == StatusCode::CONFLICT => UploadInterruption::RetryNow,
            None if status.is_server_error() => UploadInterruption::RetryLater(status.to_string()),
            None => UploadInterruption::Fatal(ClientError::protocol(&self.url, format!("the status {status}"))),
        }
    }

    fn report_progress(&self, sent: u64) {
        (self.progress)(Progress { sent, durable: self.durable, size: self.size });
    }
}

/// Whether an upload only waits for its check or its second copy.
fn has_all_bytes(material: &Material) -> bool {
    material.has_arrived || material.replicas.iter().any(|replica| replica.check.is_some())
}

const VERSION: HeaderValue = HeaderValue::from_static(tus::VERSION);

fn name(header: &'static str) -> HeaderName {
    HeaderName::from_static(header)
}

fn number<T: FromStr>(headers: &HeaderMap, name: &str) -> Option<T> {
    headers.get(name)?.to_str().ok()?.parse().ok()
}
