//! Streams files from other servers, resumes interrupted reads and verifies the checksum that the server provides.

use crate::commands::put::concurrent_uploads::{OpenedRemote, RemoteContent};
use anyhow::{Context as _, bail};
use aws_lc_rs::digest;
use base64::{Engine as _, prelude::BASE64_STANDARD};
use bytes::{Buf as _, Bytes};
use futures_util::future::BoxFuture;
use md5::{Digest as _, Md5};
use microtome_client::{FileSource, Source, WrongHash};
use reqwest::{
    Client, Request, Response, StatusCode, Url,
    header::{
        ACCEPT_ENCODING, CONTENT_RANGE, CONTENT_TYPE, ETAG, HeaderMap, HeaderValue, LAST_MODIFIED, RANGE, RETRY_AFTER,
    },
};
use std::{
    io::{self, Write as _},
    sync::{Arc, Mutex, PoisonError},
    time::Duration,
};
use tokio::runtime::Handle;

/// Maximum number of attempts per request.
const ATTEMPTS_MAX: u32 = 6;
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

/// Builds the HTTP client for external servers.
pub(super) fn client() -> anyhow::Result<Client> {
    let client = Client::builder().connect_timeout(CONNECT_TIMEOUT).read_timeout(READ_TIMEOUT);
    client.user_agent(concat!("microtome/", env!("CARGO_PKG_VERSION"))).build().context("cannot create an HTTP client")
}

/// A web server that needs no credentials.
pub(super) struct WebServer(Client);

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
    let (mut attempts, mut renewed) = (0, false);
    loop {
        attempts += 1;
        let mut request = server.client().get(url.clone()).header(ACCEPT_ENCODING, "identity").build()?;
        if from > 0 {
            request.headers_mut().insert(RANGE, HeaderValue::try_from(format!("bytes={from}-"))?);
        }
        server.sign(&mut request).await?;
        let (failure, wait) = match server.client().execute(request).await {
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
            Err(error) => (transport_error(error), None),
        };
        if attempts == ATTEMPTS_MAX {
            return Err(failure);
        }
        let wait = wait.unwrap_or(Duration::from_millis(250) * 2_u32.pow(attempts)).min(RETRY_DELAY_MAX);
        tokio::time::sleep(wait).await;
    }
}

/// Strips the URL from an error, because its query may contain a secret.
fn transport_error(error: reqwest::Error) -> anyhow::Error {
    let host = error.url().and_then(Url::host_str).unwrap_or("the server").to_owned();
    anyhow::Error::new(error.without_url()).context(format!("cannot read from {host}"))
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
    let reason = match (element("Code"), element("Message")) {
        (Some(code), message) => format!(" ({code}: {})", message.unwrap_or_default()),
        _ => String::new(),
    };
    let region = headers.get("x-amz-bucket-region").and_then(|region| region.to_str().ok());
    let hint = match status {
        _ if region.is_some() && status != StatusCode::NOT_FOUND && status != StatusCode::FORBIDDEN => {
            format!(": the bucket is in the region {0}, set AWS_REGION={0}", region.unwrap_or_default())
        }
        StatusCode::UNAUTHORIZED | StatusCode::FORBIDDEN => {
            ": check the credentials ('microtome help import' lists the environment variables)".to_owned()
        }
        _ => String::new(),
    };
    anyhow::anyhow!("the server returned {status}{reason}{hint}")
}

/// A file on another server.
pub(super) struct RemoteFile {
    server: Arc<dyn RemoteServer>,
    url: Url,
    version: Option<String>,
}

impl RemoteFile {
    pub(super) fn new(server: Arc<dyn RemoteServer>, url: Url, version: Option<String>) -> Self {
        Self { server, url, version }
    }
}

impl RemoteContent for RemoteFile {
    fn address(&self) -> &str {
        self.url.as_str()
    }

    fn version(&self) -> Option<&str> {
        self.version.as_deref()
    }

    fn open(&self) -> BoxFuture<'_, anyhow::Result<OpenedRemote>> {
        Box::pin(async {
            let response = get(&*self.server, &self.url, 0).await?;
            let headers = response.headers();
            let text = |name| headers.get(name).and_then(|value: &HeaderValue| value.to_str().ok());
            let etag = text(ETAG).map(unquote_etag);
            let media_type = text(CONTENT_TYPE).filter(|kind| is_specific_media_type(kind)).map(str::to_owned);
            let length = response.content_length();
            let version = match (etag.or_else(|| text(LAST_MODIFIED)), length) {
                (Some(version), _) => version.to_owned(),
                // Without a validator, assume that the file differs every time.
                _ => format!("{:?}", std::time::SystemTime::now()),
            };
            let expected = expected_checksum(headers, self.server.has_md5_etag(headers));
            let etag = etag.map(str::to_owned);
            let modified = text(LAST_MODIFIED).map(str::to_owned);
            let source: Arc<dyn Source> = match length {
                Some(size) => Arc::new(RemoteSource {
                    server: Arc::clone(&self.server),
                    url: self.url.clone(),
                    etag,
                    modified,
                    size,
                    runtime: Handle::current(),
                    state: Mutex::new(RemoteReadState {
                        response: Some(response),
                        position: 0,
                        chunk: Bytes::new(),
                        digest: expected.map(ChecksumVerifier::new),
                        hashed: 0,
                    }),
                }),
                None => Arc::new(SpooledSource::fetch(response, &self.url, expected.map(ChecksumVerifier::new)).await?),
            };
            Ok(OpenedRemote { source, version, media_type })
        })
    }
}

fn unquote_etag(etag: &str) -> &str {
    etag.trim_start_matches("W/").trim_matches('"')
}

/// Whether a media type is valid and specific. For octet streams, the file name is a better guide.
fn is_specific_media_type(kind: &str) -> bool {
    let essence = kind.split(';').next().unwrap_or_default().trim();
    let is_well_formed = essence.split_once('/').is_some_and(|(kind, subtype)| !kind.is_empty() && !subtype.is_empty());
    is_well_formed
        && !essence.ends_with("octet-stream")
        && kind.len() <= 127
        && kind.bytes().all(|byte| matches!(byte, b' '..=b'~'))
}

/// A checksum provided by the server.
#[derive(Debug, Clone, PartialEq, Eq)]
enum ExpectedChecksum {
    Md5(Vec<u8>),
    Sha256(Vec<u8>),
}

/// Returns the strongest whole-file checksum in the response headers.
fn expected_checksum(headers: &HeaderMap, has_md5_etag: bool) -> Option<ExpectedChecksum> {
    let text = |name: &str| headers.get(name)?.to_str().ok();
    let decode = |text: &str, len: usize| BASE64_STANDARD.decode(text).ok().filter(|bytes| bytes.len() == len);
    // RFC 9530 encloses the value in colons; RFC 3230 does not.
    let listed = |name: &str| {
        let entries = text(name)?.split(',').filter_map(|entry| entry.trim().split_once('='));
        let mut sha256 = entries.filter(|(algorithm, _)| algorithm.eq_ignore_ascii_case("sha-256"));
        decode(sha256.next()?.1.trim_matches(':'), 32)
    };
    let sha256 = text("x-amz-checksum-sha256").and_then(|text| decode(text, 32));
    if let Some(sha256) = sha256.or_else(|| listed("repr-digest")).or_else(|| listed("digest")) {
        return Some(ExpectedChecksum::Sha256(sha256));
    }
    let md5 = text("content-md5").and_then(|text| decode(text, 16));
    let etag = || {
        let etag = text("etag").filter(|_| has_md5_etag).map(unquote_etag).filter(|etag| etag.len() == 32)?;
        u128::from_str_radix(etag, 16).ok().map(|md5| md5.to_be_bytes().to_vec())
    };
    md5.or_else(etag).map(ExpectedChecksum::Md5)
}

/// A running hash and its expected value.
struct ChecksumVerifier {
    expected: Vec<u8>,
    hasher: Hasher,
}

#[derive(Clone)]
enum Hasher {
    Md5(Md5),
    Sha256(digest::Context),
}

impl ChecksumVerifier {
    fn new(expected_checksum: ExpectedChecksum) -> Self {
        match expected_checksum {
            ExpectedChecksum::Md5(expected) => Self { expected, hasher: Hasher::Md5(Md5::new()) },
            ExpectedChecksum::Sha256(expected) => {
                Self { expected, hasher: Hasher::Sha256(digest::Context::new(&digest::SHA256)) }
            }
        }
    }

    fn update(&mut self, bytes: &[u8]) {
        match &mut self.hasher {
            Hasher::Md5(md5) => md5.update(bytes),
            Hasher::Sha256(sha256) => sha256.update(bytes),
        }
    }

    fn check(&self) -> Result<(), WrongHash> {
        let (algorithm, found) = match self.hasher.clone() {
            Hasher::Md5(md5) => ("MD5", md5.finalize().to_vec()),
            Hasher::Sha256(sha256) => ("SHA-256", sha256.finish().as_ref().to_vec()),
        };
        if found == self.expected {
            return Ok(());
        }
        Err(WrongHash { algorithm, expected: hex::encode(&self.expected), found: hex::encode(&found) })
    }
}

/// A file that is streamed from its server on demand.
struct RemoteSource {
    server: Arc<dyn RemoteServer>,
    url: Url,
    etag: Option<String>,
    /// The `Last-Modified` header.
    modified: Option<String>,
    size: u64,
    runtime: Handle,
    state: Mutex<RemoteReadState>,
}

struct RemoteReadState {
    response: Option<Response>,
    /// File offset of the next byte of the response.
    position: u64,
    /// Bytes received but not yet consumed.
    chunk: Bytes,
    /// `None` if the server provides no checksum.
    digest: Option<ChecksumVerifier>,
    /// Length of the hashed prefix.
    hashed: u64,
}

impl RemoteSource {
    /// Requests the file from `offset`. Fails if the file has changed, to avoid mixing two versions.
    async fn open_at(&self, state: &mut RemoteReadState, offset: u64) -> io::Result<()> {
        state.response = None;
        state.chunk = Bytes::new();
        let response = get(&*self.server, &self.url, offset).await.map_err(io::Error::other)?;
        let headers = response.headers();
        let text = |name| headers.get(name).and_then(|value: &HeaderValue| value.to_str().ok());
        let is_part = response.status() == StatusCode::PARTIAL_CONTENT;
        let size = match is_part {
            true => text(CONTENT_RANGE).and_then(|range| range.rsplit_once('/')?.1.parse().ok()),
            false => response.content_length(),
        };
        if (self.etag.is_some() && text(ETAG).map(unquote_etag) != self.etag.as_deref())
            || (self.modified.is_some() && text(LAST_MODIFIED) != self.modified.as_deref())
            || size.is_some_and(|size| size != self.size)
        {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
        let range = text(CONTENT_RANGE).and_then(|range| range.strip_prefix("bytes ")?.split_once('-')?.0.parse().ok());
        // A server without range support sends the whole file again.
        state.position = if is_part { range.unwrap_or(offset) } else { 0 };
        state.response = Some(response);
        Ok(())
    }

    /// Reads up to `len` bytes at `offset`. The result is empty only at the end of the file.
    async fn next(&self, state: &mut RemoteReadState, offset: u64, len: usize) -> io::Result<Bytes> {
        if offset >= self.size {
            return Ok(Bytes::new());
        }
        let mut failures = 0;
        loop {
            if state.response.is_none() || state.position > offset {
                self.open_at(state, offset).await?;
            }
            let unwanted = usize::try_from(offset - state.position).unwrap_or(usize::MAX).min(state.chunk.len());
            state.chunk.advance(unwanted);
            state.position += unwanted as u64;
            if !state.chunk.is_empty() {
                let chunk = state.chunk.split_to(len.min(state.chunk.len()));
                state.position += chunk.len() as u64;
                return Ok(chunk);
            }
            let Some(response) = &mut state.response else { continue };
            match response.chunk().await {
                Ok(Some(chunk)) => state.chunk = chunk,
                ended => {
                    state.response = None;
                    failures += 1;
                    if failures == ATTEMPTS_MAX {
                        let reason =
                            ended.err().map_or_else(|| anyhow::anyhow!("the response ended early"), transport_error);
                        return Err(io::Error::other(format!("{reason:#}")));
                    }
                    tokio::time::sleep(Duration::from_millis(250) * failures).await;
                }
            }
        }
    }
}

impl Source for RemoteSource {
    fn name(&self) -> String {
        let mut url = self.url.clone();
        url.set_query(None);
        url.into()
    }

    fn size(&self) -> u64 {
        self.size
    }

    /// The checksum covers the whole file, so a resumed upload also reads the bytes that were already sent.
    fn read_at(&self, buf: &mut [u8], offset: u64) -> io::Result<usize> {
        let mut state = self.state.lock().unwrap_or_else(PoisonError::into_inner);
        let state = &mut *state;
        self.runtime.block_on(async {
            while state.digest.is_some() && state.hashed < offset {
                let missing = usize::try_from(offset - state.hashed).unwrap_or(usize::MAX);
                let chunk = self.next(state, state.hashed, missing).await?;
                if chunk.is_empty() {
                    return Ok(0);
                }
                state.digest.iter_mut().for_each(|digest| digest.update(&chunk));
                state.hashed += chunk.len() as u64;
            }
            let chunk = self.next(state, offset, buf.len()).await?;
            buf[..chunk.len()].copy_from_slice(&chunk);
            let end = offset + chunk.len() as u64;
            if let Some(digest) = state.digest.as_mut().filter(|_| end > state.hashed) {
                digest.update(&chunk[(state.hashed - offset) as usize..]);
                state.hashed = end;
            }
            Ok(chunk.len())
        })
    }

    /// Verifies the checksum once the whole file has been read. The version is already checked on every response.
    fn is_unchanged(&self) -> io::Result<bool> {
        let state = self.state.lock().unwrap_or_else(PoisonError::into_inner);
        match &state.digest {
            Some(digest) if state.hashed == self.size => digest.check().map_err(io::Error::other)?,
            _ => {}
        }
        Ok(true)
    }
}

/// A file of unknown length, downloaded to a temporary file before the upload.
struct SpooledSource {
    address: String,
    inner: FileSource,
    _file: tempfile::TempPath,
}

impl SpooledSource {
    async fn fetch(mut response: Response, url: &Url, mut digest: Option<ChecksumVerifier>) -> anyhow::Result<Self> {
        let mut file = tempfile::NamedTempFile::new().context("cannot create a temporary file")?;
        while let Some(chunk) = response.chunk().await.map_err(transport_error)? {
            file.write_all(&chunk).context("cannot write to a temporary file")?;
            digest.iter_mut().for_each(|digest| digest.update(&chunk));
        }
        digest.map_or(Ok(()), |digest| digest.check()).map_err(io::Error::other)?;
        let path = file.into_temp_path();
        if path.metadata()?.len() == 0 {
            bail!("the server sent an empty response");
        }
        let mut address = url.clone();
        address.set_query(None);
        Ok(Self { address: address.into(), inner: FileSource::open(&path)?, _file: path })
    }
}

impl Source for SpooledSource {
    fn name(&self) -> String {
        self.address.clone()
    }

    fn size(&self) -> u64 {
        self.inner.size()
    }

    fn read_at(&self, buf: &mut [u8], offset: u64) -> io::Result<usize> {
        self.inner.read_at(buf, offset)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::{
        io::{BufRead as _, BufReader},
        net::{Ipv4Addr, TcpListener},
    };

    /// Reads a six-byte file whose connection breaks after three bytes. The rest is served with `headers`.
    async fn read_with_resume(headers: &str) -> io::Result<Vec<u8>> {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).unwrap();
        let url = Url::parse(&format!("http://{}/a", listener.local_addr().unwrap())).unwrap();
        let responses = [
            "HTTP/1.1 200 OK\r\nLast-Modified: Mon, 06 Jul 2026 08:00:00 GMT\r\nContent-Length: 6\r\n\r\nabc"
                .to_owned(),
            format!("HTTP/1.1 206 Partial Content\r\nContent-Length: 3\r\n{headers}\r\n\r\ndef"),
        ];
        std::thread::spawn(move || {
            for response in responses {
                let (mut stream, _) = listener.accept().unwrap();
                let request = BufReader::new(&stream).lines().map_while(Result::ok);
                assert!(request.take_while(|line| !line.is_empty()).count() > 0);
                stream.write_all(response.as_bytes()).unwrap();
            }
        });
        let server = WebServer(Client::builder().no_proxy().build().unwrap());
        let source = RemoteFile::new(Arc::new(server), url, None).open().await.unwrap().source;
        let task = tokio::task::spawn_blocking(move || {
            let (mut all, mut buf) = (Vec::new(), [0; 8]);
            loop {
                match source.read_at(&mut buf, all.len() as u64)? {
                    0 => return Ok(all),
                    len => all.extend_from_slice(&buf[..len]),
                }
            }
        });
        task.await.unwrap()
    }

    #[tokio::test]
    async fn a_changed_file_is_not_resumed() {
        let same = "Last-Modified: Mon, 06 Jul 2026 08:00:00 GMT\r\nContent-Range: bytes 3-5/6";
        assert_eq!(read_with_resume(same).await.unwrap(), b"abcdef");
        for other in [same.replace("08:00", "09:00"), same.replace("/6", "/7")] {
            assert_eq!(read_with_resume(&other).await.unwrap_err().kind(), io::ErrorKind::UnexpectedEof, "{other}");
        }
    }

    fn headers(pairs: &[(&'static str, &str)]) -> HeaderMap {
        let value = |text: &str| HeaderValue::from_str(text).unwrap();
        pairs.iter().map(|(name, text)| (reqwest::header::HeaderName::from_static(name), value(text))).collect()
    }

    #[test]
    fn the_strongest_whole_file_checksum_is_used() {
        let md5 = || ExpectedChecksum::Md5(Md5::digest(b"a").to_vec());
        let sha256 = || ExpectedChecksum::Sha256(digest::digest(&digest::SHA256, b"a").as_ref().to_vec());
        let etag = ("etag", "\"0cc175b9c0f1b6a831c399e269772661\"");
        assert_eq!(expected_checksum(&headers(&[etag]), true), Some(md5()));
        assert_eq!(expected_checksum(&headers(&[etag]), false), None);
        assert_eq!(expected_checksum(&headers(&[("etag", "\"0cc175b9c0f1b6a831c399e2697726-1\"")]), true), None);
        assert_eq!(expected_checksum(&headers(&[("content-md5", "DMF1ucDxtqgxw5niaXcmYQ==")]), false), Some(md5()));
        let sha = "ypeBEsobvcr6wjGzmiPcTaeG7/gUfE5yuYB3ha/uSLs=";
        assert_eq!(expected_checksum(&headers(&[etag, ("x-amz-checksum-sha256", sha)]), true), Some(sha256()));
        assert_eq!(expected_checksum(&headers(&[("repr-digest", &format!("sha-256=:{sha}:"))]), false), Some(sha256()));
        assert_eq!(expected_checksum(&headers(&[("digest", &format!("SHA-256={sha}"))]), false), Some(sha256()));
        // A checksum over the parts of a multipart object.
        assert_eq!(expected_checksum(&headers(&[("x-amz-checksum-sha256", &format!("{sha}-3"))]), false), None);
        let mut wrong = ChecksumVerifier::new(md5());
        wrong.update(b"b");
        assert_eq!(wrong.check().unwrap_err().algorithm, "MD5");
    }

    #[test]
    fn generic_media_types_are_ignored() {
        assert!(is_specific_media_type("application/pdf") && is_specific_media_type("text/plain; charset=utf-8"));
        assert!(
            !is_specific_media_type("binary/octet-stream")
                && !is_specific_media_type("pdf")
                && !is_specific_media_type("")
        );
    }
}
