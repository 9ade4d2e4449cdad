//! Streams a replica as a response body. Pieces are read on the blocking pool, two ahead of the network.
//!
//! Mounts open long ranges and read only their start. So a user's download begins with small pieces, and gets large ones
//! only after it has taken some megabytes, and while memory is plentiful. Thousands of hanging clients then fit the budget.

use crate::{
    spawn_helpers::blocking,
    storage::{
        blobs::{Blob, ReadGuard, UncachedReader},
        disk::aligned_buffer::{AlignedBuffer, PIECE_BYTES},
    },
};
use axum::body::Body;
use bytes::Bytes;
use futures_util::{StreamExt as _, stream};
use microtome_proto::media_type::is_slide_archive;
use microtome_slide::{ReadAt as _, ZipOfFiles, redaction::Overlay};
use std::{
    io,
    ops::Range,
    sync::{Arc, LazyLock},
    time::Duration,
};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// Pieces read ahead.
pub(super) const READAHEAD: usize = 2;

const SMALL_PIECE_BYTES: u64 = 64 << 10;

/// Bytes per permit of the memory budget. Each body holds permits for its readahead.
const BYTES_PER_PERMIT: u64 = SMALL_PIECE_BYTES;
/// Permits per budget. Users and other nodes have separate budgets. A client that stops reading holds 192 KiB, or 6 MiB once
/// it has read the first megabytes. Large pieces get only half of a budget, so at least 1,300 such clients fit into 512 MiB.
static BUDGET_PERMITS: LazyLock<usize> =
    LazyLock::new(|| (crate::memory_limit::budget(512 << 20) / BYTES_PER_PERMIT) as usize);
/// How long a body may wait for permits.
const BUDGET_TIMEOUT: Duration = Duration::from_secs(20);

static USER_BUDGET: LazyLock<Arc<Semaphore>> = LazyLock::new(|| Arc::new(Semaphore::new(*BUDGET_PERMITS)));
static NODE_BUDGET: LazyLock<Arc<Semaphore>> = LazyLock::new(|| Arc::new(Semaphore::new(*BUDGET_PERMITS)));

/// The kind of client that reads a replica.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum ReaderKind {
    /// A user. Reads use the page cache, since the data is likely to be read again, and repair damage first.
    User,
    /// Another node that clones or repairs. Never waits for a repair, which could in turn be waiting for that node.
    Node,
}

struct BodySource {
    method: ReadMethod,
    overlay: Option<Overlay>,
    /// Prevents the material from expiring during a user's download.
    _reading: Option<ReadGuard>,
    _budget: OwnedSemaphorePermit,
}

enum ReadMethod {
    Blob(Arc<Blob>),
    Uncached(UncachedReader),
    Zip(ZipOfFiles),
}

/// Streams `range`. The first piece is read before returning, so that an early failure can still become an error or a
/// redirect. A later failure aborts the connection, so that the client notices the truncation.
pub(super) async fn body(blob: Arc<Blob>, range: Range<u64>, reader: ReaderKind) -> io::Result<Body> {
    require_checksums(&blob, &range)?;
    stream_from(range, reader, move |budget| BodySource::open(blob, reader, budget)).await
}

/// Like [`body`], for the user of a share.
pub(super) async fn shared_body(blob: Arc<Blob>, overlay: Option<Overlay>, range: Range<u64>) -> io::Result<Body> {
    require_checksums(&blob, &range)?;
    let open = move |budget| BodySource { overlay, ..BodySource::open(blob, ReaderKind::User, budget) };
    stream_from(range, ReaderKind::User, open).await
}

/// Like [`body`], for a ZIP that is made from the files in the replica.
pub(super) async fn zip_body(blob: Arc<Blob>, zip: ZipOfFiles, range: Range<u64>) -> io::Result<Body> {
    let open =
        move |budget| BodySource { method: ReadMethod::Zip(zip), ..BodySource::open(blob, ReaderKind::User, budget) };
    stream_from(range, ReaderKind::User, open).await
}

/// The archive of a slide in a source lacks the checksums of its files until it is hashed. Its first byte is known, and
/// clients ask for that to have it hashed soon.
fn require_checksums(blob: &Blob, range: &Range<u64>) -> io::Result<()> {
    if blob.is_unhashed() && range.end > 1 && is_slide_archive(&blob.manifest().replica.media_type) {
        return Err(io::Error::new(
            io::ErrorKind::ResourceBusy,
            "this slide of several files is not yet verified: view it or use 'microtome get' to have that done first",
        ));
    }
    Ok(())
}

async fn stream_from(
    range: Range<u64>,
    reader: ReaderKind,
    open: impl FnOnce(OwnedSemaphorePermit) -> BodySource + Send + 'static,
) -> io::Result<Body> {
    let budget = reader.reserve(range.end - range.start).await?;
    let mut pieces = pieces(range, reader.reserved_piece_len(), Arc::clone(reader.budget()));
    let Some(first) = pieces.next() else { return Ok(Body::empty()) };
    let is_whole = first.is_last;
    let (source, first) = blocking(move || {
        let source = Arc::new(open(budget));
        let first = source.read(first)?;
        Ok((source, first))
    })
    .await?;
    if is_whole {
        return Ok(Body::from(first));
    }
    let rest = pieces.map(move |piece| {
        let source = Arc::clone(&source);
        blocking(move || source.read(piece))
    });
    Ok(Body::from_stream(stream::iter([Ok(first)]).chain(stream::iter(rest).buffered(READAHEAD))))
}

impl ReaderKind {
    fn budget(self) -> &'static Arc<Semaphore> {
        match self {
            Self::User => &USER_BUDGET,
            Self::Node => &NODE_BUDGET,
        }
    }

    /// The length of the pieces that a body can always read.
    const fn reserved_piece_len(self) -> u64 {
        match self {
            Self::User => SMALL_PIECE_BYTES,
            Self::Node => PIECE_BYTES,
        }
    }

    /// Acquires the memory budget for streaming `len` bytes.
    pub(super) async fn reserve(self, len: u64) -> io::Result<OwnedSemaphorePermit> {
        let permits = permits(len.min((READAHEAD as u64 + 1) * self.reserved_piece_len()));
        let wait = tokio::time::timeout(BUDGET_TIMEOUT, Arc::clone(self.budget()).acquire_many_owned(permits));
        match wait.await {
            Ok(budget) => budget.map_err(io::Error::other),
            Err(_) => {
                Err(io::Error::new(io::ErrorKind::ResourceBusy, "too many downloads are in progress on this node"))
            }
        }
    }
}

fn permits(len: u64) -> u32 {
    len.div_ceil(BYTES_PER_PERMIT) as u32
}

impl BodySource {
    fn open(blob: Arc<Blob>, reader: ReaderKind, budget: OwnedSemaphorePermit) -> Self {
        let (method, reading) = match reader {
            ReaderKind::User => {
                let reading = blob.read_guard();
                (ReadMethod::Blob(blob), Some(reading))
            }
            ReaderKind::Node => (ReadMethod::Uncached(UncachedReader::open(blob)), None),
        };
        Self { method, overlay: None, _reading: reading, _budget: budget }
    }

    fn read(self: &Arc<Self>, Piece { range: piece, budget, .. }: Piece) -> io::Result<Bytes> {
        let mut memory = AlignedBuffer::default();
        let len = (piece.end - piece.start) as usize;
        match &self.method {
            ReadMethod::Blob(blob) => {
                // Short ranges are the tiles of viewers that read the file themselves.
                if len as u64 > 2 * SMALL_PIECE_BYTES {
                    blob.give_way();
                }
                blob.read_exact_at(memory.prefix_mut(len), piece.start)
            }
            ReadMethod::Zip(zip) => zip.read_exact_at(memory.prefix_mut(len), piece.start),
            ReadMethod::Uncached(uncached) => uncached.read(&mut memory, len, piece.start),
        }?;
        if let Some(overlay) = &self.overlay {
            overlay.apply(memory.prefix_mut(len), piece.start);
        }
        Ok(Bytes::from_owner(BodyPiece { memory, len, _source: Arc::clone(self), _budget: budget }))
    }
}

/// A buffer that returns to the pool after it has been sent.
struct BodyPiece {
    memory: AlignedBuffer,
    len: usize,
    /// Holds the memory budget until the bytes are sent.
    _source: Arc<BodySource>,
    _budget: Option<OwnedSemaphorePermit>,
}

impl AsRef<[u8]> for BodyPiece {
    fn as_ref(&self) -> &[u8] {
        self.memory.filled(self.len)
    }
}

struct Piece {
    range: Range<u64>,
    is_last: bool,
    /// For a piece that is longer than the body's reservation allows.
    budget: Option<OwnedSemaphorePermit>,
}

/// Splits the range at multiples of the piece size, so that whole groups can be verified in place.
fn pieces(range: Range<u64>, reserved_len: u64, budget: Arc<Semaphore>) -> impl Iterator<Item = Piece> + Send {
    let mut start = range.start;
    std::iter::from_fn(move || {
        let end_of = |piece_len: u64| (start / piece_len + 1).saturating_mul(piece_len).min(range.end);
        let is_likely_read = start - range.start >= PIECE_BYTES || range.end - range.start <= 2 * PIECE_BYTES;
        let is_large = is_likely_read
            && end_of(PIECE_BYTES) > end_of(reserved_len)
            && budget.available_permits() > *BUDGET_PERMITS / 2;
        // A large piece takes a whole buffer.
        let budget = is_large.then(|| Arc::clone(&budget).try_acquire_many_owned(permits(PIECE_BYTES)).ok()).flatten();
        let piece = start..end_of(if budget.is_some() { PIECE_BYTES } else { reserved_len });
        start = piece.end;
        (!piece.is_empty()).then_some(Piece { is_last: piece.end == range.end, range: piece, budget })
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::storage::blobs::tests::{blobs, incoming};
    use http_body_util::BodyExt as _;

    #[test]
    fn pieces_are_aligned_and_grow_while_memory_is_plentiful() {
        let ends = |range: Range<u64>, permits| {
            let found: Vec<_> = pieces(range.clone(), SMALL_PIECE_BYTES, Arc::new(Semaphore::new(permits))).collect();
            let starts = found.iter().map(|piece| piece.range.start);
            assert!(
                starts.eq([range.start].into_iter().chain(found.iter().map(|piece| piece.range.end)).take(found.len()))
            );
            found.iter().map(|piece| piece.range.end).collect::<Vec<_>>()
        };
        let small = |count| (1..=count).map(|nth| nth * SMALL_PIECE_BYTES);
        let long = 5..3 * PIECE_BYTES + 7;
        let grown: Vec<_> = small(33).chain([2 * PIECE_BYTES, 3 * PIECE_BYTES, long.end]).collect();
        assert_eq!(ends(long.clone(), *BUDGET_PERMITS), grown);
        assert_eq!(ends(long.clone(), *BUDGET_PERMITS / 2), Vec::from_iter(small(96).chain([long.end])));
        assert_eq!(ends(5..PIECE_BYTES + 7, *BUDGET_PERMITS), [PIECE_BYTES, PIECE_BYTES + 7]);
        assert!(ends(3..3, *BUDGET_PERMITS).is_empty());
    }

    const LEN: usize = 4 * PIECE_BYTES as usize + 5;
    const UNITS: usize = READAHEAD + 1;

    /// Twelve readers compete for a budget of three. Each keeps its permits until its last byte is sent.
    #[tokio::test]
    async fn slow_readers_stay_within_the_memory_budget_and_all_finish() {
        let dir = tempfile::tempdir().unwrap();
        let data: Vec<u8> = (0..LEN as u32).map(|i| i.wrapping_mul(0x9e37_79b9).to_be_bytes()[0]).collect();
        let blobs = blobs(dir.path(), 8);
        let (folder, manifest) = incoming(&blobs, 1, &data);
        let blob = blobs.publish(&folder, &manifest).unwrap();
        let budget = &*USER_BUDGET;
        let _others = budget.acquire_many((*BUDGET_PERMITS - 3 * UNITS) as u32).await.unwrap();

        let (started, mut bodies) = tokio::sync::mpsc::unbounded_channel();
        for _ in 0..12 {
            let (blob, started) = (Arc::clone(&blob), started.clone());
            tokio::spawn(async move {
                let _ = started.send(body(blob, 0..LEN as u64, ReaderKind::User).await.unwrap());
            });
        }
        let mut slow = Vec::new();
        for _ in 0..3 {
            slow.push(bodies.recv().await.unwrap());
        }
        assert!(budget.available_permits() < UNITS, "no other body has started");
        for left in (0..12).rev() {
            let mut body = slow.remove(0);
            let (mut all, mut last) = (Vec::new(), Bytes::new());
            while let Some(frame) = body.frame().await {
                last = frame.unwrap().into_data().unwrap();
                all.extend_from_slice(&last);
            }
            assert!(all == data);
            drop(body);
            tokio::task::yield_now().await;
            let free = 2_usize.saturating_sub(left) * UNITS;
            assert!(bodies.try_recv().is_err(), "its last bytes are not sent yet");
            assert_eq!(budget.available_permits(), free, "its last bytes are not sent yet");
            drop(last);
            if left >= 3 {
                slow.push(bodies.recv().await.unwrap());
            }
        }
        assert_eq!(budget.available_permits(), 3 * UNITS, "all permits are released");
    }
}
