//! Writes an upload's buffers to disk. Several are written concurrently while the next one fills. Written buffers are
//! hashed in order, and checkpoints run in parallel. Data with a checksum becomes durable only after it is verified.

use super::{
    CHECKPOINT_BYTES,
    checksum::{Announced, Sums},
    fill::{Buffers, Came, too_long},
    state::{Upload, taken_over},
    turns::Turn,
    writer::{Ahead, Writer},
};
use crate::{
    disk::{self, memory::Memory},
    tasks::blocking,
};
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
const WRITTEN_AT_ONCE: usize = 24;
/// Extra buffers shared by all uploads (192 MiB), in addition to two per upload.
static MORE: Semaphore = Semaphore::const_new(96);

/// A buffer containing `len` received bytes.
struct Filled {
    memory: Memory,
    len: usize,
    /// Set if an extra buffer was already lent to replace this one.
    more: Option<SemaphorePermit<'static>>,
}

impl Filled {
    fn bytes(&self) -> &[u8] {
        self.memory.filled(self.len)
    }
}

/// Receives a body until it ends, fails or is superseded, and makes the data durable. After a disk failure or a
/// checksum mismatch no writer is returned, and the upload must be reopened.
pub(super) async fn receive(
    upload: &Arc<Upload>,
    turn: &Turn,
    stop: &CancellationToken,
    writer: Box<Writer>,
    announced: &Announced,
    buffers: Buffers,
) -> (Option<Box<Writer>>, Result<(), Problem>) {
    if upload.promise.space().is_full() {
        return (Some(writer), Err(disk_full()));
    }
    let mut sink = Sink::new(upload, writer, announced, buffers);
    let received = loop {
        let Sink { buffers, writing, .. } = &mut sink;
        tokio::select! {
            biased;
            () = turn.over() => break Err(taken_over()),
            () = stop.cancelled() => break Err(Problem::new(Code::NotReady, "the node is stopping")),
            Some(written) = writing.next() => if let Err(error) = sink.hash(written).await {
                break Err(failed(upload, &error));
            },
            came = buffers.next() => match came {
                Some(Came::Bytes(buffer, len)) => {
                    sink.write(buffer, len);
                    if upload.promise.space().is_full() {
                        break Err(disk_full());
                    }
                }
                Some(Came::End(ended)) => break ended,
                None => break Err(Problem::new(Code::BadRequest, "the connection closed before the end of the body")),
            },
        }
    };
    turn.end();
    if *announced != Announced::Nothing
        && let Err(problem) = sink.check(announced, received.clone()).await
    {
        return (None, Err(problem));
    }
    let (writer, finished) = sink.finish().await;
    (writer, received.map(drop).and(finished.map_err(|error| failed(upload, &error))))
}

fn failed(upload: &Upload, error: &io::Error) -> Problem {
    match error.kind() {
        io::ErrorKind::StorageFull => {
            upload.promise.space().met_full();
            disk_full()
        }
        // Another request declared the length while this one was in flight.
        io::ErrorKind::InvalidInput => too_long(upload.size()),
        _ => disk::problem(error),
    }
}

fn disk_full() -> Problem {
    let detail =
        "another process has filled the node's disk; the received data is kept, and the upload can resume when space \
         is free";
    Problem::new(Code::NoSpace, detail)
}

/// The upload's writer together with the digests of the current request.
struct Pen {
    writer: Box<Writer>,
    sums: Sums,
}

struct Sink {
    upload: Arc<Upload>,
    buffers: Buffers,
    /// Whether checkpoints are allowed before the body ends.
    commits_early: bool,
    ahead: Ahead,
    /// Writes in progress, in file order.
    writing: FuturesOrdered<JoinHandle<io::Result<Filled>>>,
    /// A write failed, so all later buffers are discarded.
    has_failed: bool,
    /// The writer while it is idle.
    pen: Option<Pen>,
    /// The task that owns the writer while it hashes.
    hashing: Option<JoinHandle<Pen>>,
    syncing: Option<JoinHandle<io::Result<u64>>>,
}

impl Sink {
    /// Lends two buffers, so that one fills while the other is written.
    fn new(upload: &Arc<Upload>, writer: Box<Writer>, announced: &Announced, buffers: Buffers) -> Self {
        buffers.lend(Memory::default());
        buffers.lend(Memory::default());
        Self {
            upload: Arc::clone(upload),
            buffers,
            commits_early: *announced == Announced::Nothing,
            ahead: writer.ahead(),
            writing: FuturesOrdered::new(),
            has_failed: false,
            pen: Some(Pen { writer, sums: Sums::new(announced) }),
            hashing: None,
            syncing: None,
        }
    }

    /// Starts writing the first `len` bytes of a buffer. Errors surface in order through `writing`.
    fn write(&mut self, memory: Memory, len: usize) {
        let may_have_more = self.ahead.is_direct() && self.writing.len() < WRITTEN_AT_ONCE;
        let more = if may_have_more { MORE.try_acquire().ok() } else { None };
        if more.is_some() {
            self.buffers.lend(Memory::default());
        }
        let filled = Filled { memory, len, more };
        let place = self.have_room_for(len as u64).and_then(|()| self.ahead.next(len));
        self.writing.push_back(spawn_blocking(move || {
            place?.write(filled.bytes())?;
            Ok(filled)
        }));
    }

    /// Reserves space for the next bytes of a deferred-length upload, a whole checkpoint at a time if possible.
    fn have_room_for(&self, bytes: u64) -> io::Result<()> {
        let promise = &self.upload.promise;
        if !self.upload.lacks_size() {
            return Ok(());
        }
        if promise.left() < bytes {
            let raised = promise.raise_to(CHECKPOINT_BYTES).or_else(|_| promise.raise_to(bytes));
            raised.map_err(|error| io::Error::new(io::ErrorKind::QuotaExceeded, error))?;
        }
        promise.spend(bytes);
        Ok(())
    }

    /// Starts hashing a written buffer after the previous one. Returns a write error only once, and earlier data can
    /// still be made durable.
    async fn hash(&mut self, written: Result<io::Result<Filled>, JoinError>) -> io::Result<()> {
        if self.has_failed {
            return Ok(());
        }
        let filled = written.map_err(io::Error::from).flatten().inspect_err(|_| self.has_failed = true)?;
        let mut pen = self.rested().await?;
        if self.commits_early && pen.writer.fresh_bytes() >= CHECKPOINT_BYTES {
            self.synced().await?;
            let checkpoint = pen.writer.checkpoint(false);
            self.syncing = Some(spawn_blocking(move || checkpoint.commit()));
        }
        if filled.more.is_none() {
            // Lend an unallocated buffer, so that only buffers with data use memory.
            self.buffers.lend(Memory::default());
        }
        self.hashing = Some(spawn_blocking(move || {
            pen.writer.hash(filled.bytes());
            pen.sums.update(filled.bytes());
            pen
        }));
        Ok(())
    }

    /// Waits for hashing to finish and takes the writer.
    async fn rested(&mut self) -> io::Result<Pen> {
        if let Some(hashing) = self.hashing.take() {
            self.pen = Some(hashing.await?);
        }
        self.pen.take().ok_or_else(|| io::Error::other("the writer has already failed"))
    }

    /// Waits for all writes and hashing. Returns the writer and any write error that was not returned yet.
    async fn ended(&mut self) -> (io::Result<Pen>, io::Result<()>) {
        let mut ended = Ok(());
        while let Some(written) = self.writing.next().await {
            ended = ended.and(self.hash(written).await);
        }
        (self.rested().await, ended)
    }

    /// Verifies the body against its header or trailer checksum. An incomplete body always fails.
    async fn check(
        &mut self,
        announced: &Announced,
        received: Result<Option<Checksum>, Problem>,
    ) -> Result<(), Problem> {
        let (pen, ended) = self.ended().await;
        let trailer = received?;
        let Pen { writer, sums } = ended.and(pen).map_err(|error| failed(&self.upload, &error))?;
        sums.check(announced, trailer)?;
        self.pen = Some(Pen { writer, sums: Sums::new(&Announced::Nothing) });
        Ok(())
    }

    /// Waits for the checkpoint in progress.
    async fn synced(&mut self) -> io::Result<()> {
        if let Some(syncing) = self.syncing.take() {
            self.upload.set_durable(syncing.await??);
        }
        Ok(())
    }

    /// Writes the remaining buffers and makes everything durable. Returns no writer if the file's state is unknown.
    async fn finish(mut self) -> (Option<Box<Writer>>, io::Result<()>) {
        self.buffers.end();
        while let Some(came) = self.buffers.next().await {
            if let Came::Bytes(buffer, len) = came
                && !self.has_failed
            {
                self.write(buffer, len);
            }
        }
        let (pen, ended) = self.ended().await;
        if let Err(error) = self.synced().await {
            return (None, Err(error));
        }
        let mut writer = match pen {
            Ok(pen) => pen.writer,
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
