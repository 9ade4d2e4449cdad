//! Resets the streams whose response is not read, and finds idle connections.
//!
//! With HTTP/1.1 the kernel notices a client that stops reading. With HTTP/2 one stream can stop while the others, which
//! behind a proxy are other people's, go on. A stream is reset by ending its task.

use super::SEND_BUFFER_LEN;
use bytes::{Buf, Bytes};
use futures_util::task::AtomicWaker;
use hyper::{
    body::{Body, Frame, SizeHint},
    rt::Executor,
};
use parking_lot::Mutex;
use std::{
    pin::Pin,
    sync::{
        Arc, OnceLock, Weak,
        atomic::{
            AtomicBool, AtomicUsize,
            Ordering::{Relaxed, SeqCst},
        },
    },
    task::{Context, Poll, ready},
    time::Duration,
};
use tokio::task::AbortHandle;

#[derive(Clone, Default)]
pub(super) struct Watchdog(Arc<Connection>);

#[derive(Default)]
struct Connection {
    /// Cleared by a check.
    had_request: AtomicBool,
    /// Oldest first.
    streams: Mutex<Vec<Weak<Stream>>>,
}

/// A request, until the last piece of its response has been sent.
pub(super) struct Stream {
    connection: Arc<Connection>,
    task: OnceLock<AbortHandle>,
    unsent_pieces: AtomicUsize,
    all_sent: AtomicWaker,
    /// Cleared by a check, and set by progress.
    has_moved: AtomicBool,
}

impl Watchdog {
    pub(super) fn begin(&self) -> Arc<Stream> {
        let stream = Arc::new(Stream {
            connection: Arc::clone(&self.0),
            task: OnceLock::new(),
            unsent_pieces: AtomicUsize::new(0),
            all_sent: AtomicWaker::new(),
            has_moved: AtomicBool::new(true),
        });
        let mut streams = self.0.streams.lock();
        if streams.len() == streams.capacity() {
            streams.retain(|stream| stream.strong_count() > 0);
        }
        streams.push(Arc::downgrade(&stream));
        stream
    }

    /// Resets a stream between half of `timeout` and all of it after its last progress. Returns when none makes any.
    pub(super) async fn until_idle(&self, timeout: Duration) {
        loop {
            tokio::time::sleep(timeout / 2).await;
            let mut is_in_use = self.0.had_request.swap(false, Relaxed);
            for stream in self.0.streams.lock().iter().filter_map(Weak::upgrade) {
                if stream.unsent_pieces.load(SeqCst) == 0 || stream.has_moved.swap(false, Relaxed) {
                    is_in_use = true;
                } else if let Some(task) = stream.task.get() {
                    task.abort();
                }
            }
            if !is_in_use {
                return;
            }
        }
    }
}

/// hyper starts the task of a stream right after it has called the service for it.
impl<F: Future<Output: Send> + Send + 'static> Executor<F> for Watchdog {
    fn execute(&self, future: F) {
        let task = tokio::spawn(future);
        if let Some(stream) = self.0.streams.lock().last().and_then(Weak::upgrade) {
            let _ = stream.task.set(task.abort_handle());
        }
    }
}

impl Stream {
    pub(super) fn watch<B: Body>(self: Arc<Self>, body: B) -> WatchedBody<B> {
        let is_large = body.size_hint().upper().is_none_or(|len| len > SEND_BUFFER_LEN as u64);
        WatchedBody { body, stream: self, is_large, has_ended: false }
    }
}

impl Drop for Stream {
    fn drop(&mut self) {
        self.connection.had_request.store(true, Relaxed);
    }
}

pub(super) struct WatchedBody<B> {
    body: B,
    stream: Arc<Stream>,
    /// Such a body ends only once it is sent, so that there is a task to end. A tile is not worth the further frame.
    is_large: bool,
    has_ended: bool,
}

impl<B: Body<Data = Bytes> + Unpin> Body for WatchedBody<B> {
    type Data = Piece;
    type Error = B::Error;

    fn poll_frame(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<Result<Frame<Piece>, B::Error>>> {
        if !self.has_ended
            && let Some(frame) = ready!(Pin::new(&mut self.body).poll_frame(context))
        {
            return Poll::Ready(Some(frame.map(|frame| frame.map_data(|bytes| Piece::new(bytes, &self.stream)))));
        }
        self.has_ended = true;
        self.stream.all_sent.register(context.waker());
        if self.is_large && self.stream.unsent_pieces.load(SeqCst) > 0 { Poll::Pending } else { Poll::Ready(None) }
    }

    fn is_end_stream(&self) -> bool {
        !self.is_large && self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}

pub(super) struct Piece {
    bytes: Bytes,
    stream: Arc<Stream>,
}

impl Piece {
    fn new(bytes: Bytes, stream: &Arc<Stream>) -> Self {
        if stream.unsent_pieces.fetch_add(1, SeqCst) == 0 {
            stream.has_moved.store(true, Relaxed);
        }
        Self { bytes, stream: Arc::clone(stream) }
    }
}

impl Drop for Piece {
    fn drop(&mut self) {
        if self.stream.unsent_pieces.fetch_sub(1, SeqCst) == 1 {
            self.stream.all_sent.wake();
        }
    }
}

impl Buf for Piece {
    fn remaining(&self) -> usize {
        self.bytes.len()
    }

    fn chunk(&self) -> &[u8] {
        &self.bytes
    }

    fn advance(&mut self, len: usize) {
        self.stream.has_moved.store(true, Relaxed);
        self.bytes.advance(len);
    }
}
