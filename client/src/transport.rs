//! Sends a request with failover, redirects and retries, until it succeeds, fails permanently or reaches the deadline.
//!
//! Retried requests are safe to repeat: they are read-only, idempotent, or carry an idempotency key.

use crate::{
    ByteStream, Client, ClientError,
    error::{cause, tls_error},
    file_body::FileBody,
    proxy_errors, tls,
};
use bytes::Bytes;
use futures_util::future::BoxFuture;
use microtome_outgoing_http::{diagnose, names::LookupFailed, redirects::stays_in_cluster, retry_delay, root_cause};
use microtome_proto::{
    Code, Problem,
    internal::calls::CallFailure,
    page::{Page, PageQuery},
    text::percent_encoded,
};
use rand::Rng as _;
use reqwest::{
    Method, Response, StatusCode, Url,
    header::{HeaderMap, HeaderName, HeaderValue, SERVER},
};
use serde::{Serialize, de::DeserializeOwned};
use std::{
    fmt::Display,
    time::{Duration, Instant},
};

/// Maximum number of redirects per attempt.
const REDIRECTS_MAX: usize = 5;
/// Time limit for receiving the response headers in one attempt.
const HEADER_TIMEOUT: Duration = Duration::from_secs(15);
const RETRY_DELAY_MIN: Duration = Duration::from_millis(100);
const RETRY_DELAY_MAX: Duration = Duration::from_secs(3);
/// Upper limit for a retry delay requested by a server.
const RETRY_AFTER_MAX: Duration = Duration::from_secs(10);
/// Maximum size of a buffered response, in bytes.
pub(crate) const RESPONSE_LEN_MAX: usize = 64 << 20;
/// Number of internal server errors after which a request fails.
const INTERNAL_TRIES_MAX: u32 = 3;

/// A request that can be repeated.
#[derive(Debug, Clone)]
pub(crate) struct Call {
    method: Method,
    path: String,
    query: Vec<(String, String)>,
    headers: HeaderMap,
    body: Option<Bytes>,
    file: Option<FileBody>,
    at: Option<String>,
    streamed: bool,
    once: bool,
}

/// A successful response.
#[derive(Debug)]
pub(crate) struct CallResponse {
    /// The server that responded, after all redirects.
    pub(crate) server: String,
    pub(crate) status: StatusCode,
    pub(crate) headers: HeaderMap,
    /// The body, unless the call is streamed.
    pub(crate) body: Bytes,
    /// The unread body of a streamed call.
    pub(crate) stream: Option<Response>,
}

impl CallResponse {
    pub(crate) fn json<T: DeserializeOwned>(&self) -> Result<T, ClientError> {
        serde_json::from_slice(&self.body)
            .map_err(|error| ClientError::protocol(&self.server, format!("invalid JSON: {error}")))
    }
}

/// Why an attempt failed, and whether to retry.
struct FailedAttempt {
    error: ClientError,
    retryable: bool,
    /// The name has no address, the server or the proxy has refused, or the TLS handshake failed, so the request never
    /// arrived.
    refused: bool,
    /// Retry delay requested by the server.
    wait: Duration,
    /// The client's deadline cut the attempt short, so the failure says nothing about the server.
    hit_deadline: bool,
}

impl Call {
    pub(crate) fn new(method: Method, path: impl Into<String>) -> Self {
        Self {
            method,
            path: path.into(),
            query: Vec::new(),
            headers: HeaderMap::new(),
            body: None,
            file: None,
            at: None,
            streamed: false,
            once: false,
        }
    }

    pub(crate) fn get(path: impl Into<String>) -> Self {
        Self::new(Method::GET, path)
    }

    pub(crate) fn post(path: impl Into<String>, body: &impl Serialize) -> Result<Self, ClientError> {
        Self::new(Method::POST, path).json(body)
    }

    pub(crate) fn json(mut self, body: &impl Serialize) -> Result<Self, ClientError> {
        let bytes = serde_json::to_vec(body)
            .map_err(|error| ClientError::Io { doing: "write the request as JSON".to_owned(), source: error.into() })?;
        self.body = Some(bytes.into());
        Ok(self.header(reqwest::header::CONTENT_TYPE, HeaderValue::from_static("application/json")))
    }

    pub(crate) fn bytes(self, body: Bytes) -> Self {
        Self { body: Some(body), ..self }
            .header(reqwest::header::CONTENT_TYPE, HeaderValue::from_static("application/octet-stream"))
    }

    pub(crate) fn file(self, file: FileBody) -> Self {
        Self { file: Some(file), ..self }
    }

    pub(crate) fn header(mut self, name: HeaderName, value: HeaderValue) -> Self {
        self.headers.insert(name, value);
        self
    }

    /// Appends a query parameter if `value` is set.
    pub(crate) fn query(mut self, name: &str, value: Option<impl ToString>) -> Self {
        self.query.extend(value.map(|value| (name.to_owned(), value.to_string())));
        self
    }

    /// Sends the request only to this base URL. With an empty path, `base` is the full URL.
    pub(crate) fn at(mut self, base: &str) -> Self {
        self.at = Some(base.to_owned());
        self
    }

    /// Adds a random idempotency key, which makes a create request safe to retry.
    pub(crate) fn idempotent(self) -> Self {
        self.idempotency_key(&format!("{:032x}", rand::rng().random::<u128>()))
    }

    /// Adds the given idempotency key.
    pub(crate) fn idempotency_key(self, key: &str) -> Self {
        match HeaderValue::from_str(key) {
            Ok(value) => self.header(HeaderName::from_static("idempotency-key"), value),
            Err(_) => self,
        }
    }

    /// Tries each server only once.
    pub(crate) fn once(mut self) -> Self {
        self.once = true;
        self
    }

    /// Leaves the response body for the caller to read.
    pub(crate) fn streamed(mut self) -> Self {
        self.streamed = true;
        self
    }
}

/// Percent-encodes a path parameter, which may contain any character, including slashes.
pub(crate) fn segment(value: impl Display) -> String {
    percent_encoded(&value.to_string())
}

/// Returns the pause before a retry. It is partly random, so that clients do not return in lockstep.
pub(crate) fn retry_pause(earlier_failures: u32) -> Duration {
    retry_delay(RETRY_DELAY_MIN, RETRY_DELAY_MAX, earlier_failures).mul_f64(rand::rng().random_range(0.5..1.0))
}

impl Client {
    /// Sends `call` until it succeeds, fails permanently or reaches the deadline.
    pub(crate) async fn send(&self, call: &Call) -> Result<CallResponse, ClientError> {
        self.send_counting(call, &mut 0).await
    }

    /// Like [`Self::send`]. `maybe_applied` counts the failed attempts that a server may have executed anyway.
    /// Boxed so that callers do not compile it again.
    #[inline(never)]
    pub(crate) fn send_counting<'a>(
        &'a self,
        call: &'a Call,
        maybe_applied: &'a mut u32,
    ) -> BoxFuture<'a, Result<CallResponse, ClientError>> {
        Box::pin(self.send_unboxed(call, maybe_applied))
    }

    async fn send_unboxed(&self, call: &Call, maybe_applied: &mut u32) -> Result<CallResponse, ClientError> {
        let start = Instant::now();
        let mut failed_rounds = 0;
        let mut internal_failures = 0;
        let mut last: Option<FailedAttempt> = None;
        let mut leaderless = None;
        loop {
            let round = call.at.as_ref().map_or_else(|| self.servers(), |base| vec![base.clone()]);
            let mut all_refused = true;
            for server in &round {
                let left = self.deadline.saturating_sub(start.elapsed()).max(Duration::from_millis(1));
                let mut failure = match self.attempt(call, server, left).await {
                    Ok(response) => {
                        self.shared.servers.prefer(server);
                        return Ok(response);
                    }
                    Err(failure) => failure,
                };
                *maybe_applied += u32::from(failure.may_have_applied());
                internal_failures += u32::from(failure.error.code() == Some(Code::Internal));
                if !failure.retryable || internal_failures >= INTERNAL_TRIES_MAX {
                    return Err(failure.error);
                }
                tracing::debug!(%server, path = call.path, error = %failure.error, "retrying");
                // Why the user's own address fails says more than a remembered one that this computer may never reach.
                let code = failure.error.code();
                let is_no_news = code.is_none() || last.as_ref().is_some_and(|last| last.error.code() == code);
                let is_aside = call.at.is_none() && self.is_stand_in(server) && is_no_news;
                all_refused &= failure.refused || (is_aside && code.is_none());
                // An earlier error is more informative than an attempt that ran out of time.
                if last.is_none() || !(failure.hit_deadline || is_aside) {
                    // That one server has no leader says more than that another is switched off.
                    if code.is_none()
                        && leaderless.as_ref() != Some(server)
                        && let Some(answered) = last.take_if(|last| last.error.code() == Some(Code::NoLeader))
                    {
                        failure.error = answered.error;
                    }
                    if code == Some(Code::NoLeader) {
                        leaderless = Some(server.clone());
                    }
                    last = Some(failure);
                }
                if start.elapsed() >= self.deadline {
                    break;
                }
            }
            let Some(last_failure) = last.take() else {
                return Err(ClientError::Address(String::new()));
            };
            let wait = retry_pause(failed_rounds).max(last_failure.wait);
            failed_rounds += 1;
            let limit = if all_refused { self.refused_max } else { self.deadline };
            if call.once || start.elapsed() + wait >= limit {
                return Err(final_error(last_failure.error, &round));
            }
            tokio::time::sleep(wait).await;
            last = Some(last_failure);
        }
    }

    /// Sends `call` and parses the JSON response.
    pub(crate) async fn send_json<T: DeserializeOwned>(&self, call: &Call) -> Result<T, ClientError> {
        self.send(call).await?.json()
    }

    pub(crate) async fn stream(&self, call: Call) -> Result<ByteStream, ClientError> {
        Ok(ByteStream::new(self.send(&call.streamed()).await?))
    }

    pub(crate) async fn page<T: DeserializeOwned>(
        &self,
        call: Call,
        query: &PageQuery,
    ) -> Result<Page<T>, ClientError> {
        self.send_json(&call.query("limit", query.limit).query("cursor", query.cursor.as_deref())).await
    }

    /// Sends a delete request. "Not found" on a retry counts as success if an earlier attempt may have been executed.
    pub(crate) async fn send_delete(&self, call: &Call) -> Result<(), ClientError> {
        let mut maybe_applied = 0;
        match self.send_counting(call, &mut maybe_applied).await {
            Err(error) if maybe_applied > 0 && matches!(error.code(), Some(Code::NotFound | Code::Gone)) => Ok(()),
            other => other.map(|_| ()),
        }
    }

    /// Makes one attempt at one server, following redirects.
    async fn attempt(&self, call: &Call, server: &str, time_left: Duration) -> Result<CallResponse, FailedAttempt> {
        let mut url = self.address(&format!("{server}{}", call.path)).map_err(FailedAttempt::permanent)?;
        if !call.query.is_empty() {
            url.query_pairs_mut().extend_pairs(&call.query);
        }
        let mut is_redirected = false;
        for _ in 0..=REDIRECTS_MAX {
            url = self.reachable(url).await;
            let mut request = self.request(call.method.clone(), url.clone()).map_err(FailedAttempt::permanent)?;
            request = request.headers(call.headers.clone());
            if let Some(parent) = (self.trace_parent)() {
                request = request.header(microtome_proto::proxy::TRACE_PARENT, parent);
            }
            if let Some(body) = &call.body {
                request = request.body(body.clone());
            }
            let mut head_timeout = time_left.min(HEADER_TIMEOUT);
            if let Some(file) = &call.file {
                request = file.attach(request).await.map_err(FailedAttempt::permanent)?;
                head_timeout = file.timeout;
            }
            let origin = origin(&url);
            let base = microtome_proto::proxy::split_base(url.as_str()).map_or(origin.as_str(), |(base, _)| base);
            let head = tokio::time::timeout(head_timeout, request.send()).await;
            if !matches!(head, Ok(Ok(_))) {
                self.forget_way(base);
            }
            let response = match head {
                Ok(Ok(response)) => response,
                Ok(Err(error)) => {
                    return Err(FailedAttempt::connection(&origin, &error, !is_redirected, &self.proxy_note(&url)));
                }
                Err(_) => {
                    return Err(FailedAttempt {
                        hit_deadline: time_left < HEADER_TIMEOUT,
                        ..FailedAttempt::timed_out(&origin, &self.proxy_note(&url))
                    });
                }
            };
            if let Some(answer) = self.answer_of_proxy(&response) {
                self.forget_way(base);
                return Err(FailedAttempt::at_proxy(&origin, response.status(), answer, !is_redirected));
            }
            if call.at.is_none() {
                self.note_response(server, if is_redirected { base } else { server }, response.headers());
            }
            let status = response.status();
            if let Some(what) = proxy_errors::foreign_answer(status, response.headers()) {
                return Err(FailedAttempt::permanent(ClientError::protocol(&origin, what + &self.proxy_note(&url))));
            }
            if status.is_success() {
                return read(call, origin, response, time_left).await;
            }
            match self.redirect(&url, &response) {
                Some(target) => url = target.map_err(FailedAttempt::permanent)?,
                None => return Err(read_failure(&origin, status, response).await),
            }
            is_redirected = true;
        }
        let error = ClientError::protocol(server, format!("more than {REDIRECTS_MAX} redirects for {}", call.path));
        Err(FailedAttempt { retryable: true, ..FailedAttempt::permanent(error) })
    }

    /// Returns the redirect target, or `None` unless the response is a method-preserving redirect.
    pub(crate) fn redirect(&self, from: &Url, response: &Response) -> Option<Result<Url, ClientError>> {
        if !matches!(response.status(), StatusCode::TEMPORARY_REDIRECT | StatusCode::PERMANENT_REDIRECT) {
            return None;
        }
        let location = response.headers().get(reqwest::header::LOCATION)?.to_str().ok()?;
        Some(self.redirect_target(from, location, response.headers()))
    }

    /// The target gets the token and the body, so it must be part of the cluster, and no less encrypted.
    fn redirect_target(&self, from: &Url, location: &str, headers: &HeaderMap) -> Result<Url, ClientError> {
        let named = from.join(location).map_err(|_| ClientError::Address(location.chars().take(200).collect()))?;
        let target = self.address(&tls::address(named.as_str(), from.scheme() == "https"))?;
        if stays_in_cluster(from, &target, headers) || self.is_listed(&target) {
            return Ok(target);
        }
        let what = format!(
            "a redirect to {}{:.200}, which is not part of the cluster and gets no request{}",
            origin(&named),
            named.path(),
            self.proxy_note(from)
        );
        Err(ClientError::protocol(&origin(from), what))
    }
}

async fn read(
    call: &Call,
    server: String,
    mut response: Response,
    time_left: Duration,
) -> Result<CallResponse, FailedAttempt> {
    let (status, headers) = (response.status(), std::mem::take(response.headers_mut()));
    if call.streamed {
        return Ok(CallResponse { server, status, headers, body: Bytes::new(), stream: Some(response) });
    }
    match tokio::time::timeout(time_left.max(HEADER_TIMEOUT), read_body(&server, response)).await {
        Ok(body) => body.map(|body| CallResponse { server, status, headers, body, stream: None }),
        Err(_) => Err(FailedAttempt::timed_out(&server, "")),
    }
}

async fn read_body(server: &str, mut response: Response) -> Result<Bytes, FailedAttempt> {
    let mut all = Vec::new();
    loop {
        match response.chunk().await {
            Ok(Some(chunk)) if all.len() + chunk.len() <= RESPONSE_LEN_MAX => all.extend_from_slice(&chunk),
            Ok(Some(_)) => {
                let message = format!("a body of more than {} MiB", RESPONSE_LEN_MAX >> 20);
                return Err(FailedAttempt::permanent(ClientError::protocol(server, message)));
            }
            Ok(None) => return Ok(all.into()),
            Err(error) => return Err(FailedAttempt::connection(server, &error, false, "")),
        }
    }
}

/// Converts an error response.
async fn read_failure(server: &str, status: StatusCode, mut response: Response) -> FailedAttempt {
    let headers = std::mem::take(response.headers_mut());
    let body = match tokio::time::timeout(HEADER_TIMEOUT, read_body(server, response)).await {
        Ok(Ok(body)) => body,
        Ok(Err(failure)) => return failure,
        Err(_) => return FailedAttempt::timed_out(server, ""),
    };
    match parse_problem(status, &headers, &body, server) {
        Some(problem) => FailedAttempt {
            retryable: problem.is_retryable(),
            refused: false,
            hit_deadline: false,
            wait: Duration::from_secs(problem.retry_after_s.unwrap_or(0).into()).min(RETRY_AFTER_MAX),
            error: ClientError::Problem(problem),
        },
        None => {
            FailedAttempt::permanent(ClientError::protocol(server, format!("the status {status} without a reason")))
        }
    }
}

/// Parses the problem in a response body. Without one, as for HEAD, infers it from the status or attributes it to a
/// proxy.
pub(crate) fn parse_problem(status: StatusCode, headers: &HeaderMap, body: &[u8], server: &str) -> Option<Problem> {
    if let Ok(problem) = serde_json::from_slice::<Problem>(body) {
        return Some(problem);
    }
    if !body.is_empty()
        && let Some(problem) = proxy_errors::to_problem(server, status, headers, body)
    {
        return Some(problem);
    }
    let code = match status.as_u16() {
        401 => Code::Unauthorized,
        403 => Code::Forbidden,
        404 => Code::NotFound,
        410 => Code::Gone,
        423 => Code::Locked,
        // Microtome itself sends these statuses without a body.
        414 | 431 if !headers.contains_key(SERVER) => Code::HeadTooLarge,
        429 => Code::TooManyRequests,
        500 => Code::Internal,
        503 => Code::NotReady,
        _ => return proxy_errors::to_problem(server, status, headers, body),
    };
    Some(Problem::new(code, format!("the server returned {status} without details")))
}

fn final_error(error: ClientError, round: &[String]) -> ClientError {
    match error {
        ClientError::Unreachable { cause, .. } if round.len() > 1 => {
            ClientError::Unreachable { servers: round.join(", "), cause }
        }
        other => other,
    }
}

/// Scheme, host and port of a URL.
pub(crate) fn origin(url: &Url) -> String {
    url.origin().ascii_serialization()
}

impl FailedAttempt {
    /// Whether the server may have executed the request despite the failure.
    fn may_have_applied(&self) -> bool {
        let refused = matches!(self.error.code(), Some(Code::NotReady | Code::NotFound | Code::Gone));
        !self.refused && !refused
    }

    fn permanent(error: ClientError) -> Self {
        Self { error, retryable: false, refused: false, wait: Duration::ZERO, hit_deadline: false }
    }

    fn connection(server: &str, error: &reqwest::Error, first_hop: bool, proxy_note: &str) -> Self {
        if let Some(failure) = tls_error(server, error, proxy_note) {
            return Self { retryable: true, refused: first_hop, ..Self::permanent(failure) };
        }
        let has_proxy_refused = !proxy_note.is_empty() && error.is_connect() && !error.is_timeout();
        let refused =
            has_proxy_refused || root_cause(error).is::<LookupFailed>() || diagnose(error) == CallFailure::Refused;
        Self {
            error: ClientError::Unreachable { servers: server.to_owned(), cause: cause(error) + proxy_note },
            retryable: !error.is_builder(),
            refused: refused && first_hop,
            wait: Duration::ZERO,
            hit_deadline: false,
        }
    }

    fn at_proxy(server: &str, status: StatusCode, answer: String, first_hop: bool) -> Self {
        let may_have_arrived = matches!(status, StatusCode::BAD_GATEWAY | StatusCode::GATEWAY_TIMEOUT);
        let error = ClientError::Unreachable { servers: server.to_owned(), cause: answer };
        Self { retryable: true, refused: first_hop && !may_have_arrived, ..Self::permanent(error) }
    }

    fn timed_out(server: &str, proxy_note: &str) -> Self {
        let cause = format!("the request timed out{proxy_note}");
        let error = ClientError::Unreachable { servers: server.to_owned(), cause };
        Self { retryable: true, ..Self::permanent(error) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::generated_requests;

    #[test]
    fn a_redirect_from_https_stays_encrypted_even_if_another_server_is_not() {
        let client = Client::new(vec!["https://a.invalid".to_owned(), "http://b.invalid".to_owned()], None);
        let from = Url::parse("https://a.invalid/v1/me").unwrap();
        let headers = HeaderMap::from_iter([(HeaderName::from_static("microtome-relay"), "/relay".parse().unwrap())]);
        let target = client.redirect_target(&from, "http://node.invalid:7500/v1/me", &headers).unwrap();
        assert_eq!(target.as_str(), "https://node.invalid:7500/v1/me");
    }

    #[test]
    fn a_path_parameter_is_encoded_as_one_segment() {
        assert_eq!(generated_requests::show_space("lab-7_b~").path, "/v1/spaces/lab-7_b~");
        assert_eq!(generated_requests::show_space("partners/bob").path, "/v1/spaces/partners%2Fbob");
        assert_eq!(generated_requests::show_space(".. ä?").path, "/v1/spaces/%2E%2E%20%C3%A4%3F");
    }
}
