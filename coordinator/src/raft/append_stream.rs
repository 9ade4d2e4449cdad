//! Carries many `AppendEntries` messages in one HTTP request, and their answers in its response.
//!
//! That saves headers, routing and a token check for each message. A frame is a length (`u32`, big-endian) and JSON. The
//! response starts with an empty frame. Until that has arrived the leader sends single requests, so proxies
//! that buffer bodies work too.

use axum::body::Body;
use bytes::{Bytes, BytesMut};
use futures_util::{FutureExt as _, Stream, StreamExt as _, TryStreamExt as _, stream};
use serde::{Serialize, de::DeserializeOwned};
use std::{
    io,
    pin::Pin,
    time::{Duration, Instant},
};
use tokio::{sync::mpsc, time::timeout};
use tokio_util::{codec::LengthDelimitedCodec, io::StreamReader, sync::CancellationToken, task::AbortOnDropHandle};

/// Maximum message size in bytes. Fits the largest entry that the API accepts, or many small ones.
pub(crate) const MESSAGE_LEN_MAX: usize = 32 << 20;
/// A follower ends a stream after this time, so that the leader's token is checked again.
const LIFETIME: Duration = Duration::from_secs(60);
/// A leader replaces a stream at this age, before the follower ends it.
const AGE_MAX: Duration = Duration::from_secs(45);
/// The timeout for opening a stream, and the pause before the next attempt.
const OPEN_TIMEOUT: Duration = Duration::from_secs(5);
const EMPTY_FRAME: &[u8] = &[0; 4];

fn frames(body: impl Stream<Item = io::Result<Bytes>>) -> impl Stream<Item = io::Result<BytesMut>> {
    LengthDelimitedCodec::builder().max_frame_length(MESSAGE_LEN_MAX).new_read(StreamReader::new(body))
}

pub(super) fn frame(message: &impl Serialize) -> io::Result<Bytes> {
    let mut bytes = Vec::with_capacity(1000);
    bytes.extend_from_slice(EMPTY_FRAME);
    serde_json::to_writer(&mut bytes, message)?;
    let len = u32::try_from(bytes.len() - EMPTY_FRAME.len()).map_err(io::Error::other)?;
    bytes[..EMPTY_FRAME.len()].copy_from_slice(&len.to_be_bytes());
    Ok(bytes.into())
}

/// Returns the JSON in a frame.
pub(super) fn unframed(frame: &Bytes) -> Bytes {
    frame.slice(EMPTY_FRAME.len()..)
}

/// The follower's side. The stream ends at the first error, which the leader then gets with a single request.
pub(crate) fn serve<M: DeserializeOwned + Send, A: Serialize, F: Future<Output = Option<A>> + Send>(
    request: Body,
    stopped: CancellationToken,
    answer: impl Fn(M) -> F + Send + 'static,
) -> Body {
    let messages = frames(request.into_data_stream().map_err(io::Error::other));
    let answers = stream::unfold((messages, answer), |(mut messages, answer)| async move {
        let message = serde_json::from_slice(&messages.next().await?.ok()?).ok()?;
        let answered = answer(message);
        let answered = frame(&answered.await?);
        Some((answered, (messages, answer)))
    });
    let ended = async move { timeout(LIFETIME, stopped.cancelled()).await };
    Body::from_stream(stream::iter([Ok(Bytes::from_static(EMPTY_FRAME))]).chain(answers).take_until(ended))
}

/// The leader's side.
pub(super) struct AppendStream {
    messages: mpsc::Sender<Bytes>,
    answers: Pin<Box<dyn Stream<Item = io::Result<BytesMut>> + Send + Sync>>,
    opened_at: Instant,
}

impl AppendStream {
    async fn open(request: reqwest::RequestBuilder) -> Option<Self> {
        let (opened_at, (messages, mut receiver)) = (Instant::now(), mpsc::channel(1));
        let body = stream::poll_fn(move |context| receiver.poll_recv(context)).map(io::Result::Ok);
        let response = request.body(reqwest::Body::wrap_stream(body)).send().await.ok()?;
        if !response.status().is_success() {
            return None;
        }
        let mut answers = Box::pin(frames(response.bytes_stream().map_err(io::Error::other)));
        answers.next().await?.ok()?.is_empty().then_some(Self { messages, answers, opened_at })
    }

    /// Returns the stream with the answer. After a failure or a timeout, it would be out of step.
    pub(super) async fn exchange<A: DeserializeOwned>(mut self, frame: Bytes) -> Option<(Self, A)> {
        self.messages.send(frame).await.ok()?;
        let answer = serde_json::from_slice(&self.answers.next().await?.ok()?).ok()?;
        Some((self, answer))
    }
}

/// Holds the stream to one follower, or opens it in the background.
#[derive(Default)]
pub(super) struct StreamSlot {
    open: Option<AppendStream>,
    opening: Option<AbortOnDropHandle<AppendStream>>,
}

impl StreamSlot {
    /// Takes the stream if it is ready. Otherwise opens one with a request from `requests`.
    pub(super) fn take<R>(&mut self, requests: impl FnOnce() -> R) -> Option<AppendStream>
    where
        R: Fn() -> reqwest::RequestBuilder + Send + 'static,
    {
        if let Some(opening) = &mut self.opening {
            self.open = opening.now_or_never()?.ok();
            self.opening = None;
        }
        let stream = self.open.take().filter(|stream| stream.opened_at.elapsed() < AGE_MAX);
        if stream.is_none() {
            self.opening = Some(AbortOnDropHandle::new(tokio::spawn(open_with_retries(requests()))));
        }
        stream
    }

    pub(super) fn put_back(&mut self, stream: AppendStream) {
        self.open = Some(stream);
    }
}

async fn open_with_retries(request: impl Fn() -> reqwest::RequestBuilder) -> AppendStream {
    loop {
        let opening = timeout(OPEN_TIMEOUT, AppendStream::open(request()));
        if let Ok(Some(stream)) = opening.await {
            return stream;
        }
        tokio::time::sleep(OPEN_TIMEOUT).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use axum::{Router, routing::post};
    use microtome_incoming_http::Proxies;

    /// Doubles numbers other than 0.
    async fn start(stopped: CancellationToken) -> impl Fn(&str) -> reqwest::RequestBuilder {
        let listener = microtome_incoming_http::listen("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let double = |number: u32| async move { (number != 0).then_some(2 * number) };
        let router = Router::new().route("/stream", post(move |body| async move { serve(body, stopped, double) }));
        tokio::spawn(microtome_incoming_http::serve(
            listener,
            None,
            Proxies::default(),
            None,
            None,
            router,
            Default::default(),
        ));
        let http = reqwest::Client::builder().no_proxy().tls_certs_only([]).build().unwrap();
        move |path| http.post(format!("http://{address}/{path}"))
    }

    #[tokio::test]
    async fn a_stream_carries_messages_until_one_fails_or_the_follower_stops() {
        let stopped = CancellationToken::new();
        let request = start(stopped.clone()).await;
        assert!(AppendStream::open(request("unknown")).await.is_none());
        let mut stream = AppendStream::open(request("stream")).await.unwrap();
        for number in 1..100 {
            let answer: u32;
            (stream, answer) = stream.exchange(frame(&number).unwrap()).await.unwrap();
            assert_eq!(answer, 2 * number);
        }
        assert!(stream.exchange::<u32>(frame(&0).unwrap()).await.is_none());
        let mut stream = AppendStream::open(request("stream")).await.unwrap();
        stopped.cancel();
        assert!(stream.answers.next().await.is_none_or(|frame| frame.is_err()));
    }
}
