//! Concatenates local parts into one file.
//!
//! A concatenation is an upload whose data comes from the local disk. It therefore resumes at the durable offset after
//! any interruption and never rehashes durable data. Parts are verified as they are read, and repaired from other
//! replicas if necessary. The parts and the result both need disk space until it finishes.

use super::{
    CHECKPOINT_BYTES, Uploads,
    state::{State, Upload},
    writer::Writer,
};
use crate::{
    Node,
    blobs::{Blob, Passing, tree::GROUP_LEN},
    disk::memory::{Memory, PIECE_BYTES},
    tasks::blocking,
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
const PAUSE: Duration = Duration::from_secs(2);

enum Halt {
    /// The upload was aborted or the node is stopping.
    Over,
    /// A part cannot be read.
    Part(MaterialId, io::Error),
    /// The result cannot be written.
    Disk(io::Error),
}

impl Uploads {
    /// Executes a concatenation order. Returns when the file is complete or no progress is possible. The coordinator
    /// repeats the order.
    pub(crate) async fn join(node: &Arc<Node>, wanted: Reserve, parts: Vec<MaterialId>) {
        let (id, generation) = (wanted.material.clone(), wanted.generation);
        if node.blobs.get(&id).is_some() {
            return joined_before(node, id, generation).await;
        }
        let Ok(turn) = node.uploads.joining.try_lock() else { return };
        match Self::reserve(node, wanted).await {
            Ok(()) => {}
            Err(problem) if problem.code == Code::NoSpace => {
                tracing::warn!(material = %id, %problem, "cannot concatenate a file on this node");
                return node.failing(&id).failed(generation, problem.detail);
            }
            Err(problem) => return tracing::debug!(material = %id, %problem, "cannot start concatenation yet"),
        }
        if let Some(upload) = node.uploads.get(&id).filter(|upload| upload.expected().generation == generation) {
            upload.join(node, parts, turn).await;
        }
    }
}

/// Handles an order for a file that already exists, because its report was lost or an older assignment concatenated the
/// same parts.
async fn joined_before(node: &Arc<Node>, id: MaterialId, generation: Generation) {
    let (owner, adopted) = (Arc::clone(node), id.clone());
    match blocking(move || owner.blobs.adopt(&adopted, generation)).await {
        Ok(blob) if blob.manifest().generation == generation => {
            let held = blob.held();
            drop(node.report(id, ReplicaReport::Verified { generation, size: held.size, blake3: held.blake3 }));
        }
        Ok(_) => {}
        Err(error) => tracing::warn!(material = %id, %error, "cannot update the generation of a concatenated file"),
    }
}

impl Upload {
    /// Whether this is a concatenation of parts.
    pub(crate) fn is_final(&self) -> bool {
        self.expected().is_final()
    }

    async fn join(self: &Arc<Self>, node: &Arc<Node>, parts: Vec<MaterialId>, joining: MutexGuard<'_, ()>) {
        let Ok(mut state) = self.state.try_lock() else { return };
        if matches!(*state, State::Ended) || self.rest.lock().is_some_and(|since| since.elapsed() < PAUSE) {
            return;
        }
        let turn = self.turns.take(Arc::default(), true);
        let opened = self.open(&mut state).await.map(drop);
        let joined = match (opened, std::mem::replace(&mut *state, State::Unopened)) {
            (Ok(()), State::Open(writer)) => {
                let (upload, owner) = (Arc::clone(self), Arc::clone(node));
                let is_over = move || turn.is_over() || owner.stop.is_cancelled();
                let held: Vec<_> = parts.iter().map(|id| (id.clone(), node.blobs.get(id))).collect();
                let work = spawn_blocking(move || join(&upload, writer, held, is_over));
                match work.await {
                    Ok((writer, joined)) => {
                        *state = writer.map_or(State::Unopened, State::Open);
                        joined
                    }
                    Err(error) => Err(Halt::Disk(io::Error::other(error))),
                }
            }
            (Ok(()), other) => {
                *state = other;
                return;
            }
            (Err(problem), _) => Err(Halt::Disk(io::Error::other(problem.to_string()))),
        };
        let id = &self.expected().material;
        let joined = match joined {
            Ok(()) => {
                // The check can be slow and must not delay other concatenations.
                drop(joining);
                return self.complete_joined(node, &mut state).await;
            }
            Err(halt) => halt,
        };
        match joined {
            Halt::Over => {}
            Halt::Part(part, error) => {
                tracing::warn!(material = %id, %part, %error, "concatenation is waiting for a part");
                *self.rest.lock() = Some(Instant::now());
            }
            Halt::Disk(error) if error.kind() == io::ErrorKind::StorageFull => {
                node.space.met_full();
                tracing::warn!(material = %id, "concatenation is waiting for free disk space");
                *self.rest.lock() = Some(Instant::now());
            }
            Halt::Disk(error) => {
                tracing::warn!(material = %id, %error, "cannot concatenate a file on this node");
                let failing = node.failing(id);
                if let Err(error) = self.clear(node, &mut state).await {
                    tracing::warn!(material = %id, %error, "cannot delete the data of a failed concatenation");
                }
                failing.failed(self.expected().generation, error.to_string());
            }
        }
    }

    async fn complete_joined(self: &Arc<Self>, node: &Arc<Node>, state: &mut State) {
        if let Err(problem) = self.complete(node, state).await {
            tracing::warn!(material = %self.expected().material, %problem, "cannot publish a concatenated file");
            *self.rest.lock() = Some(Instant::now());
        }
    }
}

/// Appends the remaining data and makes it durable, even after an error. Returns no writer if the file's state is
/// unknown. Blocks.
fn join(
    upload: &Upload,
    writer: Box<Writer>,
    parts: Vec<(MaterialId, Option<Arc<Blob>>)>,
    is_over: impl Fn() -> bool,
) -> (Option<Box<Writer>>, Result<(), Halt>) {
    let mut whole = Whole { upload, writer, out: Memory::default(), filled: 0, is_known: true };
    let ended = whole.take_all(parts, is_over);
    if !whole.is_known {
        return (None, ended);
    }
    let ended = ended.and(whole.write().map_err(Halt::Disk));
    let Whole { mut writer, is_known: true, .. } = whole else { return (None, ended) };
    match writer.checkpoint(true).commit() {
        Ok(durable) => upload.set_durable(durable),
        Err(error) => return (None, ended.and(Err(Halt::Disk(error)))),
    }
    let ended = ended.and_then(|()| match writer.is_whole() {
        true => Ok(()),
        false => Err(Halt::Disk(io::Error::other("the parts are shorter than the declared size"))),
    });
    (Some(writer), ended)
}

/// Appends parts to an upload.
struct Whole<'a> {
    upload: &'a Upload,
    writer: Box<Writer>,
    /// Output buffer.
    out: Memory,
    filled: usize,
    /// False after a failed checkpoint, when the writer may no longer match the file.
    is_known: bool,
}

impl Whole<'_> {
    /// File offset of the next byte.
    fn offset(&self) -> u64 {
        self.writer.offset() + self.filled as u64
    }

    fn take_all(
        &mut self,
        parts: Vec<(MaterialId, Option<Arc<Blob>>)>,
        is_over: impl Fn() -> bool,
    ) -> Result<(), Halt> {
        let mut begin = 0;
        for (id, blob) in parts {
            let gone = || Halt::Part(id.clone(), io::Error::new(io::ErrorKind::NotFound, "the part is not on this node"));
            let blob = blob.ok_or_else(gone)?;
            let end = begin + blob.len();
            if self.offset() < end {
                self.take(&id, &blob, begin, &is_over)?;
            }
            begin = end;
        }
        Ok(())
    }

    /// Appends the rest of the part that starts at file offset `start`. Reads whole groups, so that they can be
    /// verified.
    fn take(&mut self, id: &MaterialId, blob: &Arc<Blob>, begin: u64, is_over: impl Fn() -> bool) -> Result<(), Halt> {
        let (passing, mut piece) = (Passing::open(Arc::clone(blob)), Memory::default());
        while self.offset() < begin + blob.len() {
            if is_over() {
                return Err(Halt::Over);
            }
            if self.upload.promise.space().is_full() {
                return Err(Halt::Disk(io::ErrorKind::StorageFull.into()));
            }
            let at = self.offset() - begin;
            let from = at / GROUP_LEN * GROUP_LEN;
            let len = PIECE_BYTES.min(blob.len() - from) as usize;
            let read = passing.read(&mut piece, len, from);
            // This read repairs damage first.
            let read = read.or_else(|_| blob.read_exact_at(piece.first(len), from));
            read.map_err(|error| Halt::Part(id.clone(), error))?;
            self.append(&piece.filled(len)[(at - from) as usize..]).map_err(Halt::Disk)?;
        }
        Ok(())
    }

    /// Buffers output up to multiples of the piece size, so that writes are aligned for direct I/O.
    fn append(&mut self, mut bytes: &[u8]) -> io::Result<()> {
        while !bytes.is_empty() {
            let room = (PIECE_BYTES - self.writer.offset() % PIECE_BYTES) as usize;
            let (now, rest) = bytes.split_at((room - self.filled).min(bytes.len()));
            self.out.first(PIECE_BYTES as usize)[self.filled..self.filled + now.len()].copy_from_slice(now);
            (self.filled, bytes) = (self.filled + now.len(), rest);
            if self.filled == room {
                self.write()?;
            }
        }
        Ok(())
    }

    fn write(&mut self) -> io::Result<()> {
        let filled = std::mem::take(&mut self.filled);
        self.writer.write(self.out.filled(filled))?;
        if self.writer.fresh_bytes() >= CHECKPOINT_BYTES {
            let durable = self.writer.checkpoint(false).commit().inspect_err(|_| self.is_known = false)?;
            self.upload.set_durable(durable);
        }
        Ok(())
    }
}
