//! Writes an upload's buffers to disk. Several are written concurrently while the next one fills. They join the
//! hash tree in order, and checkpoints run in parallel. Data with a checksum becomes durable only after it is verified.

use super::{
    CHECKPOINT_BYTES,
    body::{BodyBuffers, BodyEvent, FilledBuffer, too_long},
    checksum::{BodyDigests, DeclaredChecksum},
    lease::WriterLease,
    no_space,
    state::{Upload, taken_over},
    writer::{UploadWriter, WriteCursor},
};
use crate::{
    spawn_helpers::blocking,
    storage::{
        blobs::hash_tree::Leaf,
        disk::{self, NoSpace, aligned_buffer::AlignedBuffer},
    },
};
use bytes::Bytes;
use futures_util::{StreamExt as _, stream::FuturesOrdered};
use microtome_proto::{Code, Problem, tus::Checksum};
use std::{io, sync::Arc};
use tokio::{
    sync::{Semaphore, SemaphorePermit},
    task::{JoinError, JoinHandle, spawn_blocking},
};
use tokio_util::sync::CancellationToken;

/// Concurrent direct writes per upload. Many disks are slow with one request at a time and stall during a sync.
/// Buffered writes return immediately and need no concurrency.
const CONCURRENT_WRITES: usize = 24;
/// Extra buffers shared by all uploads (192 MiB), in addition to two per upload.
static EXTRA_BUFFERS: Semaphore = Semaphore::const_new(96);

/// A buffer whose bytes have been written.
struct WrittenBuffer {
    bytes: Bytes,
    /// Those of its whole groups.
    leaves: Vec<Leaf>,
    /// Set if an extra buffer was already lent to replace this one.
    extra_permit: Option<SemaphorePermit<'static>>,
}

/// Receives a body until it ends, fails or is superseded, and makes the data durable. After a disk failure or a
/// checksum mismatch no writer is returned, and the upload must be reopened.
pub(super) async fn receive(
    upload: &Arc<Upload>,
    lease: &WriterLease,
    stop: &CancellationToken,
    writer: Box<UploadWriter>,
    checksum: &DeclaredChecksum,
    buffers: BodyBuffers,
) -> (Option<Box<UploadWriter>>, Result<(), Problem>) {
    if upload.reservation.space().is_full() {
        return (Some(writer), Err(disk_full()));
    }
    let mut sink = UploadSink::new(upload, writer, checksum, buffers);
    let received = loop {
        let UploadSink { buffers, writing, .. } = &mut sink;
        tokio::select! {
            biased;
            () = lease.revoked() => break Err(taken_over()),
            () = stop.cancelled() => break Err(Problem::new(Code::NotReady, "the node is stopping")),
            Some(written) = writing.next() => if let Err(error) = sink.advance(written).await {
                break Err(write_problem(upload, &error));
            },
            came = buffers.next() => match came {
                Some(BodyEvent::Bytes(buffer)) => {
                    if let Err(error) = sink.reserve_space(buffer.len as u64).await {
                        break Err(no_space(&error));
                    }
                    sink.write(buffer);
                    if upload.reservation.space().is_full() {
                        break Err(disk_full());
                    }
                }
                Some(BodyEvent::End(ended)) => break ended,
                None => break Err(Problem::new(Code::BadRequest, "the connection closed before the end of the body")),
            },
        }
    };
    lease.stop_receiving();
    if *checksum != DeclaredChecksum::Absent
        && let Err(problem) = sink.check(checksum, received.clone()).await
    {
        return (None, Err(problem));
    }
    let (writer, finished) = sink.finish().await;
    (writer, received.map(drop).and(finished.map_err(|error| write_problem(upload, &error))))
}

fn write_problem(upload: &Upload, error: &io::Error) -> Problem {
    match error.kind() {
        io::ErrorKind::StorageFull => {
            upload.reservation.space().mark_full();
            disk_full()
        }
        // Another request declared the length while this one was in flight.
        io::ErrorKind::InvalidInput => too_long(upload.size()),
        _ => disk::problem(error),
    }
}

fn disk_full() -> Problem {
    let detail = "another process has filled the node's disk; the received data is kept, and the upload can resume when space \
         is free";
    Problem::new(Code::NoSpace, detail)
}

/// The upload's writer together with the digests of the current request.
struct HashingWriter {
    writer: Box<UploadWriter>,
    digests: BodyDigests,
}

struct UploadSink {
    upload: Arc<Upload>,
    buffers: BodyBuffers,
    /// If so, there is no checkpoint before the body ends.
    has_checksum: bool,
    cursor: WriteCursor,
    /// Writes in progress, in file order.
    writing: FuturesOrdered<JoinHandle<io::Result<WrittenBuffer>>>,
    /// A write failed, so all later buffers are discarded.
    has_failed: bool,
    /// The writer while it is idle.
    hasher: Option<HashingWriter>,
    /// The task that owns the writer while it updates the digests.
    hashing: Option<JoinHandle<HashingWriter>>,
    syncing: Option<JoinHandle<io::Result<u64>>>,
}

impl UploadSink {
    /// Lends two buffers, so that one fills while the other is written.
    fn new(upload: &Arc<Upload>, writer: Box<UploadWriter>, checksum: &DeclaredChecksum, buffers: BodyBuffers) -> Self {
        buffers.lend(AlignedBuffer::default());
        buffers.lend(AlignedBuffer::default());
        Self {
            upload: Arc::clone(upload),
            buffers,
            has_checksum: *checksum != DeclaredChecksum::Absent,
            cursor: writer.cursor(),
            writing: FuturesOrdered::new(),
            has_failed: false,
            hasher: Some(HashingWriter { writer, digests: BodyDigests::new(checksum) }),
            hashing: None,
            syncing: None,
        }
    }

    /// Starts writing a buffer. Errors surface in order through `writing`.
    fn write(&mut self, FilledBuffer { memory, len, leaves }: FilledBuffer) {
        let may_have_more = self.cursor.is_direct() && self.writing.len() < CONCURRENT_WRITES;
        let extra_permit = if may_have_more { EXTRA_BUFFERS.try_acquire().ok() } else { None };
        if extra_permit.is_some() {
            self.buffers.lend(AlignedBuffer::default());
        }
        let position = self.cursor.next(len);
        self.writing.push_back(spawn_blocking(move || {
            let leaves = position?.write(memory.filled(len), leaves)?;
            Ok(WrittenBuffer { bytes: memory.into_bytes(len), leaves, extra_permit })
        }));
    }

    /// Reserves space for the next bytes of a deferred-length upload, a whole checkpoint at a time if possible.
    async fn reserve_space(&mut self, bytes: u64) -> Result<(), NoSpace> {
        let reservation = &self.upload.reservation;
        if !self.upload.is_size_deferred() {
            return Ok(());
        }
        if reservation.left() < bytes {
            let raise = || reservation.raise_to(CHECKPOINT_BYTES).or_else(|_| reservation.raise_to(bytes));
            reservation.space().with_room(raise).await?;
        }
        reservation.consume(bytes);
        Ok(())
    }

    /// Adds a written buffer to the hash tree and the digests. Returns a write error only once, and earlier data can still
    /// be made durable.
    async fn advance(&mut self, written: Result<io::Result<WrittenBuffer>, JoinError>) -> io::Result<()> {
        if self.has_failed {
            return Ok(());
        }
        let buffer = written.map_err(io::Error::from).flatten().inspect_err(|_| self.has_failed = true)?;
        let mut hasher = self.wait_for_hashing().await?;
        if !self.has_checksum && hasher.writer.pending_bytes() >= CHECKPOINT_BYTES {
            self.wait_for_checkpoint().await?;
            let checkpoint = hasher.writer.checkpoint(false);
            self.syncing = Some(spawn_blocking(move || checkpoint.commit()));
        }
        if buffer.extra_permit.is_none() {
            // Lend an unallocated buffer, so that only buffers with data use memory.
            self.buffers.lend(AlignedBuffer::default());
        }
        self.upload.feed.offer(hasher.writer.offset(), &buffer.bytes);
        hasher.writer.advance(&buffer.bytes, &buffer.leaves);
        if !self.has_checksum {
            self.hasher = Some(hasher);
            return Ok(());
        }
        self.hashing = Some(spawn_blocking(move || {
            hasher.digests.update(&buffer.bytes);
            hasher
        }));
        Ok(())
    }

    /// Waits for hashing to finish and takes the writer.
    async fn wait_for_hashing(&mut self) -> io::Result<HashingWriter> {
        if let Some(hashing) = self.hashing.take() {
            self.hasher = Some(hashing.await?);
        }
        self.hasher.take().ok_or_else(|| io::Error::other("the writer has already failed"))
    }

    /// Waits for all writes and hashing. Returns the writer and any write error that was not returned yet.
    async fn ended(&mut self) -> (io::Result<HashingWriter>, io::Result<()>) {
        let mut ended = Ok(());
        while let Some(written) = self.writing.next().await {
            ended = ended.and(self.advance(written).await);
        }
        (self.wait_for_hashing().await, ended)
    }

    /// Verifies the body against its header or trailer checksum. An incomplete body always fails.
    async fn check(
        &mut self,
        checksum: &DeclaredChecksum,
        received: Result<Option<Checksum>, Problem>,
    ) -> Result<(), Problem> {
        let (hasher, ended) = self.ended().await;
        let trailer = received?;
        let HashingWriter { writer, digests } =
            ended.and(hasher).map_err(|error| write_problem(&self.upload, &error))?;
        digests.check(checksum, trailer)?;
        self.hasher = Some(HashingWriter { writer, digests: BodyDigests::new(&DeclaredChecksum::Absent) });
        Ok(())
    }

    /// Waits for the checkpoint in progress.
    async fn wait_for_checkpoint(&mut self) -> io::Result<()> {
        if let Some(syncing) = self.syncing.take() {
            self.upload.set_durable(syncing.await??);
        }
        Ok(())
    }

    /// Writes the remaining buffers and makes everything durable. Returns no writer if the file's state is unknown.
    async fn finish(mut self) -> (Option<Box<UploadWriter>>, io::Result<()>) {
        self.buffers.close();
        while let Some(event) = self.buffers.next().await {
            if let BodyEvent::Bytes(buffer) = event
                && !self.has_failed
            {
                self.write(buffer);
            }
        }
        let (hasher, ended) = self.ended().await;
        if let Err(error) = self.wait_for_checkpoint().await {
            return (None, Err(error));
        }
        let mut writer = match hasher {
            Ok(hasher) => hasher.writer,
            Err(error) => return (None, ended.and(Err(error))),
        };
        let checkpoint = writer.checkpoint(true);
        match blocking(move || checkpoint.commit()).await {
            Ok(durable) => self.upload.set_durable(durable),
            Err(error) => return (None, Err(error)),
        }
        (Some(writer), ended)
    }
}
