//! HTTP/2, with which a browser asks for all tiles of a screen in one round trip.

#[cfg(test)]
mod tests;
mod watchdog;

use crate::listen::HEAD_LEN_MAX;
use bytes::Bytes;
use futures_util::TryFutureExt as _;
use http::{HeaderValue, Request, Response, header};
use hyper::{
    body::{Body, Incoming},
    server::conn::http2::Builder,
    service::service_fn,
};
use hyper_util::{rt::TokioIo, server::graceful::Watcher};
use std::{convert::Infallible, error::Error, time::Duration};
use tokio::io::{AsyncRead, AsyncWrite};
use watchdog::Watchdog;

pub(crate) const ALPN: &[u8] = b"h2";
const STREAMS_MAX: u32 = 128;
/// Streams that are cancelled before the server has looked at them. A viewer that jumps cancels all of its own at once.
const EARLY_RESETS_MAX: usize = 2 * STREAMS_MAX as usize;
/// Fills a line of 1 Gbit/s with a round trip of 60 ms. So much of an unread request body is buffered, and twice that for a
/// whole connection.
pub(crate) const STREAM_WINDOW: u32 = 8 << 20;
const FRAME_LEN_MAX: u32 = 256 << 10;
const SEND_BUFFER_LEN: usize = 128 << 10;

/// Serves a connection until it ends, or is idle for `stall_timeout`. A response that is not read for that long is reset.
pub(crate) async fn serve<F, B>(
    stream: impl AsyncRead + AsyncWrite + Send + Unpin + 'static,
    respond: impl Fn(Request<Incoming>) -> F,
    watcher: Watcher,
    stall_timeout: Duration,
    stream_window: u32,
) -> hyper::Result<()>
where
    F: Future<Output = Result<Response<B>, Infallible>> + Send + 'static,
    B: Body<Data = Bytes, Error: Into<Box<dyn Error + Send + Sync>>> + Send + Unpin + 'static,
{
    let watchdog = &Watchdog::default();
    let service = service_fn(move |request| {
        let exchange = watchdog.begin();
        respond(with_host_header(request)).map_ok(|response| response.map(|body| exchange.watch(body)))
    });
    let mut builder = Builder::new(watchdog.clone());
    builder.max_concurrent_streams(STREAMS_MAX).max_pending_accept_reset_streams(EARLY_RESETS_MAX);
    // An upload that waits for the disk leaves room for other requests.
    builder.initial_stream_window_size(stream_window).initial_connection_window_size(2 * stream_window);
    builder.max_frame_size(FRAME_LEN_MAX).max_send_buf_size(SEND_BUFFER_LEN).max_header_list_size(HEAD_LEN_MAX as u32);
    tokio::select! {
        ended = watcher.watch(builder.serve_connection(TokioIo::new(stream), service)) => ended,
        () = watchdog.until_idle(stall_timeout) => Ok(()),
    }
}

/// Gives the request the form of HTTP/1.1, on which redirects and S3's signatures rely.
fn with_host_header<B>(request: Request<B>) -> Request<B> {
    let (mut head, body) = request.into_parts();
    let uri = std::mem::take(&mut head.uri).into_parts();
    if let Some(Ok(host)) = uri.authority.map(|host| HeaderValue::from_str(host.as_str())) {
        head.headers.insert(header::HOST, host);
    }
    head.uri = uri.path_and_query.map(Into::into).unwrap_or_default();
    Request::from_parts(head, body)
}
