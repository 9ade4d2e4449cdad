//! Concatenates local parts into one file.
//!
//! A concatenation is an upload whose data comes from the local disk. It therefore resumes at the durable offset after
//! any interruption and never rehashes durable data. Parts are verified as they are read, and repaired from other
//! replicas if necessary. The parts and the result both need disk space until it finishes.

use super::{
    CHECKPOINT_BYTES, Uploads,
    state::{Upload, WriterState},
    writer::UploadWriter,
};
use crate::{
    spawn_helpers::blocking,
    storage::{
        blobs::{Blob, UncachedReader, hash_tree::GROUP_LEN},
        disk::aligned_buffer::{AlignedBuffer, PIECE_BYTES},
    },
    transfers::Transfers,
};
use microtome_proto::{
    Code, Generation, MaterialId,
    internal::{ReplicaReport, Reserve},
};
use std::{
    io,
    sync::Arc,
    time::{Duration, Instant},
};
use tokio::{sync::MutexGuard, task::spawn_blocking};

/// Retry delay after a damaged part or a full disk.
const RETRY_DELAY: Duration = Duration::from_secs(2);

enum ConcatError {
    /// The upload was aborted or the node is stopping.
    Cancelled,
    /// A part cannot be read.
    Part(MaterialId, io::Error),
    /// The result cannot be written.
    Disk(io::Error),
}

impl Uploads {
    /// Executes a concatenation order. Returns when the file is complete or no progress is possible. The coordinator
    /// repeats the order.
    pub(crate) async fn concatenate(transfers: &Arc<Transfers>, request: Reserve, parts: Vec<MaterialId>) {
        let (id, generation) = (request.material.clone(), request.generation);
        if transfers.store.blobs.get(&id).is_some() {
            return adopt_existing(transfers, id, generation).await;
        }
        let Ok(guard) = transfers.uploads.concatenating.try_lock() else { return };
        match Self::reserve(transfers, request).await {
            Ok(()) => {}
            Err(problem) if problem.code == Code::NoSpace => {
                tracing::warn!(material = %id, %problem, "cannot concatenate a file on this node");
                return transfers.store.failure_guard(&id).report_failed(generation, problem.detail);
            }
            Err(problem) => return tracing::debug!(material = %id, %problem, "cannot start concatenation yet"),
        }
        if let Some(upload) = transfers.uploads.get(&id).filter(|upload| upload.spec().replica.generation == generation)
        {
            upload.concatenate(transfers, parts, guard).await;
        }
    }
}

/// Handles an order for a file that already exists, because its report was lost or an older assignment concatenated the
/// same parts.
async fn adopt_existing(transfers: &Arc<Transfers>, id: MaterialId, generation: Generation) {
    let (owner, adopted) = (Arc::clone(transfers), id.clone());
    match blocking(move || owner.store.blobs.adopt(&adopted, generation)).await {
        Ok(blob) if blob.manifest().replica.generation == generation => {
            let entry = blob.inventory_entry();
            drop(
                transfers
                    .store
                    .report(id, ReplicaReport::Verified { generation, size: entry.size, blake3: entry.blake3 }),
            );
        }
        Ok(_) => {}
        Err(error) => tracing::warn!(material = %id, %error, "cannot update the generation of a concatenated file"),
    }
}

impl Upload {
    /// Whether this is a concatenation of parts.
    pub(crate) fn is_final(&self) -> bool {
        self.spec().replica.is_final()
    }

    async fn concatenate(
        self: &Arc<Self>,
        transfers: &Arc<Transfers>,
        parts: Vec<MaterialId>,
        guard: MutexGuard<'_, ()>,
    ) {
        let Ok(mut state) = self.state.try_lock() else { return };
        if matches!(*state, WriterState::Ended)
            || self.concat_failed_at.lock().is_some_and(|since| since.elapsed() < RETRY_DELAY)
        {
            return;
        }
        let lease = self.leases.acquire(Arc::default(), true);
        let opened = self.open(&mut state).await.map(drop);
        let result = match (opened, std::mem::replace(&mut *state, WriterState::Unopened)) {
            (Ok(()), WriterState::Open(writer)) => {
                let (upload, owner) = (Arc::clone(self), Arc::clone(transfers));
                let is_cancelled = move || lease.is_revoked() || owner.store.stop.is_cancelled();
                let replicas: Vec<_> = parts.iter().map(|id| (id.clone(), transfers.store.blobs.get(id))).collect();
                let work = spawn_blocking(move || concatenate(&upload, writer, replicas, is_cancelled));
                // The turn ends before the check, which can be slow.
                match self.incoming.layout().latency.holding(guard, work).await {
                    Ok((writer, result)) => {
                        *state = writer.map_or(WriterState::Unopened, WriterState::Open);
                        result
                    }
                    Err(error) => Err(ConcatError::Disk(io::Error::other(error))),
                }
            }
            (Ok(()), other) => {
                *state = other;
                return;
            }
            (Err(problem), _) => Err(ConcatError::Disk(io::Error::other(problem.to_string()))),
        };
        let id = &self.spec().replica.material;
        let result = match result {
            Ok(()) => {
                return self.complete_concatenation(transfers, &mut state).await;
            }
            Err(error) => error,
        };
        match result {
            ConcatError::Cancelled => {}
            ConcatError::Part(part, error) => {
                tracing::warn!(material = %id, %part, %error, "concatenation is waiting for a part");
                *self.concat_failed_at.lock() = Some(Instant::now());
            }
            ConcatError::Disk(error) if error.kind() == io::ErrorKind::StorageFull => {
                self.reservation.space().mark_full();
                tracing::warn!(material = %id, "concatenation is waiting for free disk space");
                *self.concat_failed_at.lock() = Some(Instant::now());
            }
            ConcatError::Disk(error) => {
                tracing::warn!(material = %id, %error, "cannot concatenate a file on this node");
                let failing = transfers.store.failure_guard(id);
                if let Err(error) = self.discard(transfers, &mut state).await {
                    tracing::warn!(material = %id, %error, "cannot delete the data of a failed concatenation");
                }
                failing.report_failed(self.spec().replica.generation, error.to_string());
            }
        }
    }

    async fn complete_concatenation(self: &Arc<Self>, transfers: &Arc<Transfers>, state: &mut WriterState) {
        if let Err(problem) = self.complete(transfers, state).await {
            tracing::warn!(material = %self.spec().replica.material, %problem, "cannot publish a concatenated file");
            *self.concat_failed_at.lock() = Some(Instant::now());
        }
    }
}

/// Appends the remaining data and makes it durable, even after an error. Returns no writer if the file's state is
/// unknown. Blocks.
fn concatenate(
    upload: &Upload,
    writer: Box<UploadWriter>,
    parts: Vec<(MaterialId, Option<Arc<Blob>>)>,
    is_cancelled: impl Fn() -> bool,
) -> (Option<Box<UploadWriter>>, Result<(), ConcatError>) {
    let mut concatenator =
        Concatenator { upload, writer, out: AlignedBuffer::default(), filled: 0, is_consistent: true };
    let ended = concatenator.append_parts(parts, is_cancelled);
    if !concatenator.is_consistent {
        return (None, ended);
    }
    let ended = ended.and(concatenator.write().map_err(ConcatError::Disk));
    let Concatenator { mut writer, is_consistent: true, .. } = concatenator else { return (None, ended) };
    match writer.checkpoint(true).commit() {
        Ok(durable) => upload.set_durable(durable),
        Err(error) => return (None, ended.and(Err(ConcatError::Disk(error)))),
    }
    let ended = ended.and_then(|()| {
        if writer.is_complete() {
            Ok(())
        } else {
            Err(ConcatError::Disk(io::Error::other("the parts are shorter than the declared size")))
        }
    });
    (Some(writer), ended)
}

/// Appends parts to an upload.
struct Concatenator<'a> {
    upload: &'a Upload,
    writer: Box<UploadWriter>,
    /// Output buffer.
    out: AlignedBuffer,
    filled: usize,
    /// False after a failed checkpoint, when the writer may no longer match the file.
    is_consistent: bool,
}

impl Concatenator<'_> {
    /// File offset of the next byte.
    fn offset(&self) -> u64 {
        self.writer.offset() + self.filled as u64
    }

    fn append_parts(
        &mut self,
        parts: Vec<(MaterialId, Option<Arc<Blob>>)>,
        is_cancelled: impl Fn() -> bool,
    ) -> Result<(), ConcatError> {
        let mut start = 0;
        for (id, blob) in parts {
            let gone = || {
                ConcatError::Part(id.clone(), io::Error::new(io::ErrorKind::NotFound, "the part is not on this node"))
            };
            let blob = blob.ok_or_else(gone)?;
            let end = start + blob.len();
            if self.offset() < end {
                self.append_part(&id, &blob, start, &is_cancelled)?;
            }
            start = end;
        }
        Ok(())
    }

    /// Appends the rest of the part that starts at file offset `start`. Reads whole groups, so that they can be
    /// verified.
    fn append_part(
        &mut self,
        id: &MaterialId,
        blob: &Arc<Blob>,
        start: u64,
        is_cancelled: impl Fn() -> bool,
    ) -> Result<(), ConcatError> {
        let (reader, mut piece) = (UncachedReader::open(Arc::clone(blob)), AlignedBuffer::default());
        while self.offset() < start + blob.len() {
            if is_cancelled() {
                return Err(ConcatError::Cancelled);
            }
            if self.upload.reservation.space().is_full() {
                return Err(ConcatError::Disk(io::ErrorKind::StorageFull.into()));
            }
            let at = self.offset() - start;
            let from = at / GROUP_LEN * GROUP_LEN;
            let len = PIECE_BYTES.min(blob.len() - from) as usize;
            let read = reader.read(&mut piece, len, from);
            // This read repairs damage first.
            let read = read.or_else(|_| blob.read_exact_at(piece.prefix_mut(len), from));
            read.map_err(|error| ConcatError::Part(id.clone(), error))?;
            self.append(&piece.filled(len)[(at - from) as usize..]).map_err(ConcatError::Disk)?;
        }
        Ok(())
    }

    /// Buffers output up to multiples of the piece size, so that writes are aligned for direct I/O.
    fn append(&mut self, mut bytes: &[u8]) -> io::Result<()> {
        while !bytes.is_empty() {
            let capacity = (PIECE_BYTES - self.writer.offset() % PIECE_BYTES) as usize;
            let (now, rest) = bytes.split_at((capacity - self.filled).min(bytes.len()));
            self.out.prefix_mut(PIECE_BYTES as usize)[self.filled..self.filled + now.len()].copy_from_slice(now);
            (self.filled, bytes) = (self.filled + now.len(), rest);
            if self.filled == capacity {
                self.write()?;
            }
        }
        Ok(())
    }

    fn write(&mut self) -> io::Result<()> {
        let filled = std::mem::take(&mut self.filled);
        self.writer.write(self.out.filled(filled))?;
        if self.writer.pending_bytes() >= CHECKPOINT_BYTES {
            let durable = self.writer.checkpoint(false).commit().inspect_err(|_| self.is_consistent = false)?;
            self.upload.set_durable(durable);
        }
        Ok(())
    }
}
