//! Keeps a request's body for a second attempt, without buffering it.

use axum::body::Body;
use bytes::Bytes;
use hyper::body::{Body as HttpBody, Frame, SizeHint};
use parking_lot::Mutex;
use std::{
    pin::Pin,
    sync::Arc,
    task::{Context, Poll},
};

/// A body that can be lent out until a borrower begins to read it.
pub struct KeptBody(Option<Arc<Mutex<Option<Body>>>>);

impl KeptBody {
    /// An empty body can be read any number of times.
    pub fn new(body: Body) -> Self {
        if body.is_end_stream() { Self(None) } else { Self(Some(Arc::new(Mutex::new(Some(body))))) }
    }

    /// Returns `None` once a part of the body is gone.
    pub fn lend(&self) -> Option<Body> {
        let Some(shared) = &self.0 else { return Some(Body::empty()) };
        let size = shared.lock().as_ref()?.size_hint();
        Some(Body::new(LentBody { shared: Arc::clone(shared), size, taken: None }))
    }
}

struct LentBody {
    shared: Arc<Mutex<Option<Body>>>,
    /// Before the first read.
    size: SizeHint,
    taken: Option<Body>,
}

impl HttpBody for LentBody {
    type Data = Bytes;
    type Error = axum::Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, axum::Error>>> {
        if self.taken.is_none() {
            let body = self.shared.lock().take();
            self.taken = body;
        }
        match &mut self.taken {
            Some(body) => Pin::new(body).poll_frame(context),
            None => Poll::Ready(Some(Err(axum::Error::new("another attempt has read the body")))),
        }
    }

    fn is_end_stream(&self) -> bool {
        self.taken.as_ref().is_some_and(Body::is_end_stream)
    }

    fn size_hint(&self) -> SizeHint {
        self.taken.as_ref().map_or(self.size, Body::size_hint)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use axum::body::to_bytes;

    #[tokio::test]
    async fn a_body_is_lent_until_somebody_reads_it() {
        let kept = KeptBody::new(Body::from("slide"));
        let unread = kept.lend().unwrap();
        assert_eq!(unread.size_hint().exact(), Some(5));
        assert_eq!(to_bytes(kept.lend().unwrap(), 5).await.unwrap(), "slide");
        assert!(kept.lend().is_none());
        assert!(to_bytes(unread, 5).await.is_err(), "it must not pass for an empty body");
    }
}
