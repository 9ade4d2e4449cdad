//! One upload: its lock, its offset, and appending to it.

use super::{
    check::Checking, checksum::Announced, expire::Idle, fill::Buffers, no_space, receive, turns::Turns, writer::Writer,
};
use crate::{
    Node,
    disk::{self, Promise},
    incoming::{Expected, Incoming},
    tasks::blocking,
};
use microtome_proto::{Code, Problem, limits::MATERIAL_SIZE_MAX};
use parking_lot::Mutex;
use std::{
    io,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::{Duration, Instant},
};
use tokio::sync::MutexGuard;

/// Time that a superseded writer gets to make its data durable.
const TAKE_OVER_WITHIN: Duration = Duration::from_secs(20);

/// One upload.
#[derive(Debug)]
pub(crate) struct Upload {
    pub(super) incoming: Incoming,
    pub(super) promise: Promise,
    durable: AtomicU64,
    pub(super) idle: Idle,
    pub(super) turns: Turns,
    pub(super) checking: Checking,
    pub(super) state: tokio::sync::Mutex<State>,
    /// When the concatenation last failed, for the retry delay.
    pub(super) rest: Mutex<Option<Instant>>,
}

/// Header values of a PATCH request.
#[derive(Debug)]
pub(crate) struct Said {
    /// `Upload-Offset`.
    pub(crate) offset: u64,
    /// `Upload-Length`, if present.
    pub(crate) size: Option<u64>,
    /// `Upload-Checksum`.
    pub(crate) announced: Announced,
}

/// The part of an upload that must be locked to modify it.
#[derive(Debug)]
pub(super) enum State {
    /// The offset must be recovered from disk, initially or after a failure.
    Unopened,
    /// Ready to be written to.
    Open(Box<Writer>),
    /// Completed or aborted.
    Ended,
}

impl Upload {
    /// Creates an upload that has already been idle for `idle`.
    pub(super) fn new(incoming: Incoming, promise: Promise, idle: Duration) -> Self {
        Self {
            incoming,
            promise,
            durable: AtomicU64::new(0),
            idle: Idle::since(idle),
            turns: Turns::default(),
            checking: Checking::default(),
            state: tokio::sync::Mutex::new(State::Unopened),
            rest: Mutex::default(),
        }
    }

    pub(crate) fn expected(&self) -> &Expected {
        self.incoming.expected()
    }

    /// The final size, or the maximum size while it is [deferred](Self::is_size_deferred).
    pub(crate) fn size(&self) -> u64 {
        self.incoming.size()
    }

    /// Whether the client has yet to declare the size.
    pub(crate) fn lacks_size(&self) -> bool {
        self.incoming.lacks_size()
    }

    /// Bytes known to be durable.
    pub(super) fn durable(&self) -> u64 {
        self.durable.load(Ordering::Acquire)
    }

    pub(super) fn set_durable(&self, offset: u64) {
        self.durable.store(offset, Ordering::Release);
        if !self.lacks_size() {
            self.promise.set_left(self.size().saturating_sub(offset));
        }
    }

    /// Returns the durable offset, and completes the upload if it has all its data.
    ///
    /// A stalled writer is stopped first, so that the offset stays valid. A writer that is still receiving, or whose
    /// body has a checksum, is not interrupted. While the check is pending this returns the full size, because after
    /// any error tus clients upload the whole file again.
    ///
    /// # Errors
    /// Fails on a disk error or if the file does not have the expected hash.
    pub(crate) async fn offset(self: &Arc<Self>, node: &Arc<Node>) -> Result<u64, Problem> {
        if !self.wait_for_check().await {
            return Ok(self.size());
        }
        let mut state = match self.state.try_lock() {
            Ok(state) => state,
            Err(_) if self.turns.may_go_on() => return Ok(self.durable()),
            Err(_) => {
                self.turns.end_present();
                self.lock().await?
            }
        };
        let writer = self.open(&mut state).await?;
        let offset = writer.offset();
        if writer.is_whole() {
            match self.complete(node, &mut state).await {
                Err(problem) if problem.code == Code::NotChecked => {}
                completed => completed?,
            }
        }
        Ok(offset)
    }

    /// Appends a request body and returns the new durable offset. The data of an interrupted body is kept unless it has
    /// a checksum. The last byte completes the upload.
    ///
    /// # Errors
    /// - `offset_mismatch` and `checksum_mismatch` leave the upload unchanged.
    /// - `hash_mismatch` and `refused_by_check` abort it.
    /// - `locked` if a newer request took over.
    /// - `too_large`, `not_checked`, `no_space` and other disk errors.
    pub(crate) async fn append(
        self: &Arc<Self>,
        node: &Arc<Node>,
        said: Said,
        buffers: Buffers,
    ) -> Result<u64, Problem> {
        let offset = said.offset;
        if offset < self.durable() {
            return Err(self.mismatch(offset, self.durable()));
        }
        if !self.wait_for_check().await {
            let detail = format!("{} was received completely and is being checked", self.expected().material);
            return Err(Problem::new(Code::Locked, detail));
        }
        self.idle.touch();
        let turn = self.turns.take(buffers.heard(), said.announced == Announced::Nothing);
        let mut state = self.lock().await?;
        if turn.is_over() {
            return Err(taken_over());
        }
        let present = self.open(&mut state).await?.offset();
        if offset != present {
            return Err(self.mismatch(offset, present));
        }
        if let Some(size) = said.size {
            self.tell_size(&mut state, size).await?;
        }
        self.open(&mut state).await?;
        let State::Open(writer) = std::mem::replace(&mut *state, State::Unopened) else {
            return Err(Problem::new(Code::Internal, "the upload is not open"));
        };
        let (writer, ended) = receive::receive(self, &turn, &node.stop, writer, &said.announced, buffers).await;
        self.idle.touch();
        if self.lacks_size() {
            self.promise.set_left(0);
        }
        if let Some(writer) = writer {
            *state = State::Open(writer);
        }
        ended?;
        let writer = self.open(&mut state).await?;
        let offset = writer.offset();
        if writer.is_whole() {
            self.complete(node, &mut state).await?;
        }
        Ok(offset)
    }

    /// Sets the size of a deferred-length upload. The writer must be reopened, because hashing depends on the size. All
    /// received data is durable at this point.
    async fn tell_size(self: &Arc<Self>, state: &mut State, size: u64) -> Result<(), Problem> {
        let offset = self.open(state).await?.offset();
        if !self.lacks_size() {
            if size == self.size() {
                return Ok(());
            }
            let stands = format!("the upload's length is {} bytes and cannot be changed to {size}", self.size());
            return Err(Problem::new(Code::BadRequest, stands));
        }
        if size > MATERIAL_SIZE_MAX {
            return Err(Problem::new(
                Code::TooLarge,
                format!("{size} bytes is too large: a material has at most {MATERIAL_SIZE_MAX}"),
            ));
        }
        if size < offset {
            let detail = format!("Upload-Length is {size}, but {offset} bytes have already been received");
            return Err(Problem::new(Code::BadRequest, detail));
        }
        self.promise.raise_to(size - offset).map_err(|error| no_space(&error))?;
        *state = State::Unopened;
        let upload = Arc::clone(self);
        let told = blocking(move || upload.incoming.tell_size(size)).await;
        if told.is_err() {
            self.promise.set_left(0);
        }
        told.map_err(|error| disk::problem(&error))
    }

    async fn lock(&self) -> Result<MutexGuard<'_, State>, Problem> {
        tokio::time::timeout(TAKE_OVER_WITHIN, self.state.lock())
            .await
            .map_err(|_| Problem::new(Code::Locked, "an earlier request is still writing its data to disk"))
    }

    /// Returns the writer, recovering the durable offset from disk if it is not open.
    pub(super) async fn open<'a>(self: &Arc<Self>, state: &'a mut State) -> Result<&'a mut Writer, Problem> {
        if matches!(state, State::Unopened) {
            let upload = Arc::clone(self);
            let resumed = move || {
                let writer = Writer::resume(&upload.incoming)?;
                if upload.incoming.has_room_first() && !writer.is_whole() {
                    // Needed even without preallocation: writes run concurrently only if they do not extend the file.
                    writer.file.file().set_len(upload.size())?;
                    upload.promise.keep(writer.file.file(), upload.size());
                }
                Ok(writer)
            };
            let writer = blocking(resumed).await;
            let writer = writer.map_err(|error| disk::problem(&error))?;
            self.set_durable(writer.offset());
            *state = State::Open(Box::new(writer));
        }
        match state {
            State::Open(writer) => Ok(writer.as_mut()),
            _ => Err(Problem::new(Code::Gone, format!("the upload of {} has ended", self.expected().material))),
        }
    }

    /// Deletes the upload's data and unregisters it.
    pub(super) async fn clear(self: &Arc<Self>, node: &Arc<Node>, state: &mut State) -> io::Result<()> {
        *state = State::Unopened;
        let upload = Arc::clone(self);
        blocking(move || upload.incoming.discard()).await?;
        *state = State::Ended;
        self.leave(node);
        node.empty_trash();
        Ok(())
    }

    /// Releases the reservation and removes the upload from the node's map.
    pub(super) fn leave(self: &Arc<Self>, node: &Node) {
        self.promise.set_left(0);
        let mut uploads = node.uploads.uploads.write();
        if uploads.get(&self.expected().material).is_some_and(|other| Arc::ptr_eq(other, self)) {
            uploads.remove(&self.expected().material);
        }
    }

    fn mismatch(&self, told: u64, present: u64) -> Problem {
        let id = &self.expected().material;
        Problem::new(Code::OffsetMismatch, format!("the upload of {id} is at offset {present}, not {told}"))
    }
}

pub(super) fn taken_over() -> Problem {
    Problem::new(Code::Locked, "a newer request took over the upload")
}
