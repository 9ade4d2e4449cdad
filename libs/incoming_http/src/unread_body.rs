//! Finds out whether an HTTP/1.1 connection can serve another request after a response.
//!
//! hyper closes a connection if a handler leaves a body unread that has not arrived yet, and does not say so in the
//! response. The client's next request would fail. So a short rest is awaited here, and otherwise the response says it.

use bytes::Bytes;
use http::{Request, header};
use http_body_util::BodyExt as _;
use hyper::body::{Body, Frame, Incoming, SizeHint};
use std::{
    pin::Pin,
    task::{Context, Poll, ready},
    time::Duration,
};
use tokio::{
    sync::oneshot::{self, error::TryRecvError},
    time::timeout,
};

/// Up to so many bytes are read and discarded to keep a connection.
const DISCARDED_LEN_MAX: u64 = 4096;
/// How long a response waits for them.
const DISCARD_TIMEOUT: Duration = Duration::from_millis(200);

/// A request's body that is handed to its [`UnreadRest`] if it is dropped before its end.
pub(crate) struct WatchedBody {
    body: Option<Incoming>,
    hand_back: Option<oneshot::Sender<Incoming>>,
}

/// What a handler leaves of a body.
pub(crate) struct UnreadRest {
    handed_back: oneshot::Receiver<Incoming>,
    /// Reading would ask the client for a body that nobody wants.
    expects_continue: bool,
}

impl WatchedBody {
    pub(crate) fn new(body: Incoming) -> Self {
        Self { body: Some(body), hand_back: None }
    }
}

impl UnreadRest {
    /// Returns `None` for a request without a body.
    pub(crate) fn of(request: &mut Request<WatchedBody>) -> Option<Self> {
        if request.body().is_end_stream() {
            return None;
        }
        let (hand_back, handed_back) = oneshot::channel();
        request.body_mut().hand_back = Some(hand_back);
        Some(Self { handed_back, expects_continue: request.headers().contains_key(header::EXPECT) })
    }

    /// Discards a short rest, and returns whether the body has been read to its end.
    pub(crate) async fn discard(mut self) -> bool {
        match self.handed_back.try_recv() {
            Err(TryRecvError::Closed) => true,
            // A task of the handler still has the body.
            Err(TryRecvError::Empty) => false,
            Ok(_) if self.expects_continue => false,
            Ok(rest) => timeout(DISCARD_TIMEOUT, discard_if_short(rest)).await.unwrap_or(false),
        }
    }
}

async fn discard_if_short(mut rest: Incoming) -> bool {
    let mut discarded_len = 0;
    while rest.size_hint().lower().saturating_add(discarded_len) <= DISCARDED_LEN_MAX {
        match rest.frame().await {
            None => return true,
            Some(Err(_)) => return false,
            Some(Ok(frame)) => discarded_len += frame.data_ref().map_or(0, Bytes::len) as u64,
        }
    }
    false
}

impl Body for WatchedBody {
    type Data = Bytes;
    type Error = hyper::Error;

    fn poll_frame(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<hyper::Result<Frame<Bytes>>>> {
        let Some(body) = &mut self.body else { return Poll::Ready(None) };
        let frame = ready!(Pin::new(&mut *body).poll_frame(context));
        if frame.is_none() || body.is_end_stream() {
            self.hand_back = None;
        }
        Poll::Ready(frame)
    }

    fn is_end_stream(&self) -> bool {
        self.body.as_ref().is_none_or(Incoming::is_end_stream)
    }

    fn size_hint(&self) -> SizeHint {
        self.body.as_ref().map(Incoming::size_hint).unwrap_or_default()
    }
}

impl Drop for WatchedBody {
    fn drop(&mut self) {
        if let Some(hand_back) = self.hand_back.take()
            && let Some(body) = self.body.take()
        {
            let _ = hand_back.send(body);
        }
    }
}

#[cfg(test)]
mod tests {
    use crate::{Proxies, listen, serve};
    use axum::{Router, extract::Path, routing::post};
    use bytes::Bytes;
    use http::StatusCode;
    use std::time::Duration;
    use tokio::{
        io::{AsyncReadExt as _, AsyncWriteExt as _},
        net::TcpStream,
    };
    use tokio_util::sync::CancellationToken;

    async fn connect() -> TcpStream {
        let ignore = |Path(status): Path<u16>| async move { StatusCode::from_u16(status).unwrap() };
        let read = |_: Bytes| async { StatusCode::BAD_REQUEST };
        let router = Router::new().route("/ignore/{status}", post(ignore)).route("/read", post(read));
        let listener = listen("127.0.0.1:0").await.unwrap();
        let stream = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
        tokio::spawn(serve(listener, None, Proxies::default(), None, None, router, CancellationToken::new()));
        stream
    }

    async fn send(stream: &mut TcpStream, path: &str, headers: &str, body: &str) {
        let request = format!("POST {path} HTTP/1.1\r\nhost: here\r\n{headers}\r\n\r\n{body}");
        stream.write_all(request.as_bytes()).await.unwrap();
    }

    async fn response(stream: &mut TcpStream) -> String {
        let mut head = String::new();
        while !head.ends_with("\r\n\r\n") {
            head.push(stream.read_u8().await.expect("the connection has closed").into());
        }
        head
    }

    async fn assert_serves_another_request(stream: &mut TcpStream) {
        send(stream, "/ignore/202", "content-length: 0", "").await;
        assert!(response(stream).await.starts_with("HTTP/1.1 202"));
    }

    #[tokio::test]
    async fn a_body_that_has_arrived_keeps_the_connection() {
        let long = "x".repeat(100_000);
        let mut stream = connect().await;
        for (path, headers, body) in [
            ("/ignore/400", "content-length: 2", "[]"),
            ("/ignore/307", "transfer-encoding: chunked", "2\r\n[]\r\n0\r\n\r\n"),
            ("/read", "content-length: 100000", &long),
            ("/read", "transfer-encoding: chunked", "2\r\n[]\r\n0\r\n\r\n"),
        ] {
            send(&mut stream, path, headers, body).await;
            let head = response(&mut stream).await;
            assert!(!head.contains("connection: close"), "{path} with {headers}: {head}");
            assert_serves_another_request(&mut stream).await;
        }
    }

    /// Python's clients send the head and the body apart.
    #[tokio::test]
    async fn a_short_body_that_is_late_keeps_the_connection() {
        // On a busy machine, the server's wait can end before a body is sent.
        for _ in 0..20 {
            let mut stream = connect().await;
            send(&mut stream, "/ignore/400", "content-length: 2", "").await;
            tokio::time::sleep(Duration::from_millis(20)).await;
            stream.write_all(b"[]").await.unwrap();
            if !response(&mut stream).await.contains("connection: close") {
                return assert_serves_another_request(&mut stream).await;
            }
        }
        panic!("the server never waited for the body");
    }

    #[tokio::test]
    async fn a_response_without_the_whole_body_says_that_the_connection_closes() {
        let long_chunk = format!("2000\r\n{}\r\n", "x".repeat(0x2000));
        for status in [200, 307, 400] {
            for (headers, start) in [
                ("content-length: 2", ""),
                ("content-length: 2\r\nexpect: 100-continue", ""),
                ("content-length: 100000", "x"),
                ("transfer-encoding: chunked", &long_chunk),
            ] {
                let mut stream = connect().await;
                send(&mut stream, &format!("/ignore/{status}"), headers, start).await;
                let head = response(&mut stream).await;
                assert!(head.starts_with(&format!("HTTP/1.1 {status}")), "{headers}: {head}");
                assert!(head.contains("connection: close"), "{headers}: {head}");
            }
        }
    }
}
