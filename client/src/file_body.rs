//! A file as the body of a request, which each attempt reads anew.

use crate::ClientError;
use bytes::BytesMut;
use futures_util::stream;
use reqwest::{
    Body, RequestBuilder,
    header::{CONTENT_LENGTH, CONTENT_TYPE},
};
use std::{io, path::PathBuf, time::Duration};
use tokio::{fs::File, io::AsyncReadExt as _, sync::watch};

const CHUNK_LEN: usize = 256 << 10;

#[derive(Debug, Clone)]
pub(crate) struct FileBody {
    pub(crate) path: PathBuf,
    /// For sending all of it.
    pub(crate) timeout: Duration,
    /// The part that has been sent.
    pub(crate) sent: watch::Sender<f64>,
}

impl FileBody {
    pub(crate) async fn attach(&self, request: RequestBuilder) -> Result<RequestBuilder, ClientError> {
        let unreadable = |source| ClientError::Io { doing: format!("read {}", self.path.display()), source };
        let file = File::open(&self.path).await.map_err(unreadable)?;
        let len = file.metadata().await.map_err(unreadable)?.len();
        let chunks = stream::try_unfold((file.take(len), self.sent.clone()), move |(mut file, sent)| async move {
            let mut chunk = BytesMut::with_capacity(CHUNK_LEN);
            file.read_buf(&mut chunk).await?;
            sent.send_replace(1.0 - file.limit() as f64 / len.max(1) as f64);
            io::Result::Ok((!chunk.is_empty()).then_some((chunk, (file, sent))))
        });
        Ok(request
            .header(CONTENT_TYPE, "application/octet-stream")
            .header(CONTENT_LENGTH, len)
            .body(Body::wrap_stream(chunks)))
    }
}
