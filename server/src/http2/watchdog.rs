//! Finds connections that hold a slot or the memory of a response without using it.
//!
//! With HTTP/1.1 the kernel notices a client that stops reading. With HTTP/2 one stream can stop while TCP goes on.

use bytes::{Buf, Bytes};
use hyper::body::{Body, Frame, SizeHint};
use parking_lot::Mutex;
use std::{
    pin::Pin,
    sync::{
        Arc, Weak,
        atomic::{AtomicBool, Ordering::Relaxed},
    },
    task::{Context, Poll},
    time::Duration,
};

#[derive(Default)]
pub(super) struct Watchdog(Arc<Activity>);

/// Each flag is cleared by a check, and set by progress.
#[derive(Default)]
struct Activity {
    had_request: AtomicBool,
    unsent_responses: Mutex<Vec<Weak<AtomicBool>>>,
}

impl Watchdog {
    pub(super) fn begin(&self) -> Exchange {
        Exchange(Arc::clone(&self.0))
    }

    /// Returns between half of `timeout` and all of it after the last progress.
    pub(super) async fn until_stuck(&self, timeout: Duration) {
        loop {
            tokio::time::sleep(timeout / 2).await;
            let responses: Vec<_> = self.0.unsent_responses.lock().iter().filter_map(Weak::upgrade).collect();
            let is_idle =
                Arc::strong_count(&self.0) == 1 && responses.is_empty() && !self.0.had_request.swap(false, Relaxed);
            if is_idle || responses.iter().any(|has_moved| !has_moved.swap(false, Relaxed)) {
                return;
            }
        }
    }
}

/// A request, until its response has been handed over.
pub(super) struct Exchange(Arc<Activity>);

impl Exchange {
    pub(super) fn watch<B>(self, body: B) -> WatchedBody<B> {
        WatchedBody { body, exchange: self, has_moved: Weak::new() }
    }

    fn new_flag(&self) -> Arc<AtomicBool> {
        let (has_moved, mut responses) = (Arc::new(AtomicBool::new(true)), self.0.unsent_responses.lock());
        if responses.len() == responses.capacity() {
            responses.retain(|flag| flag.strong_count() > 0);
        }
        responses.push(Arc::downgrade(&has_moved));
        has_moved
    }
}

impl Drop for Exchange {
    fn drop(&mut self) {
        self.0.had_request.store(true, Relaxed);
    }
}

pub(super) struct WatchedBody<B> {
    body: B,
    exchange: Exchange,
    /// Shared by the pieces of this response that wait to be sent.
    has_moved: Weak<AtomicBool>,
}

impl<B: Body<Data = Bytes> + Unpin> Body for WatchedBody<B> {
    type Data = Piece;
    type Error = B::Error;

    fn poll_frame(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<Result<Frame<Piece>, B::Error>>> {
        Pin::new(&mut self.body).poll_frame(context).map_ok(|frame| {
            let has_moved = self.has_moved.upgrade().unwrap_or_else(|| self.exchange.new_flag());
            self.has_moved = Arc::downgrade(&has_moved);
            frame.map_data(|bytes| Piece { bytes, has_moved })
        })
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}

pub(super) struct Piece {
    bytes: Bytes,
    has_moved: Arc<AtomicBool>,
}

impl Buf for Piece {
    fn remaining(&self) -> usize {
        self.bytes.len()
    }

    fn chunk(&self) -> &[u8] {
        &self.bytes
    }

    fn advance(&mut self, len: usize) {
        self.has_moved.store(true, Relaxed);
        self.bytes.advance(len);
    }
}
