//! The MD5 of an upload, which Swift uses as its ETag.

use axum::body::Body;
use bytes::Bytes;
use futures_util::{StreamExt as _, stream};
use md5::{Digest as _, Md5};
use microtome_proto::{Code, Problem};
use parking_lot::Mutex;
use std::sync::Arc;

/// Hashes a request body while it is forwarded.
pub(super) struct Md5Check {
    expected: Option<String>,
    hasher: Mutex<Md5>,
    /// Bytes still to come; `None` while the length is unknown.
    remaining: Mutex<Option<u64>>,
}

impl Md5Check {
    pub(super) fn new(etag: Option<&str>, length: Option<u64>) -> Arc<Self> {
        let expected = etag.map(|etag| etag.trim_matches('"').to_ascii_lowercase());
        Arc::new(Self { expected, hasher: Mutex::default(), remaining: Mutex::new(length) })
    }

    /// Returns a body that fails before its end if the hash is wrong, so that the upload never replaces a file.
    pub(super) fn wrap(self: &Arc<Self>, body: Body) -> Body {
        let check = Arc::clone(self);
        let chunks = body.into_data_stream().map(Some).chain(stream::iter([None]));
        Body::from_stream(chunks.map(move |chunk| {
            let chunk = chunk.transpose()?;
            check.update(chunk.as_ref());
            check.verify().map(|()| chunk.unwrap_or_default()).map_err(axum::Error::new)
        }))
    }

    /// `None` is the end of the body.
    fn update(&self, chunk: Option<&Bytes>) {
        let mut remaining = self.remaining.lock();
        *remaining = match chunk {
            Some(chunk) => {
                self.hasher.lock().update(chunk);
                remaining.map(|bytes| bytes.saturating_sub(chunk.len() as u64))
            }
            None => Some(0),
        };
    }

    /// Fails if the body is complete and differs from the ETag of the request.
    pub(super) fn verify(&self) -> Result<(), Problem> {
        let is_complete = *self.remaining.lock() == Some(0);
        if is_complete && self.expected.as_ref().is_some_and(|expected| *expected != self.md5()) {
            let detail = format!("the MD5 of the upload is {}, which differs from its ETag header", self.md5());
            return Err(Problem::new(Code::HashMismatch, detail));
        }
        Ok(())
    }

    pub(super) fn md5(&self) -> String {
        format!("{:x}", self.hasher.lock().clone().finalize())
    }
}
