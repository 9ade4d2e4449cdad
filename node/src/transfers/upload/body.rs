//! Reads a request body into buffers on the connection thread, so that the upload task wakes once per buffer instead
//! of once per packet.

use super::lease::LastReceived;
use crate::storage::{
    blobs::hash_tree::{self, Leaf},
    disk::aligned_buffer::{AlignedBuffer, PIECE_BYTES},
};
use axum::{
    body::Body,
    extract::Request,
    http::{HeaderMap, HeaderValue},
};
use bytes::Bytes;
use http_body_util::BodyExt as _;
use microtome_incoming_http::DirectBody;
use microtome_proto::{
    Code, Problem,
    tus::{self, Checksum},
};
use std::{collections::VecDeque, fmt::Display, pin::Pin, sync::Arc, time::Duration};
use tokio::{
    io::AsyncReadExt as _,
    sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel},
    time::{Instant, Sleep, sleep},
};
use tokio_util::sync::{CancellationToken, DropGuard};

/// Maximum time between two frames of a body.
const IDLE_TIMEOUT: Duration = Duration::from_secs(60);

/// A body that is read directly costs the client its connection. Debug builds lower the size, so that crash and fault
/// tests cover the code path of large files.
const DIRECT_READ_MIN: u64 = if cfg!(debug_assertions) { PIECE_BYTES } else { 256 << 20 };

/// A body that is read directly is hashed in steps of this size, which are still in the processor's cache.
const READ_LEN_MAX: usize = 256 << 10;

/// The data for an upload.
pub(crate) enum UploadBody {
    Frames(Body),
    Direct(DirectBody),
}

impl UploadBody {
    pub(crate) fn of(request: Request) -> Self {
        DirectBody::of(request, DIRECT_READ_MIN).map_or_else(Self::Frames, Self::Direct)
    }
}

/// How a body has ended: with an optional trailer checksum, or a client error.
type BodyEnd = Result<Option<Checksum>, Problem>;

/// The connection's side, which fills the buffers lent to it. Buffers end at multiples of the piece size, so that whole
/// groups are hashed.
pub(super) struct BufferFiller {
    /// Total size of the upload.
    size: u64,
    /// Upload offset of the next byte.
    offset: u64,
    /// Available buffers. The first is being filled.
    buffers: VecDeque<AlignedBuffer>,
    /// Bytes in the first buffer.
    filled: usize,
    /// See [`FilledBuffer::leaves`].
    leaves: Vec<Leaf>,
    lent: UnboundedReceiver<AlignedBuffer>,
    /// Cancelled when `lent` is closed. Waiting for this instead saves a wake-up for each lent buffer.
    closed: CancellationToken,
    events: UnboundedSender<BodyEvent>,
    last_received: Arc<LastReceived>,
    idle_timeout: Duration,
    idle_timer: Pin<Box<Sleep>>,
}

/// The upload task's side, which lends buffers and gets them back filled, in order.
#[derive(Debug)]
pub(super) struct BodyBuffers {
    lend: Option<(UnboundedSender<AlignedBuffer>, DropGuard)>,
    events: UnboundedReceiver<BodyEvent>,
    /// Come before `events`.
    put_back: VecDeque<BodyEvent>,
    last_received: Arc<LastReceived>,
}

/// An event from the connection.
#[derive(Debug)]
pub(super) enum BodyEvent {
    Bytes(FilledBuffer),
    End(BodyEnd),
}

#[derive(Debug)]
pub(super) struct FilledBuffer {
    pub(super) memory: AlignedBuffer,
    pub(super) len: usize,
    /// Those of its first whole groups, as far as they have been hashed.
    pub(super) leaves: Vec<Leaf>,
}

/// Creates both sides for a body that starts at `offset` in an upload of `size` bytes. Nothing is read until a buffer
/// is lent.
pub(super) fn buffers(offset: u64, size: u64) -> (BufferFiller, BodyBuffers) {
    let (lend, lent) = unbounded_channel();
    let (sender, receiver) = unbounded_channel();
    let (last_received, closed) = (Arc::<LastReceived>::default(), CancellationToken::new());
    let filler = BufferFiller {
        size,
        offset,
        buffers: VecDeque::new(),
        filled: 0,
        leaves: Vec::new(),
        lent,
        closed: closed.clone(),
        events: sender,
        last_received: Arc::clone(&last_received),
        idle_timeout: IDLE_TIMEOUT,
        idle_timer: Box::pin(sleep(IDLE_TIMEOUT)),
    };
    let lend = Some((lend, closed.drop_guard()));
    (filler, BodyBuffers { lend, events: receiver, put_back: VecDeque::new(), last_received })
}

pub(crate) fn too_long(size: u64) -> Problem {
    Problem::new(Code::TooLarge, format!("the body exceeds the upload's length of {size} bytes"))
}

impl BufferFiller {
    /// Fills buffers until the body ends or the upload task closes its side. A partly filled buffer is sent too, even
    /// if this future is dropped on a disconnect.
    pub(super) async fn run(mut self, body: UploadBody) {
        let Some(first) = self.lent.recv().await else { return };
        self.buffers.push_back(first);
        let ended = match body {
            UploadBody::Frames(body) => self.copy_frames(body).await,
            UploadBody::Direct(body) => self.read_directly(body).await,
        };
        let Some(ended) = ended else { return };
        self.flush();
        let _ = self.events.send(BodyEvent::End(ended));
    }

    /// Returns `None` if the upload task closed its side.
    async fn read_directly(&mut self, mut body: DirectBody) -> Option<BodyEnd> {
        if body.left() > self.size.saturating_sub(self.offset) {
            return Some(Err(too_long(self.size)));
        }
        while body.left() > 0 {
            if self.buffers.is_empty() {
                // Let the thread's other connections run.
                tokio::task::yield_now().await;
                self.buffers.push_back(self.lent.recv().await?);
            }
            self.idle_timer.as_mut().reset(Instant::now() + self.idle_timeout);
            let (capacity, room) = (self.capacity(), self.room().min(READ_LEN_MAX));
            let target = &mut self.buffers.front_mut()?.prefix_mut(capacity)[self.filled..self.filled + room];
            tokio::select! {
                biased;
                () = self.closed.cancelled() => return None,
                read = body.read(target) => match read {
                    Ok(len) => self.hash_and_advance(len),
                    Err(error) => return Some(Err(ended_early(&error))),
                },
                () = &mut self.idle_timer => return Some(Err(idle(self.idle_timeout))),
            }
        }
        Some(Ok(None))
    }

    /// Returns `None` if the upload task closed its side.
    async fn copy_frames(&mut self, mut body: Body) -> Option<BodyEnd> {
        let mut checksum = None;
        loop {
            self.idle_timer.as_mut().reset(Instant::now() + self.idle_timeout);
            let frame = tokio::select! {
                biased;
                memory = self.lent.recv() => {
                    self.buffers.push_back(memory?);
                    continue;
                }
                frame = body.frame() => frame,
                () = &mut self.idle_timer => return Some(Err(idle(self.idle_timeout))),
            };
            let frame = match frame {
                Some(Ok(frame)) => frame,
                None => return Some(checksum.transpose()),
                Some(Err(error)) => return Some(Err(ended_early(&error))),
            };
            match frame.into_data() {
                Ok(piece) if piece.len() as u64 > self.size - self.offset.min(self.size) => {
                    return Some(Err(too_long(self.size)));
                }
                Ok(piece) => self.copy_chunk(&piece).await?,
                Err(frame) => checksum = frame.trailers_ref().and_then(checksum_of),
            }
        }
    }

    /// Copies a chunk of the body. Returns `None` if the upload task closed its side.
    async fn copy_chunk(&mut self, piece: &Bytes) -> Option<()> {
        let (mut piece, capacity) = (&piece[..], self.capacity());
        while !piece.is_empty() {
            if self.buffers.is_empty() {
                self.buffers.push_back(self.lent.recv().await?);
            }
            let (part, rest) = piece.split_at(self.room().min(piece.len()));
            self.buffers.front_mut()?.prefix_mut(capacity)[self.filled..self.filled + part.len()].copy_from_slice(part);
            self.advance(part.len());
            piece = rest;
        }
        Some(())
    }

    fn capacity(&self) -> usize {
        PIECE_BYTES.min(self.size) as usize
    }

    /// The number of bytes that complete the first buffer.
    fn room(&self) -> usize {
        (((self.offset / PIECE_BYTES + 1) * PIECE_BYTES).min(self.size) - self.offset) as usize
    }

    fn hash_and_advance(&mut self, len: usize) {
        if let Some(buffer) = self.buffers.front() {
            let (start, bytes) = (self.offset - self.filled as u64, buffer.filled(self.filled + len));
            hash_tree::extend_whole_leaves(self.size, start, bytes, &mut self.leaves);
        }
        self.advance(len);
    }

    /// Records that `len` bytes were added to the first buffer.
    fn advance(&mut self, len: usize) {
        self.last_received.touch();
        let is_full = len == self.room();
        self.filled += len;
        self.offset += len as u64;
        if is_full {
            self.flush();
        }
    }

    fn flush(&mut self) {
        let (len, leaves) = (std::mem::take(&mut self.filled), std::mem::take(&mut self.leaves));
        if len > 0
            && let Some(memory) = self.buffers.pop_front()
        {
            let _ = self.events.send(BodyEvent::Bytes(FilledBuffer { memory, len, leaves }));
        }
    }
}

fn idle(timeout: Duration) -> Problem {
    Problem::new(Code::UploadIdle, format!("no data received for {} s", timeout.as_secs()))
}

fn ended_early(error: &dyn Display) -> Problem {
    Problem::new(Code::BadRequest, format!("the body ended early: {error}"))
}

fn checksum_of(trailers: &HeaderMap) -> Option<Result<Checksum, Problem>> {
    let text = trailers.get(tus::CHECKSUM).map(HeaderValue::to_str)?.unwrap_or_default();
    let bad = |error: tus::InvalidChecksum| Problem::new(Code::BadRequest, error.to_string());
    Some(text.parse().map_err(bad))
}

impl Drop for BufferFiller {
    fn drop(&mut self) {
        self.flush();
    }
}

impl BodyBuffers {
    pub(super) fn last_received(&self) -> Arc<LastReceived> {
        Arc::clone(&self.last_received)
    }

    /// Lends a buffer to the connection.
    pub(super) fn lend(&self, memory: AlignedBuffer) {
        if let Some((lend, _)) = &self.lend {
            // Fails harmlessly if the connection is closed.
            let _ = lend.send(memory);
        }
    }

    /// Stops reading the body. The connection then sends its partly filled buffer.
    pub(super) fn close(&mut self) {
        self.lend = None;
    }

    /// Returns the next event, or `None` once the connection's side is dropped.
    pub(super) async fn next(&mut self) -> Option<BodyEvent> {
        match self.put_back.pop_front() {
            None => self.events.recv().await,
            event => event,
        }
    }

    /// Makes [`Self::next`] return these events again.
    pub(super) fn put_back(&mut self, events: Vec<BodyEvent>) {
        self.put_back = events.into();
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures_util::{FutureExt as _, StreamExt as _, stream};
    use microtome_proto::Code;

    const PIECE_LEN: usize = 300_000;

    fn pieces(count: usize) -> Vec<Bytes> {
        (0..count).map(|number| vec![number as u8 + 1; PIECE_LEN].into()).collect()
    }

    fn body(pieces: Vec<Bytes>) -> UploadBody {
        UploadBody::Frames(Body::from_stream(stream::iter(pieces.into_iter().map(Ok::<_, std::io::Error>))))
    }

    /// Collects the body using two buffers. Returns the buffer lengths, the data and the end event.
    async fn all(buffers: &mut BodyBuffers) -> (Vec<usize>, Vec<u8>, Option<BodyEnd>) {
        let (mut lens, mut bytes) = (Vec::new(), Vec::new());
        buffers.lend(AlignedBuffer::default());
        buffers.lend(AlignedBuffer::default());
        loop {
            match buffers.next().await {
                Some(BodyEvent::Bytes(FilledBuffer { mut memory, len, .. })) => {
                    lens.push(len);
                    bytes.extend_from_slice(memory.prefix_mut(len));
                    buffers.lend(memory);
                }
                Some(BodyEvent::End(ended)) => return (lens, bytes, Some(ended)),
                None => return (lens, bytes, None),
            }
        }
    }

    #[tokio::test]
    async fn buffers_are_aligned_regardless_of_chunk_sizes() {
        let (offset, sent) = (PIECE_BYTES - 5, pieces(15));
        let (filler, mut buffers) = buffers(offset, 10 * PIECE_BYTES);
        let ((), (lens, bytes, ended)) = tokio::join!(filler.run(body(sent.clone())), all(&mut buffers));
        let whole = PIECE_BYTES as usize;
        assert_eq!(lens, [5, whole, whole, 15 * PIECE_LEN - 5 - 2 * whole]);
        assert_eq!(bytes, sent.concat());
        assert!(ended.unwrap().is_ok());
    }

    /// Both buffers stay in use even if chunks end exactly at buffer boundaries.
    #[tokio::test]
    async fn no_buffer_is_lost() {
        let whole = PIECE_BYTES as usize;
        let sent = (0..6).map(|number| vec![number; whole].into()).collect();
        let (filler, mut buffers) = buffers(0, 10 * PIECE_BYTES);
        let lend = async {
            let mut addresses = std::collections::BTreeSet::new();
            buffers.lend(AlignedBuffer::default());
            buffers.lend(AlignedBuffer::default());
            while let Some(BodyEvent::Bytes(FilledBuffer { mut memory, len, .. })) = buffers.next().await {
                addresses.insert(memory.prefix_mut(len).as_ptr() as usize);
                // Let the filler poll the body before this buffer is returned.
                tokio::task::yield_now().await;
                buffers.lend(memory);
                tokio::task::yield_now().await;
            }
            addresses.len()
        };
        assert_eq!(tokio::join!(filler.run(body(sent)), lend).1, 2);
    }

    #[tokio::test]
    async fn leaves_that_are_hashed_in_steps_are_those_of_the_whole_buffer() {
        let (offset, size) = (PIECE_BYTES - 100_001, PIECE_BYTES + 70_003);
        let (mut filler, mut buffers) = buffers(offset, size);
        for _ in 0..2 {
            let (start, mut memory) = (filler.offset, AlignedBuffer::default());
            let bytes: Vec<u8> = (0..filler.room()).map(|at| (at % 251) as u8).collect();
            memory.prefix_mut(bytes.len()).copy_from_slice(&bytes);
            filler.buffers.push_back(memory);
            bytes.chunks(7001).for_each(|step| filler.hash_and_advance(step.len()));
            let Some(BodyEvent::Bytes(FilledBuffer { leaves, .. })) = buffers.next().await else { panic!("no bytes") };
            assert!(leaves.len() > 4 && leaves == hash_tree::whole_leaves(size, start, &bytes), "{start}");
        }
    }

    #[tokio::test]
    async fn a_chunk_beyond_the_end_is_rejected_and_earlier_data_is_kept() {
        let (filler, mut buffers) = buffers(0, 2 * PIECE_LEN as u64 + 1);
        let ((), (_, bytes, ended)) = tokio::join!(filler.run(body(pieces(3))), all(&mut buffers));
        assert_eq!(bytes, pieces(2).concat());
        assert_eq!(ended.unwrap().unwrap_err().code, Code::TooLarge);
    }

    #[tokio::test]
    async fn nothing_is_read_before_a_buffer_is_lent() {
        let (filler, mut receiver) = buffers(0, 10);
        let mut filler = Box::pin(filler.run(body(pieces(1))));
        assert!((&mut filler).now_or_never().is_none());
        receiver.close();
        assert!(filler.now_or_never().is_some(), "nothing was lent, and nothing will be");
        assert!(receiver.next().await.is_none());
    }

    #[tokio::test]
    async fn a_partial_buffer_is_sent_on_disconnect_or_close() {
        for unwanted in [false, true] {
            let sent = stream::iter([Ok::<_, std::io::Error>(pieces(1).remove(0))]).chain(stream::pending());
            let (filler, mut buffers) = buffers(0, PIECE_BYTES);
            let mut filler = Box::pin(filler.run(UploadBody::Frames(Body::from_stream(sent))));
            buffers.lend(AlignedBuffer::default());
            assert!((&mut filler).now_or_never().is_none());
            if unwanted {
                buffers.close();
                filler.await;
            } else {
                drop(filler);
            }
            assert!(
                matches!(buffers.next().await, Some(BodyEvent::Bytes(FilledBuffer { len: PIECE_LEN, .. }))),
                "{unwanted}"
            );
            assert!(buffers.next().await.is_none(), "{unwanted}");
        }
    }

    #[tokio::test]
    async fn an_idle_body_times_out() {
        let body = Body::from_stream(stream::pending::<Result<Bytes, std::io::Error>>());
        let (mut filler, mut buffers) = buffers(0, 10);
        filler.idle_timeout = Duration::from_millis(5);
        let ((), (_, bytes, ended)) = tokio::join!(filler.run(UploadBody::Frames(body)), all(&mut buffers));
        assert!(bytes.is_empty());
        let problem = ended.unwrap().unwrap_err();
        // tus clients do not retry after 408.
        assert_eq!((problem.code, problem.status), (Code::UploadIdle, 503));
    }
}
