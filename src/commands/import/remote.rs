//! Streams files from other servers, resumes interrupted reads and verifies the checksum that the server provides.

use crate::commands::put::transfer::{Opened, Remote};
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
const TRIES: u32 = 6;
/// Maximum delay between attempts.
const PAUSE_MAX: Duration = Duration::from_secs(30);
const CONNECT_WITHIN: Duration = Duration::from_secs(20);
const SILENCE_MAX: Duration = Duration::from_secs(60);
/// Maximum number of bytes read from an error response.
const REFUSAL_LEN_MAX: usize = 16 << 10;

/// A server to import files from.
pub(super) trait Site: Send + Sync {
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
    let client = Client::builder().connect_timeout(CONNECT_WITHIN).read_timeout(SILENCE_MAX);
    client.user_agent(concat!("microtome/", env!("CARGO_PKG_VERSION"))).build().context("cannot create an HTTP client")
}

/// A web server that needs no credentials.
pub(super) struct PlainSite(Client);

impl PlainSite {
    pub(super) fn new() -> anyhow::Result<Self> {
        client().map(Self)
    }
}

impl Site for PlainSite {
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
pub(super) async fn get(site: &dyn Site, url: &Url, from: u64) -> anyhow::Result<Response> {
    let (mut tries, mut renewed) = (0, false);
    loop {
        tries += 1;
        let mut request = site.client().get(url.clone()).header(ACCEPT_ENCODING, "identity").build()?;
        if from > 0 {
            request.headers_mut().insert(RANGE, HeaderValue::try_from(format!("bytes={from}-"))?);
        }
        site.sign(&mut request).await?;
        let (failure, wait) = match site.client().execute(request).await {
            Ok(response) if response.status().is_success() => return Ok(response),
            Ok(response) if response.status() == StatusCode::UNAUTHORIZED && !renewed => {
                renewed = true;
                if site.renew().await? {
                    continue;
                }
                return Err(refusal(response).await);
            }
            Ok(response) => {
                let status = response.status();
                let again = status.is_server_error() && status != StatusCode::NOT_IMPLEMENTED;
                if !again && !matches!(status, StatusCode::TOO_MANY_REQUESTS | StatusCode::REQUEST_TIMEOUT) {
                    return Err(refusal(response).await);
                }
                let wait = response.headers().get(RETRY_AFTER).and_then(|value| value.to_str().ok()?.parse().ok());
                (refusal(response).await, wait.map(Duration::from_secs))
            }
            Err(error) => (broken(error), None),
        };
        if tries == TRIES {
            return Err(failure);
        }
        let wait = wait.unwrap_or(Duration::from_millis(250) * 2_u32.pow(tries)).min(PAUSE_MAX);
        tokio::time::sleep(wait).await;
    }
}

/// Strips the URL from an error, because its query may contain a secret.
fn broken(error: reqwest::Error) -> anyhow::Error {
    let host = error.url().and_then(Url::host_str).unwrap_or("the server").to_owned();
    anyhow::Error::new(error.without_url()).context(format!("cannot read from {host}"))
}

/// Converts an error response, including the code and message of an S3 error document.
async fn refusal(mut response: Response) -> anyhow::Error {
    let (status, headers) = (response.status(), response.headers().clone());
    let mut body = Vec::new();
    while let Ok(Some(chunk)) = response.chunk().await
        && body.len() < REFUSAL_LEN_MAX
    {
        body.extend_from_slice(&chunk);
    }
    let text = String::from_utf8_lossy(&body);
    let element = |name: &str| {
        let (_, rest) = text.split_once(&format!("<{name}>"))?;
        rest.split_once("</").map(|(value, _)| value.to_owned())
    };
    let why = match (element("Code"), element("Message")) {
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
    anyhow::anyhow!("the server returned {status}{why}{hint}")
}

/// A file on another server.
pub(super) struct RemoteFile {
    site: Arc<dyn Site>,
    url: Url,
    version: Option<String>,
}

impl RemoteFile {
    pub(super) fn new(site: Arc<dyn Site>, url: Url, version: Option<String>) -> Self {
        Self { site, url, version }
    }
}

impl Remote for RemoteFile {
    fn address(&self) -> &str {
        self.url.as_str()
    }

    fn version(&self) -> Option<&str> {
        self.version.as_deref()
    }

    fn open(&self) -> BoxFuture<'_, anyhow::Result<Opened>> {
        Box::pin(async {
            let response = get(&*self.site, &self.url, 0).await?;
            let headers = response.headers();
            let text = |name| headers.get(name).and_then(|value: &HeaderValue| value.to_str().ok());
            let etag = text(ETAG).map(bare);
            let media_type = text(CONTENT_TYPE).filter(|kind| says_something(kind)).map(str::to_owned);
            let length = response.content_length();
            let version = match (etag.or_else(|| text(LAST_MODIFIED)), length) {
                (Some(version), _) => version.to_owned(),
                // Without a validator, assume that the file differs every time.
                _ => format!("{:?}", std::time::SystemTime::now()),
            };
            let expected = announced(headers, self.site.has_md5_etag(headers));
            let etag = etag.map(str::to_owned);
            let modified = text(LAST_MODIFIED).map(str::to_owned);
            let source: Arc<dyn Source> = match length {
                Some(size) => Arc::new(RemoteSource {
                    site: Arc::clone(&self.site),
                    url: self.url.clone(),
                    etag,
                    modified,
                    size,
                    runtime: Handle::current(),
                    state: Mutex::new(Reading {
                        response: Some(response),
                        position: 0,
                        piece: Bytes::new(),
                        digest: expected.map(Checksum::new),
                        hashed: 0,
                    }),
                }),
                None => Arc::new(Spooled::fetch(response, &self.url).await?),
            };
            Ok(Opened { source, version, media_type })
        })
    }
}

fn bare(etag: &str) -> &str {
    etag.trim_start_matches("W/").trim_matches('"')
}

/// Whether a media type is valid and specific. For octet streams, the file name is a better guide.
fn says_something(kind: &str) -> bool {
    let essence = kind.split(';').next().unwrap_or_default().trim();
    let is_one = essence.split_once('/').is_some_and(|(kind, subtype)| !kind.is_empty() && !subtype.is_empty());
    is_one
        && !essence.ends_with("octet-stream")
        && kind.len() <= 127
        && kind.bytes().all(|byte| matches!(byte, b' '..=b'~'))
}

/// A checksum provided by the server.
#[derive(Debug, Clone, PartialEq, Eq)]
enum Announced {
    Md5(Vec<u8>),
    Sha256(Vec<u8>),
}

/// Returns the strongest whole-file checksum in the response headers.
fn announced(headers: &HeaderMap, has_md5_etag: bool) -> Option<Announced> {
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
        return Some(Announced::Sha256(sha256));
    }
    let md5 = text("content-md5").and_then(|text| decode(text, 16));
    let etag = || {
        let etag = text("etag").filter(|_| has_md5_etag).map(bare).filter(|etag| etag.len() == 32)?;
        u128::from_str_radix(etag, 16).ok().map(|md5| md5.to_be_bytes().to_vec())
    };
    md5.or_else(etag).map(Announced::Md5)
}

/// A running hash and its expected value.
struct Checksum {
    expected: Vec<u8>,
    hasher: Hasher,
}

#[derive(Clone)]
enum Hasher {
    Md5(Md5),
    Sha256(digest::Context),
}

impl Checksum {
    fn new(announced: Announced) -> Self {
        match announced {
            Announced::Md5(expected) => Self { expected, hasher: Hasher::Md5(Md5::new()) },
            Announced::Sha256(expected) => {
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
        let hex = |bytes: &[u8]| bytes.iter().map(|byte| format!("{byte:02x}")).collect();
        Err(WrongHash { algorithm, expected: hex(&self.expected), found: hex(&found) })
    }
}

/// A file that is streamed from its server on demand.
struct RemoteSource {
    site: Arc<dyn Site>,
    url: Url,
    etag: Option<String>,
    /// The `Last-Modified` header.
    modified: Option<String>,
    size: u64,
    runtime: Handle,
    state: Mutex<Reading>,
}

struct Reading {
    response: Option<Response>,
    /// File offset of the next byte of the response.
    position: u64,
    /// Bytes received but not yet consumed.
    piece: Bytes,
    /// `None` if the server provides no checksum.
    digest: Option<Checksum>,
    /// Length of the hashed prefix.
    hashed: u64,
}

impl RemoteSource {
    /// Requests the file from `offset`. Fails if the file has changed, to avoid mixing two versions.
    async fn open_at(&self, reading: &mut Reading, offset: u64) -> io::Result<()> {
        reading.response = None;
        reading.piece = Bytes::new();
        let response = get(&*self.site, &self.url, offset).await.map_err(io::Error::other)?;
        let headers = response.headers();
        let text = |name| headers.get(name).and_then(|value: &HeaderValue| value.to_str().ok());
        let is_part = response.status() == StatusCode::PARTIAL_CONTENT;
        let size = match is_part {
            true => text(CONTENT_RANGE).and_then(|range| range.rsplit_once('/')?.1.parse().ok()),
            false => response.content_length(),
        };
        if (self.etag.is_some() && text(ETAG).map(bare) != self.etag.as_deref())
            || (self.modified.is_some() && text(LAST_MODIFIED) != self.modified.as_deref())
            || size.is_some_and(|size| size != self.size)
        {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
        let range = text(CONTENT_RANGE).and_then(|range| range.strip_prefix("bytes ")?.split_once('-')?.0.parse().ok());
        // A server without range support sends the whole file again.
        reading.position = if is_part { range.unwrap_or(offset) } else { 0 };
        reading.response = Some(response);
        Ok(())
    }

    /// Reads up to `len` bytes at `offset`. The result is empty only at the end of the file.
    async fn next(&self, reading: &mut Reading, offset: u64, len: usize) -> io::Result<Bytes> {
        if offset >= self.size {
            return Ok(Bytes::new());
        }
        let mut failures = 0;
        loop {
            if reading.response.is_none() || reading.position > offset {
                self.open_at(reading, offset).await?;
            }
            let unwanted = usize::try_from(offset - reading.position).unwrap_or(usize::MAX).min(reading.piece.len());
            reading.piece.advance(unwanted);
            reading.position += unwanted as u64;
            if !reading.piece.is_empty() {
                let piece = reading.piece.split_to(len.min(reading.piece.len()));
                reading.position += piece.len() as u64;
                return Ok(piece);
            }
            let Some(response) = &mut reading.response else { continue };
            match response.chunk().await {
                Ok(Some(piece)) => reading.piece = piece,
                ended => {
                    reading.response = None;
                    failures += 1;
                    if failures == TRIES {
                        let why = ended.err().map_or_else(|| anyhow::anyhow!("the response ended early"), broken);
                        return Err(io::Error::other(format!("{why:#}")));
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
        let mut reading = self.state.lock().unwrap_or_else(PoisonError::into_inner);
        let reading = &mut *reading;
        self.runtime.block_on(async {
            while reading.digest.is_some() && reading.hashed < offset {
                let missing = usize::try_from(offset - reading.hashed).unwrap_or(usize::MAX);
                let piece = self.next(reading, reading.hashed, missing).await?;
                if piece.is_empty() {
                    return Ok(0);
                }
                reading.digest.iter_mut().for_each(|digest| digest.update(&piece));
                reading.hashed += piece.len() as u64;
            }
            let piece = self.next(reading, offset, buf.len()).await?;
            buf[..piece.len()].copy_from_slice(&piece);
            let end = offset + piece.len() as u64;
            if let Some(digest) = reading.digest.as_mut().filter(|_| end > reading.hashed) {
                digest.update(&piece[(reading.hashed - offset) as usize..]);
                reading.hashed = end;
            }
            Ok(piece.len())
        })
    }

    /// Verifies the checksum once the whole file has been read. The version is already checked on every response.
    fn is_unchanged(&self) -> io::Result<bool> {
        let reading = self.state.lock().unwrap_or_else(PoisonError::into_inner);
        match &reading.digest {
            Some(digest) if reading.hashed == self.size => digest.check().map_err(io::Error::other)?,
            _ => {}
        }
        Ok(true)
    }
}

/// A file of unknown length, downloaded to a temporary file before the upload.
struct Spooled {
    address: String,
    inner: FileSource,
    _file: tempfile::TempPath,
}

impl Spooled {
    async fn fetch(mut response: Response, url: &Url) -> anyhow::Result<Self> {
        let mut file = tempfile::NamedTempFile::new().context("cannot create a temporary file")?;
        while let Some(piece) = response.chunk().await.map_err(broken)? {
            file.write_all(&piece).context("cannot write to a temporary file")?;
        }
        let path = file.into_temp_path();
        if path.metadata()?.len() == 0 {
            bail!("the server sent an empty response");
        }
        let mut address = url.clone();
        address.set_query(None);
        Ok(Self { address: address.into(), inner: FileSource::open(&path)?, _file: path })
    }
}

impl Source for Spooled {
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
    async fn read_on(headers: &str) -> io::Result<Vec<u8>> {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).unwrap();
        let url = Url::parse(&format!("http://{}/a", listener.local_addr().unwrap())).unwrap();
        let answers = [
            "HTTP/1.1 200 OK\r\nLast-Modified: Mon, 06 Jul 2026 08:00:00 GMT\r\nContent-Length: 6\r\n\r\nabc"
                .to_owned(),
            format!("HTTP/1.1 206 Partial Content\r\nContent-Length: 3\r\n{headers}\r\n\r\ndef"),
        ];
        std::thread::spawn(move || {
            for answer in answers {
                let (mut stream, _) = listener.accept().unwrap();
                let request = BufReader::new(&stream).lines().map_while(Result::ok);
                assert!(request.take_while(|line| !line.is_empty()).count() > 0);
                stream.write_all(answer.as_bytes()).unwrap();
            }
        });
        let site = PlainSite(Client::builder().no_proxy().build().unwrap());
        let source = RemoteFile::new(Arc::new(site), url, None).open().await.unwrap().source;
        let reading = tokio::task::spawn_blocking(move || {
            let (mut all, mut buf) = (Vec::new(), [0; 8]);
            loop {
                match source.read_at(&mut buf, all.len() as u64)? {
                    0 => return Ok(all),
                    len => all.extend_from_slice(&buf[..len]),
                }
            }
        });
        reading.await.unwrap()
    }

    #[tokio::test]
    async fn a_changed_file_is_not_resumed() {
        let same = "Last-Modified: Mon, 06 Jul 2026 08:00:00 GMT\r\nContent-Range: bytes 3-5/6";
        assert_eq!(read_on(same).await.unwrap(), b"abcdef");
        for other in [same.replace("08:00", "09:00"), same.replace("/6", "/7")] {
            assert_eq!(read_on(&other).await.unwrap_err().kind(), io::ErrorKind::UnexpectedEof, "{other}");
        }
    }

    fn headers(pairs: &[(&'static str, &str)]) -> HeaderMap {
        let value = |text: &str| HeaderValue::from_str(text).unwrap();
        pairs.iter().map(|(name, text)| (reqwest::header::HeaderName::from_static(name), value(text))).collect()
    }

    #[test]
    fn the_strongest_whole_file_checksum_is_used() {
        let md5 = || Announced::Md5(Md5::digest(b"a").to_vec());
        let sha256 = || Announced::Sha256(digest::digest(&digest::SHA256, b"a").as_ref().to_vec());
        let etag = ("etag", "\"0cc175b9c0f1b6a831c399e269772661\"");
        assert_eq!(announced(&headers(&[etag]), true), Some(md5()));
        assert_eq!(announced(&headers(&[etag]), false), None);
        assert_eq!(announced(&headers(&[("etag", "\"0cc175b9c0f1b6a831c399e2697726-1\"")]), true), None);
        assert_eq!(announced(&headers(&[("content-md5", "DMF1ucDxtqgxw5niaXcmYQ==")]), false), Some(md5()));
        let sha = "ypeBEsobvcr6wjGzmiPcTaeG7/gUfE5yuYB3ha/uSLs=";
        assert_eq!(announced(&headers(&[etag, ("x-amz-checksum-sha256", sha)]), true), Some(sha256()));
        assert_eq!(announced(&headers(&[("repr-digest", &format!("sha-256=:{sha}:"))]), false), Some(sha256()));
        assert_eq!(announced(&headers(&[("digest", &format!("SHA-256={sha}"))]), false), Some(sha256()));
        // A checksum over the parts of a multipart object.
        assert_eq!(announced(&headers(&[("x-amz-checksum-sha256", &format!("{sha}-3"))]), false), None);
        let mut wrong = Checksum::new(md5());
        wrong.update(b"b");
        assert_eq!(wrong.check().unwrap_err().algorithm, "MD5");
    }

    #[test]
    fn generic_media_types_are_ignored() {
        assert!(says_something("application/pdf") && says_something("text/plain; charset=utf-8"));
        assert!(!says_something("binary/octet-stream") && !says_something("pdf") && !says_something(""));
    }
}
