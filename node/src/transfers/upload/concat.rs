//! Concatenates local parts into one file.
//!
//! A concatenation is an upload whose data comes from the local disk. It therefore resumes at the durable offset after
//! any interruption and never rehashes durable data. Parts are verified as they are read, and repaired from other
//! replicas if necessary. The parts and the result both need disk space until it finishes.

use super::{
    CHECKPOINT_BYTES, Uploads,
    part_reader::{Part, PartReader, UnreadablePart},
    state::{Upload, WriterState},
    writer::UploadWriter,
};
use crate::{spawn_helpers::blocking, transfers::Transfers};
use bytes::Bytes;
use microtome_proto::{
    Code, Generation, MaterialId,
    internal::{ReplicaReport, Reserve},
};
use std::{
    io,
    sync::{Arc, mpsc},
    thread,
    time::{Duration, Instant},
};
use tokio::{runtime::Handle, sync::MutexGuard, task::spawn_blocking};

/// Retry delay after a damaged part.
const RETRY_DELAY: Duration = Duration::from_secs(2);
/// Pieces that have been read, and wait to be written.
const PIECES_AHEAD: usize = 8;

enum ConcatError {
    /// The upload was aborted or the node is stopping.
    Cancelled,
    /// A part cannot be read.
    Part(UnreadablePart),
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
            ConcatError::Part(UnreadablePart { part, error }) => {
                tracing::warn!(material = %id, %part, %error, "concatenation is waiting for a part");
                *self.concat_failed_at.lock() = Some(Instant::now());
            }
            // Its sender is waiting, so a full disk is not waited for either.
            ConcatError::Disk(error) => {
                if error.kind() == io::ErrorKind::StorageFull {
                    self.reservation.space().mark_full();
                }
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
    mut writer: Box<UploadWriter>,
    parts: Vec<Part>,
    is_cancelled: impl Fn() -> bool,
) -> (Option<Box<UploadWriter>>, Result<(), ConcatError>) {
    let reader = PartReader::new(parts, writer.offset());
    let runtime = Handle::current();
    let ended = thread::scope(|scope| {
        let (sender, pieces) = mpsc::sync_channel(PIECES_AHEAD);
        // Reading and verifying take as long as hashing and writing.
        let read_ahead = move || {
            // A read that meets damage asks other nodes.
            let _entered = runtime.enter();
            for piece in reader {
                let has_failed = piece.is_err();
                if sender.send(piece).is_err() || has_failed {
                    break;
                }
            }
        };
        thread::Builder::new().spawn_scoped(scope, read_ahead).map_err(ConcatError::Disk)?;
        for piece in pieces {
            if is_cancelled() {
                return Err(ConcatError::Cancelled);
            }
            append(upload, &mut writer, &piece.map_err(ConcatError::Part)?).map_err(ConcatError::Disk)?;
        }
        Ok(())
    });
    // The upload is about to be discarded, and after a failed checkpoint the writer may not match the file.
    if matches!(ended, Err(ConcatError::Disk(_))) {
        return (None, ended);
    }
    match writer.checkpoint(true).commit() {
        Ok(durable) => upload.set_durable(durable),
        Err(error) => return (None, ended.and(Err(ConcatError::Disk(error)))),
    }
    if ended.is_ok() && !writer.is_complete() {
        return (None, Err(ConcatError::Disk(io::Error::other("the parts are shorter than the declared size"))));
    }
    (Some(writer), ended)
}

fn append(upload: &Upload, writer: &mut UploadWriter, piece: &Bytes) -> io::Result<()> {
    if upload.reservation.space().is_full() {
        return Err(io::ErrorKind::StorageFull.into());
    }
    let offset = writer.offset();
    writer.write(piece)?;
    upload.feed.offer(offset, piece);
    if writer.pending_bytes() >= CHECKPOINT_BYTES {
        upload.set_durable(writer.checkpoint(false).commit()?);
    }
    Ok(())
}
