//! Appends the body of a PATCH request to an upload.

use super::{
    body::{self, BodyBuffers, UploadBody},
    checksum::DeclaredChecksum,
    no_space,
    state::{Upload, WriterState, taken_over},
    write_pipeline,
};
use crate::{
    replicas::confirmation::until_stored,
    spawn_helpers::{blocking, in_task},
    storage::disk,
    transfers::Transfers,
};
use microtome_incoming_http::traces::SPANS;
use microtome_proto::{Code, Problem, limits::MATERIAL_SIZE_MAX};
use std::sync::Arc;
use tracing::{Instrument as _, info_span};

/// Header values of a PATCH request.
#[derive(Debug)]
pub(crate) struct AppendParams {
    /// `Upload-Offset`.
    pub(crate) offset: u64,
    /// `Upload-Length`, if present.
    pub(crate) size: Option<u64>,
    /// `Upload-Checksum`.
    pub(crate) checksum: DeclaredChecksum,
}

/// The state of an upload after a request.
#[derive(Debug)]
pub(crate) struct Appended {
    /// The number of durable bytes.
    pub(crate) offset: u64,
    /// Set if the upload is complete and stored: the number of its copies.
    pub(crate) copies: Option<u32>,
}

impl Upload {
    /// Appends a request body. The data of an interrupted body is kept unless it has a checksum. The last byte completes
    /// the upload, and then this waits until it is stored.
    ///
    /// # Errors
    /// - `offset_mismatch` and `checksum_mismatch` leave the upload unchanged.
    /// - `hash_mismatch` and `refused_by_check` abort it.
    /// - `locked` if a newer request took over.
    /// - `too_large`, `not_checked`, `no_space` and other disk errors.
    pub(crate) async fn append(
        self: &Arc<Self>,
        transfers: &Arc<Transfers>,
        params: AppendParams,
        body: UploadBody,
    ) -> Result<Appended, Problem> {
        let (filler, buffers) = body::buffers(params.offset, params.size.unwrap_or_else(|| self.size()));
        let (upload, owner) = (Arc::clone(self), Arc::clone(transfers));
        let span =
            info_span!(target: SPANS, "upload", material = %self.spec().replica.material, offset = params.offset);
        let write =
            async move { upload.write_buffers(&owner, params, buffers).await.inspect_err(|_| upload.note_cut()) };
        let writing = in_task(&transfers.store.tasks, write.instrument(span));
        let appended = tokio::join!(filler.run(body), writing).1?;
        if appended.copies.is_some() || appended.offset < self.size() {
            return Ok(appended);
        }
        // Outside the task and the lock, so that the wait ends with its request.
        let copies = until_stored(&transfers.store, &self.spec().replica.material).await?;
        Ok(Appended { copies: Some(copies), ..appended })
    }

    async fn write_buffers(
        self: &Arc<Self>,
        transfers: &Arc<Transfers>,
        params: AppendParams,
        mut buffers: BodyBuffers,
    ) -> Result<Appended, Problem> {
        let offset = params.offset;
        if offset < self.durable() {
            return Err(self.mismatch(offset, self.durable()));
        }
        if !self.wait_for_check().await {
            let detail = format!("{} was received completely and is being checked", self.spec().replica.material);
            return Err(Problem::new(Code::Locked, detail));
        }
        self.idle.touch();
        let lease = self.leases.acquire(buffers.last_received(), params.checksum == DeclaredChecksum::Absent);
        let mut state = self.lock().await?;
        if lease.is_revoked() {
            return Err(taken_over());
        }
        if matches!(*state, WriterState::Unopened)
            && self.may_use_journal(transfers, &params)
            && let Some(blob) = self.receive_small(transfers, &lease, &mut buffers).await
        {
            let is_recorded = self.report_published(transfers, &mut state, blob.manifest().blake3.clone()).await?;
            return Ok(self.completed(is_recorded));
        }
        let current = self.open(&mut state).await?.offset();
        if offset != current {
            return Err(self.mismatch(offset, current));
        }
        if let Some(size) = params.size {
            self.set_size(&mut state, size).await?;
        }
        self.open(&mut state).await?;
        let WriterState::Open(writer) = std::mem::replace(&mut *state, WriterState::Unopened) else {
            return Err(Problem::new(Code::Internal, "the upload is not open"));
        };
        let (writer, ended) =
            write_pipeline::receive(self, &lease, &transfers.store.stop, writer, &params.checksum, buffers).await;
        self.idle.touch();
        if self.is_size_deferred() {
            self.reservation.set_left(0);
        }
        if !writer.as_ref().is_some_and(|writer| writer.is_complete()) {
            self.feed.free_memory();
        }
        if let Some(writer) = writer {
            *state = WriterState::Open(writer);
        }
        ended?;
        let writer = self.open(&mut state).await?;
        let offset = writer.offset();
        if writer.is_complete() {
            return Ok(self.completed(self.complete(transfers, &mut state).await?));
        }
        self.make_folder_durable().await?;
        Ok(Appended { offset, copies: None })
    }

    /// An upload that wants one copy is stored as soon as the coordinators have recorded that.
    fn completed(&self, is_recorded: bool) -> Appended {
        let is_stored = is_recorded && !self.spec().context.wants_two_copies;
        Appended { offset: self.size(), copies: is_stored.then_some(1) }
    }

    /// Sets the size of a deferred-length upload. The writer must be reopened, because hashing depends on the size. All
    /// received data is durable at this point.
    async fn set_size(self: &Arc<Self>, state: &mut WriterState, size: u64) -> Result<(), Problem> {
        let offset = self.open(state).await?.offset();
        if !self.is_size_deferred() {
            if size == self.size() {
                return Ok(());
            }
            let detail = format!("the upload's length is {} bytes and cannot be changed to {size}", self.size());
            return Err(Problem::new(Code::BadRequest, detail));
        }
        if size > MATERIAL_SIZE_MAX {
            return Err(Problem::new(
                Code::TooLarge,
                format!("{size} bytes is too large: a material has at most {} TiB", MATERIAL_SIZE_MAX >> 40),
            ));
        }
        if size < offset {
            let detail = format!("Upload-Length is {size}, but {offset} bytes have already been received");
            return Err(Problem::new(Code::BadRequest, detail));
        }
        let raised = self.reservation.space().with_room(|| self.reservation.raise_to(size - offset)).await;
        raised.map_err(|error| no_space(&error))?;
        *state = WriterState::Unopened;
        let upload = Arc::clone(self);
        let stored = blocking(move || upload.incoming.set_size(size)).await;
        if stored.is_err() {
            self.reservation.set_left(0);
        }
        stored.map_err(|error| disk::problem(&error))
    }
}
