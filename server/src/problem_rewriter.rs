//! Replaces hyper's own error responses with problem+json.
//!
//! hyper responds to a malformed or oversized request head with a bare status and closes the connection, without
//! calling the service. This module intercepts that response in the byte stream.
//!
//! A stored file could contain the same bytes, so rewriting stops once a request has been parsed ([`RequestParsed`]).
//! Until then only hyper writes. Later parse errors on the connection keep their bare status.

use http::header;
use microtome_proto::{Code, Problem};
use std::{
    io,
    pin::Pin,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    task::{Context, Poll, ready},
};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

/// Maximum size of a request head, including the URL, in bytes.
pub(crate) const HEAD_LEN_MAX: usize = 64 << 10;
/// hyper's default limit on the number of headers.
const HEADERS_MAX: usize = 100;

/// Shared flag that is set once a request on the connection has been parsed.
#[derive(Clone, Default)]
pub(crate) struct RequestParsed(Arc<AtomicBool>);

impl RequestParsed {
    pub(crate) fn set(&self) {
        self.0.store(true, Ordering::Release);
    }
}

/// A stream that rewrites hyper's error responses.
pub(crate) struct ProblemRewriter<S> {
    stream: S,
    parsed: RequestParsed,
    /// Unsent bytes of the replacement.
    pending: Vec<u8>,
}

impl<S> ProblemRewriter<S> {
    pub(crate) fn new(stream: S, parsed: RequestParsed) -> Self {
        Self { stream, parsed, pending: Vec::new() }
    }
}

impl<S: AsyncWrite + Unpin> ProblemRewriter<S> {
    fn poll_send(&mut self, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        while !self.pending.is_empty() {
            let sent = ready!(Pin::new(&mut self.stream).poll_write(context, &self.pending))?;
            if sent == 0 {
                return Poll::Ready(Err(io::ErrorKind::WriteZero.into()));
            }
            self.pending.drain(..sent);
        }
        Poll::Ready(Ok(()))
    }

    /// If `bytes` is a bare error response, queues the replacement and returns true.
    fn intercept(&mut self, bytes: &[u8]) -> bool {
        if self.parsed.0.load(Ordering::Acquire) {
            return false;
        }
        let Some(problem) = problem_for(bytes) else { return false };
        self.pending = encode_response(&problem);
        true
    }
}

/// Maps one of hyper's error responses to a problem.
fn problem_for(bytes: &[u8]) -> Option<Problem> {
    let rest = bytes.strip_prefix(b"HTTP/1.1 4")?;
    let is_bare = rest.ends_with(b"\r\n\r\n") && rest.windows(19).any(|part| part == b"content-length: 0\r\n");
    match rest.get(..2)? {
        b"00" if is_bare => Some(Problem::new(
            Code::BadRequest,
            "this is not a valid HTTP/1.1 request: its method, URL, version or one of its headers is malformed",
        )),
        b"14" | b"31" if is_bare => Some(Problem::new(
            Code::HeadTooLarge,
            format!(
                "a request may have at most {HEAD_LEN_MAX} bytes of URL and headers, and at most {HEADERS_MAX} \
                 headers"
            ),
        )),
        _ => None,
    }
}

fn encode_response(problem: &Problem) -> Vec<u8> {
    let body = serde_json::to_vec(problem).unwrap_or_default();
    let status = http::StatusCode::from_u16(problem.status).unwrap_or(http::StatusCode::BAD_REQUEST);
    let mut headers = http::HeaderMap::new();
    headers.insert(header::CONTENT_TYPE, http::HeaderValue::from_static("application/problem+json"));
    headers.insert(header::CACHE_CONTROL, http::HeaderValue::from_static("no-store"));
    headers.insert(header::CONTENT_LENGTH, http::HeaderValue::from(body.len()));
    headers.insert(header::CONNECTION, http::HeaderValue::from_static("close"));
    crate::cors::allow(&mut headers);
    let mut bytes = format!("HTTP/1.1 {status}\r\n").into_bytes();
    for (name, value) in &headers {
        bytes.extend_from_slice(&[name.as_str().as_bytes(), b": ", value.as_bytes(), b"\r\n"].concat());
    }
    bytes.extend_from_slice(b"\r\n");
    bytes.extend_from_slice(&body);
    bytes
}

impl<S: AsyncRead + Unpin> AsyncRead for ProblemRewriter<S> {
    fn poll_read(mut self: Pin<&mut Self>, context: &mut Context<'_>, buf: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_read(context, buf)
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for ProblemRewriter<S> {
    fn poll_write(mut self: Pin<&mut Self>, context: &mut Context<'_>, buf: &[u8]) -> Poll<io::Result<usize>> {
        ready!(self.poll_send(context))?;
        if self.intercept(buf) {
            return Poll::Ready(Ok(buf.len()));
        }
        Pin::new(&mut self.stream).poll_write(context, buf)
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        ready!(self.poll_send(context))?;
        Pin::new(&mut self.stream).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        ready!(self.poll_send(context))?;
        Pin::new(&mut self.stream).poll_shutdown(context)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bufs: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        ready!(self.poll_send(context))?;
        // A bare error response has no body, so it is a single buffer.
        if let [only] = bufs
            && self.intercept(only)
        {
            return Poll::Ready(Ok(only.len()));
        }
        Pin::new(&mut self.stream).poll_write_vectored(context, bufs)
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_bare_error_responses_are_rewritten() {
        let bare =
            |status: &str| problem_for(format!("HTTP/1.1 {status}\r\ncontent-length: 0\r\ndate: x\r\n\r\n").as_bytes());
        assert_eq!(bare("400 Bad Request").unwrap().code, Code::BadRequest);
        let large = bare("431 Request Header Fields Too Large").unwrap();
        assert!(large.code == Code::HeadTooLarge && large.detail.contains("65536"), "{large:?}");
        assert_eq!(bare("414 URI Too Long").unwrap().status, 431);
        assert!(bare("404 Not Found").is_none() && bare("200 OK").is_none());
        for others in ["HTTP/1.1 400 Bad Request\r\ncontent-length: 10\r\n\r\n", "HTTP/1.1 4", "", "HTTP/1.1 400 x"] {
            assert!(problem_for(others.as_bytes()).is_none(), "{others}");
        }
        assert!(problem_for(&encode_response(&large)).is_none(), "a replacement is not rewritten again");
    }
}
