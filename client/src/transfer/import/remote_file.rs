//! Streams a file from another server, resumes interrupted reads and verifies its checksum.

use super::{
    checksum::{ChecksumVerifier, expected_checksum, unquote_etag},
    remote::{ATTEMPTS_MAX, RemoteServer, get, transport_error},
};
use crate::{
    FileSource, Source,
    transfer::put::concurrent_uploads::{OpenedRemote, RemoteContent},
};
use anyhow::{Context as _, bail};
use bytes::{Buf as _, Bytes};
use futures_util::future::BoxFuture;
use reqwest::{
    Response, StatusCode, Url,
    header::{CONTENT_RANGE, CONTENT_TYPE, ETAG, HeaderValue, LAST_MODIFIED},
};
use std::{
    io::{self, Write as _},
    sync::{Arc, Mutex, PoisonError},
    time::Duration,
};
use tokio::runtime::Handle;

/// A file on another server.
pub(super) struct RemoteFile {
    server: Arc<dyn RemoteServer>,
    url: Url,
    version: Option<String>,
}

impl RemoteFile {
    pub(super) fn new(server: Arc<dyn RemoteServer>, url: Url, version: Option<String>) -> Self {
        // An empty ETag says nothing about the content.
        Self { server, url, version: version.filter(|version| !version.is_empty()) }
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

/// Whether a media type is valid and specific. For octet streams, the file name is a better guide.
fn is_specific_media_type(kind: &str) -> bool {
    let essence = kind.split(';').next().unwrap_or_default().trim();
    let is_well_formed = essence.split_once('/').is_some_and(|(kind, subtype)| !kind.is_empty() && !subtype.is_empty());
    is_well_formed
        && !essence.ends_with("octet-stream")
        && kind.len() <= 127
        && kind.bytes().all(|byte| matches!(byte, b' '..=b'~'))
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
        let size = if is_part {
            text(CONTENT_RANGE).and_then(|range| range.rsplit_once('/')?.1.parse().ok())
        } else {
            response.content_length()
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
    use super::{super::remote::WebServer, *};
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
        let server = WebServer::new().unwrap();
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
