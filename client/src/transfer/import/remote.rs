//! Sends requests to the server that files are imported from, with retries.

use anyhow::Context as _;
use futures_util::future::BoxFuture;
use microtome_outgoing_http::{
    clients,
    requests::{RequestError, follow},
    retry_delay,
};
use reqwest::{
    Client, Request, Response, StatusCode, Url,
    header::{ACCEPT_ENCODING, HeaderMap, HeaderValue, RANGE, RETRY_AFTER},
};
use std::{fmt, time::Duration};

/// Maximum number of attempts per request.
pub(super) const ATTEMPTS_MAX: u32 = 6;
const RETRY_DELAY_MIN: Duration = Duration::from_millis(500);
/// Maximum delay between attempts.
const RETRY_DELAY_MAX: Duration = Duration::from_secs(30);
const CONNECT_TIMEOUT: Duration = Duration::from_secs(20);
const READ_TIMEOUT: Duration = Duration::from_secs(60);
/// Maximum number of bytes read from an error response.
const ERROR_BODY_LEN_MAX: usize = 16 << 10;

/// A server to import files from.
pub(super) trait RemoteServer: Send + Sync {
    fn client(&self) -> &Client;
    /// Returns the URL of the file with this key.
    fn address(&self, key: &str) -> anyhow::Result<Url>;
    /// Adds credentials to a request.
    fn sign<'a>(&'a self, request: &'a mut Request) -> BoxFuture<'a, anyhow::Result<()>>;
    /// Renews credentials that the server rejected. Returns true if there are new ones.
    fn renew(&self) -> BoxFuture<'_, anyhow::Result<bool>> {
        Box::pin(async { Ok(false) })
    }
    /// Whether the ETag of this response is the file's MD5.
    fn has_md5_etag(&self, headers: &HeaderMap) -> bool;
}

/// An error response.
#[derive(Debug)]
pub(super) struct Refusal {
    pub(super) status: StatusCode,
    /// The code and the message of an S3 error document.
    pub(super) document: Option<(String, String)>,
    /// Where the bucket is, if that may be the cause.
    pub(super) region: Option<String>,
}

impl Refusal {
    /// Says what the server has answered, without advice.
    pub(super) fn answer(&self) -> String {
        match &self.document {
            Some((code, message)) if message.is_empty() => format!("the server returned {} ({code})", self.status),
            Some((code, message)) => format!("the server returned {} ({code}: {message})", self.status),
            None => format!("the server returned {}", self.status),
        }
    }

    pub(super) fn is_about_credentials(&self) -> bool {
        matches!(self.status, StatusCode::UNAUTHORIZED | StatusCode::FORBIDDEN)
    }
}

impl fmt::Display for Refusal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.answer())?;
        if let Some(region) = &self.region {
            write!(f, ": the bucket is in the region {region}, set AWS_REGION={region}")
        } else if self.is_about_credentials() {
            f.write_str(": check the credentials ('microtome help materials import' lists the environment variables)")
        } else {
            Ok(())
        }
    }
}

impl std::error::Error for Refusal {}

/// Builds the HTTP client for external servers.
pub(super) fn client() -> anyhow::Result<Client> {
    let builder = clients::outside().connect_timeout(CONNECT_TIMEOUT).read_timeout(READ_TIMEOUT);
    builder.build().context("cannot create an HTTP client")
}

/// A web server that needs no credentials.
pub(super) struct WebServer(pub(super) Client);

impl WebServer {
    pub(super) fn new() -> anyhow::Result<Self> {
        client().map(Self)
    }
}

impl RemoteServer for WebServer {
    fn client(&self) -> &Client {
        &self.0
    }

    fn address(&self, key: &str) -> anyhow::Result<Url> {
        Url::parse(key).with_context(|| key.to_owned())
    }

    fn sign<'a>(&'a self, _: &'a mut Request) -> BoxFuture<'a, anyhow::Result<()>> {
        Box::pin(async { Ok(()) })
    }

    fn has_md5_etag(&self, _: &HeaderMap) -> bool {
        false
    }
}

/// Sends a GET request and retries temporary failures.
pub(super) async fn get(server: &dyn RemoteServer, url: &Url, from: u64) -> anyhow::Result<Response> {
    let range = (from > 0).then(|| format!("bytes={from}-"));
    get_range(server, url, range.as_deref(), ATTEMPTS_MAX).await
}

/// Like [`get`], with the value of the header `Range`.
pub(super) async fn get_range(
    server: &dyn RemoteServer,
    url: &Url,
    range: Option<&str>,
    attempts_max: u32,
) -> anyhow::Result<Response> {
    let failed =
        |error: RequestError| anyhow::Error::new(error).context(format!("cannot read from {}", host_of(Some(url))));
    let mut attempts = 0;
    let mut renewed = false;
    loop {
        attempts += 1;
        let mut request = server.client().get(url.clone()).header(ACCEPT_ENCODING, "identity").build()?;
        if let Some(range) = range {
            request.headers_mut().insert(RANGE, HeaderValue::try_from(range)?);
        }
        server.sign(&mut request).await?;
        let (failure, wait) = match follow(server.client(), request).await {
            Ok(response) if response.status().is_success() => return Ok(response),
            Ok(response) if response.status() == StatusCode::UNAUTHORIZED && !renewed => {
                renewed = true;
                if server.renew().await? {
                    continue;
                }
                return Err(response_error(response).await);
            }
            Ok(response) => {
                let status = response.status();
                let is_retryable = status.is_server_error() && status != StatusCode::NOT_IMPLEMENTED;
                if !is_retryable && !matches!(status, StatusCode::TOO_MANY_REQUESTS | StatusCode::REQUEST_TIMEOUT) {
                    return Err(response_error(response).await);
                }
                let wait = response.headers().get(RETRY_AFTER).and_then(|value| value.to_str().ok()?.parse().ok());
                (response_error(response).await, wait.map(Duration::from_secs))
            }
            Err(error @ RequestError::Redirect(_)) => return Err(failed(error)),
            Err(error) => (failed(error), None),
        };
        if attempts == attempts_max {
            return Err(failure);
        }
        let wait = wait.unwrap_or_else(|| retry_delay(RETRY_DELAY_MIN, RETRY_DELAY_MAX, attempts - 1));
        tokio::time::sleep(wait.min(RETRY_DELAY_MAX)).await;
    }
}

/// Strips the URL from an error, because its query may contain a secret.
pub(super) fn transport_error(error: reqwest::Error) -> anyhow::Error {
    let host = host_of(error.url()).to_owned();
    anyhow::Error::new(error.without_url()).context(format!("cannot read from {host}"))
}

fn host_of(url: Option<&Url>) -> &str {
    url.and_then(Url::host_str).unwrap_or("the server")
}

/// Converts an error response, including the code and message of an S3 error document.
async fn response_error(mut response: Response) -> anyhow::Error {
    let (status, headers) = (response.status(), response.headers().clone());
    let mut body = Vec::new();
    while let Ok(Some(chunk)) = response.chunk().await
        && body.len() < ERROR_BODY_LEN_MAX
    {
        body.extend_from_slice(&chunk);
    }
    let text = String::from_utf8_lossy(&body);
    let element = |name: &str| {
        let (_, rest) = text.split_once(&format!("<{name}>"))?;
        rest.split_once("</").map(|(value, _)| value.to_owned())
    };
    let document = element("Code").map(|code| (code, element("Message").unwrap_or_default()));
    let mut region = None;
    if status != StatusCode::NOT_FOUND && status != StatusCode::FORBIDDEN && !status.is_server_error() {
        let stated = headers.get("x-amz-bucket-region").and_then(|region| region.to_str().ok());
        region = stated.map(str::to_owned).or_else(|| element("Region"));
    }
    Refusal { status, document, region }.into()
}
