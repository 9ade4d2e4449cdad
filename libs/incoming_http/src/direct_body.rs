//! Lets a handler read a long request body from the connection into its own buffer, which saves a copy of every byte.
//!
//! hyper reads from the stream only when it has passed on everything in its buffer. From that read on, it gets nothing
//! more. It therefore never sees the end of the body, and the connection closes after the response.

use axum::{body::Body, extract::Request};
use bytes::{Buf as _, Bytes};
use hyper::body::Body as _;
use parking_lot::Mutex;
use std::{
    io, mem,
    pin::Pin,
    sync::Arc,
    task::{Context, Poll, Waker, ready},
};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

/// Who reads from the stream.
enum Reader {
    Hyper,
    /// A handler waits for hyper's next read.
    Changing(Waker),
    Handler,
}

struct Shared<S: ?Sized> {
    reader: Reader,
    stream: S,
}

/// hyper's side of a connection.
pub(crate) struct SharedStream<S>(Arc<Mutex<Shared<S>>>);

/// The handler's side of a connection. It is an extension of requests with a large body.
#[derive(Clone)]
pub(crate) struct StreamHandle(Arc<Mutex<Shared<dyn AsyncRead + Send + Unpin>>>);

impl<S: AsyncRead + Send + Unpin + 'static> SharedStream<S> {
    pub(crate) fn new(stream: S) -> (Self, StreamHandle) {
        let shared = Arc::new(Mutex::new(Shared { reader: Reader::Hyper, stream }));
        (Self(Arc::clone(&shared)), StreamHandle(shared))
    }
}

impl StreamHandle {
    /// If so, the connection cannot serve another request.
    pub(crate) fn is_taken_over(&self) -> bool {
        !matches!(self.0.lock().reader, Reader::Hyper)
    }
}

/// A request body that is read without hyper's buffer. Reading fails if the connection ends before the body does.
pub struct DirectBody {
    /// Yields what hyper has already read.
    start: Body,
    chunk: Bytes,
    left: u64,
    stream: StreamHandle,
}

impl DirectBody {
    /// # Errors
    /// Returns the plain body unless it has a declared length of at least `len_min`.
    pub fn of(request: Request, len_min: u64) -> Result<Self, Body> {
        let (mut head, start) = request.into_parts();
        match (head.extensions.remove(), start.size_hint().exact()) {
            (Some(stream), Some(left)) if left >= len_min => Ok(Self { start, chunk: Bytes::new(), left, stream }),
            _ => Err(start),
        }
    }

    /// The number of bytes that have not been read.
    pub fn left(&self) -> u64 {
        self.left
    }

    /// Returns the number of bytes read. `buffer` must not be longer than the rest of the body.
    fn poll_fill(&mut self, context: &mut Context<'_>, buffer: &mut [u8]) -> Poll<io::Result<usize>> {
        while self.chunk.is_empty() {
            // Checked first, so that no frame can arrive after `start` was found empty.
            let is_taken_over = match &mut self.stream.0.lock().reader {
                Reader::Handler => true,
                reader => {
                    *reader = Reader::Changing(context.waker().clone());
                    false
                }
            };
            match Pin::new(&mut self.start).poll_frame(context) {
                Poll::Ready(None) => return Poll::Ready(Ok(0)),
                Poll::Ready(Some(frame)) => {
                    self.chunk = frame.map_err(io::Error::other)?.into_data().unwrap_or_default();
                }
                Poll::Pending if is_taken_over => {
                    let mut buffer = ReadBuf::new(buffer);
                    ready!(Pin::new(&mut self.stream.0.lock().stream).poll_read(context, &mut buffer))?;
                    return Poll::Ready(Ok(buffer.filled().len()));
                }
                Poll::Pending => return Poll::Pending,
            }
        }
        let len = self.chunk.len().min(buffer.len());
        self.chunk.copy_to_slice(&mut buffer[..len]);
        Poll::Ready(Ok(len))
    }
}

impl AsyncRead for DirectBody {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let wanted = self.left.min(buffer.remaining() as u64) as usize;
        if wanted > 0 {
            let len = ready!(self.poll_fill(context, buffer.initialize_unfilled_to(wanted)))?;
            if len == 0 {
                return Poll::Ready(Err(io::Error::new(io::ErrorKind::UnexpectedEof, "the connection has closed")));
            }
            buffer.advance(len);
            self.left -= len as u64;
        }
        Poll::Ready(Ok(()))
    }
}

impl<S: AsyncRead + Unpin> AsyncRead for SharedStream<S> {
    fn poll_read(self: Pin<&mut Self>, context: &mut Context<'_>, buffer: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        let mut shared = self.0.lock();
        if matches!(shared.reader, Reader::Hyper) {
            return Pin::new(&mut shared.stream).poll_read(context, buffer);
        }
        if let Reader::Changing(handler) = mem::replace(&mut shared.reader, Reader::Handler) {
            handler.wake();
        }
        Poll::Pending
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for SharedStream<S> {
    fn poll_write(self: Pin<&mut Self>, context: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.0.lock().stream).poll_write(context, bytes)
    }

    fn poll_write_vectored(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        slices: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.0.lock().stream).poll_write_vectored(context, slices)
    }

    fn is_write_vectored(&self) -> bool {
        self.0.lock().stream.is_write_vectored()
    }

    fn poll_flush(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0.lock().stream).poll_flush(context)
    }

    fn poll_shutdown(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0.lock().stream).poll_shutdown(context)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Proxies, listen, serve};
    use axum::{Router, routing::post};
    use std::time::Duration;
    use tokio::{
        io::{AsyncReadExt as _, AsyncWriteExt as _},
        net::TcpStream,
    };
    use tokio_util::sync::CancellationToken;

    const LEN: usize = 3 << 20;

    fn content() -> Vec<u8> {
        (0..LEN as u32 / 4).flat_map(u32::to_le_bytes).collect()
    }

    /// Sends the head of a request to a server that reads its body directly, after hyper has had time to read ahead.
    async fn request(more_head: &str, start: &[u8]) -> TcpStream {
        let compare = |request: Request| async {
            let Ok(mut body) = DirectBody::of(request, 0) else { return "not direct".to_owned() };
            tokio::time::sleep(Duration::from_millis(20)).await;
            let mut received = Vec::new();
            let outcome = body.read_to_end(&mut received).await;
            format!(
                "complete: {}, {} bytes, right: {}",
                outcome.is_ok(),
                received.len(),
                content().starts_with(&received)
            )
        };
        let (listener, router) = (listen("127.0.0.1:0").await.unwrap(), Router::new().route("/", post(compare)));
        let mut stream = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
        tokio::spawn(serve(listener, None, Proxies::default(), None, None, router, CancellationToken::new()));
        let head = format!("POST / HTTP/1.1\r\nhost: here\r\ncontent-length: {LEN}\r\n{more_head}\r\n");
        stream.write_all(&[head.as_bytes(), start].concat()).await.unwrap();
        stream
    }

    async fn response(mut stream: TcpStream) -> String {
        let mut response = String::new();
        stream.read_to_string(&mut response).await.unwrap();
        response
    }

    #[tokio::test]
    async fn every_byte_arrives_in_order_however_much_hyper_has_read() {
        let content = content();
        for with_head in [0, 1, 5_000, 100_000, 1 << 20, LEN] {
            let mut stream = request("", &content[..with_head]).await;
            tokio::time::sleep(Duration::from_millis(40)).await;
            // What follows the body is neither part of it nor served.
            stream.write_all(&[&content[with_head..], b"GET / HTTP/1.1\r\nhost: here\r\n\r\n"].concat()).await.unwrap();
            let response = response(stream).await;
            assert!(response.ends_with(&format!("complete: true, {LEN} bytes, right: true")), "{response}");
            assert!(response.contains("connection: close"), "{response}");
        }
    }

    #[tokio::test]
    async fn a_client_that_waits_for_100_continue_gets_it() {
        let (mut stream, mut interim) = (request("expect: 100-continue\r\n", &[]).await, [0; 25]);
        stream.read_exact(&mut interim).await.unwrap();
        assert_eq!(&interim, b"HTTP/1.1 100 Continue\r\n\r\n");
        stream.write_all(&content()).await.unwrap();
        assert!(response(stream).await.ends_with(&format!("complete: true, {LEN} bytes, right: true")));
    }

    #[tokio::test]
    async fn a_body_that_is_cut_short_fails_after_its_bytes() {
        let mut stream = request("", &content()[..LEN - 1]).await;
        stream.shutdown().await.unwrap();
        assert!(response(stream).await.ends_with(&format!("complete: false, {} bytes, right: true", LEN - 1)));
    }
}
