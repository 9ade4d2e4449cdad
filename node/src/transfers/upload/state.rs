//! One upload: its lock, its writer and its offset.

use super::{check_state::CheckState, feed::Feed, idle_timer::IdleTimer, lease::WriterLeases, writer::UploadWriter};
use crate::{
    spawn_helpers::blocking,
    storage::{
        disk::{self, SpaceReservation},
        incoming::{IncomingReplica, TransferSpec},
    },
    transfers::Transfers,
};
use microtome_proto::{Code, Problem};
use parking_lot::Mutex;
use std::{
    io,
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicU64, Ordering},
    },
    time::{Duration, Instant},
};
use tokio::sync::MutexGuard;

/// Time that a superseded writer gets to make its data durable.
const TAKEOVER_TIMEOUT: Duration = Duration::from_secs(20);

/// One upload.
#[derive(Debug)]
pub(crate) struct Upload {
    pub(super) incoming: IncomingReplica,
    pub(super) reservation: SpaceReservation,
    durable: AtomicU64,
    pub(super) idle: IdleTimer,
    /// See [`Self::note_cut`].
    pub(super) was_cut: AtomicBool,
    pub(super) leases: WriterLeases,
    pub(super) check_state: CheckState,
    pub(super) feed: Feed,
    pub(super) state: tokio::sync::Mutex<WriterState>,
    /// When the concatenation last failed, for the retry delay.
    pub(super) concat_failed_at: Mutex<Option<Instant>>,
}

/// The part of an upload that must be locked to modify it.
#[derive(Debug)]
pub(crate) enum WriterState {
    /// The offset must be recovered from disk, initially or after a failure.
    Unopened,
    /// Ready to be written to.
    Open(Box<UploadWriter>),
    /// Completed or aborted.
    Ended,
}

impl Upload {
    /// Creates an upload that has already been idle for `idle`.
    pub(super) fn new(incoming: IncomingReplica, reservation: SpaceReservation, idle: Duration) -> Self {
        Self {
            incoming,
            reservation,
            durable: AtomicU64::new(0),
            idle: IdleTimer::since(idle),
            was_cut: AtomicBool::new(false),
            leases: WriterLeases::default(),
            check_state: CheckState::default(),
            feed: Feed::default(),
            state: tokio::sync::Mutex::new(WriterState::Unopened),
            concat_failed_at: Mutex::default(),
        }
    }

    pub(crate) fn spec(&self) -> &TransferSpec {
        self.incoming.spec()
    }

    /// How long the oldest operation on its disk has waited.
    pub(crate) fn disk_wait(&self) -> Duration {
        self.incoming.layout().latency.longest_wait()
    }

    /// The final size, or the maximum size while it is [deferred](Self::is_size_deferred).
    pub(crate) fn size(&self) -> u64 {
        self.incoming.size()
    }

    /// Whether the client has yet to declare the size.
    pub(crate) fn is_size_deferred(&self) -> bool {
        self.incoming.is_size_deferred()
    }

    /// Bytes known to be durable.
    pub(super) fn durable(&self) -> u64 {
        if self.incoming.is_provisional() { 0 } else { self.durable.load(Ordering::Acquire) }
    }

    /// Must come before any acknowledgement other than that of the finished replica.
    pub(super) async fn make_folder_durable(self: &Arc<Self>) -> Result<(), Problem> {
        if !self.incoming.is_provisional() {
            return Ok(());
        }
        let upload = Arc::clone(self);
        blocking(move || upload.incoming.make_durable()).await.map_err(|error| disk::problem(&error))
    }

    pub(super) fn set_durable(&self, offset: u64) {
        self.durable.store(offset, Ordering::Release);
        if !self.is_size_deferred() {
            self.reservation.set_left(self.size().saturating_sub(offset));
        }
    }

    /// Returns the durable offset, and completes the upload if it has all its data.
    ///
    /// A stalled writer is stopped first, so that the offset stays valid. A writer that is still receiving, or whose
    /// body has a checksum, is not interrupted. The full size does not mean that the file is stored: the check
    /// may be pending, and the coordinators have yet to confirm it.
    ///
    /// # Errors
    /// Fails on a disk error or if the file does not have the expected hash.
    pub(crate) async fn offset(self: &Arc<Self>, transfers: &Arc<Transfers>) -> Result<u64, Problem> {
        if !self.wait_for_check().await {
            return Ok(self.size());
        }
        let mut state = match self.state.try_lock() {
            Ok(state) => state,
            Err(_) if self.leases.has_active_writer() => return Ok(self.durable()),
            Err(_) => {
                self.leases.revoke_current();
                self.lock().await?
            }
        };
        let writer = self.open(&mut state).await?;
        let offset = writer.offset();
        if writer.is_complete() {
            match self.complete(transfers, &mut state).await {
                Err(problem) if problem.code == Code::NotChecked => {}
                completed => completed.map(drop)?,
            }
        } else {
            self.make_folder_durable().await?;
        }
        Ok(offset)
    }

    pub(crate) async fn lock(&self) -> Result<MutexGuard<'_, WriterState>, Problem> {
        tokio::time::timeout(TAKEOVER_TIMEOUT, self.state.lock())
            .await
            .map_err(|_| Problem::new(Code::Locked, "an earlier request is still writing its data to disk"))
    }

    /// Returns the writer, recovering the durable offset from disk if it is not open.
    pub(super) async fn open<'a>(
        self: &Arc<Self>,
        state: &'a mut WriterState,
    ) -> Result<&'a mut UploadWriter, Problem> {
        if matches!(state, WriterState::Unopened) {
            let upload = Arc::clone(self);
            let resumed = move || {
                let writer = UploadWriter::resume(&upload.incoming)?;
                if upload.incoming.should_preallocate() && !writer.is_complete() {
                    // Needed even without preallocation: writes run concurrently only if they do not extend the file.
                    writer.file.file().set_len(upload.size())?;
                    upload.reservation.preallocate(writer.file.file(), upload.size());
                }
                Ok(writer)
            };
            let writer = blocking(resumed).await;
            let writer = writer.map_err(|error| disk::problem(&error))?;
            self.set_durable(writer.offset());
            self.feed.restart(&writer.file, writer.offset());
            *state = WriterState::Open(Box::new(writer));
        }
        match state {
            WriterState::Open(writer) => Ok(writer.as_mut()),
            _ => Err(Problem::new(Code::Gone, format!("the upload of {} has ended", self.spec().replica.material))),
        }
    }

    /// Deletes the upload's data and unregisters it.
    pub(super) async fn discard(
        self: &Arc<Self>,
        transfers: &Arc<Transfers>,
        state: &mut WriterState,
    ) -> io::Result<()> {
        *state = WriterState::Unopened;
        let upload = Arc::clone(self);
        blocking(move || upload.incoming.discard()).await?;
        *state = WriterState::Ended;
        self.unregister(transfers);
        transfers.store.empty_trash();
        Ok(())
    }

    /// Releases the reservation and removes the upload from the node's map.
    pub(super) fn unregister(self: &Arc<Self>, transfers: &Transfers) {
        self.reservation.set_left(0);
        self.feed.end();
        let mut uploads = transfers.uploads.uploads.write();
        if uploads.get(&self.spec().replica.material).is_some_and(|other| Arc::ptr_eq(other, self)) {
            uploads.remove(&self.spec().replica.material);
        }
    }

    pub(crate) fn mismatch(&self, requested: u64, current: u64) -> Problem {
        let id = &self.spec().replica.material;
        Problem::new(Code::OffsetMismatch, format!("the upload of {id} is at offset {current}, not {requested}"))
    }
}

pub(super) fn taken_over() -> Problem {
    Problem::new(Code::Locked, "a newer request took over the upload")
}
