//! Completes a small upload that arrives in one request, through the journal of [`blobs`](crate::storage::blobs). In any other case,
//! the request continues in the [`write_pipeline`](super::write_pipeline).

use super::{
    append::AppendParams,
    body::{BodyBuffers, BodyEvent, FilledBuffer},
    checksum::DeclaredChecksum,
    lease::WriterLease,
    state::Upload,
};
use crate::{
    spawn_helpers::blocking,
    storage::{blobs::Blob, disk::aligned_buffer::AlignedBuffer},
    transfers::Transfers,
};
use std::sync::Arc;

impl Upload {
    /// Whether a request may contain the whole upload, and nothing has to check the data. Parts are excluded, because
    /// they are soon deleted, which flushes the journal.
    pub(super) fn may_use_journal(&self, transfers: &Transfers, params: &AppendParams) -> bool {
        self.incoming.is_provisional()
            && params.offset == 0
            && params.size.is_none_or(|size| size == self.size())
            && params.checksum == DeclaredChecksum::Absent
            && transfers.checks.is_none()
            && !self.spec().replica.is_partial()
    }

    /// Returns the new replica, or `None` with `buffers` as they were.
    pub(super) async fn receive_small(
        self: &Arc<Self>,
        transfers: &Arc<Transfers>,
        lease: &WriterLease,
        buffers: &mut BodyBuffers,
    ) -> Option<Arc<Blob>> {
        buffers.lend(AlignedBuffer::default());
        let mut events = Vec::new();
        while events.len() < 2 {
            let event = tokio::select! {
                () = lease.revoked() => None,
                () = transfers.store.stop.cancelled() => None,
                event = buffers.next() => event,
            };
            let Some(event) = event else { break };
            events.push(event);
        }
        let (upload, owner) = (Arc::clone(self), Arc::clone(transfers));
        let (blob, events) = blocking(move || Ok((upload.publish_whole_body(&owner, &events), events))).await.ok()?;
        buffers.put_back(events);
        blob
    }

    /// Blocks.
    fn publish_whole_body(&self, transfers: &Transfers, events: &[BodyEvent]) -> Option<Arc<Blob>> {
        let [BodyEvent::Bytes(FilledBuffer { memory, len, .. }), BodyEvent::End(Ok(None))] = events else {
            return None;
        };
        // The journal has a second copy.
        let _space = self.reservation.space().try_reserve(self.size()).ok().filter(|_| *len as u64 == self.size())?;
        self.incoming
            .publish_small(
                &transfers.store.blobs.disk_of(&self.incoming).ok()?.blobs,
                memory.filled(*len),
                self.spec().blake3.as_deref(),
            )
            .unwrap_or_else(|error| {
                let material = &self.spec().replica.material;
                tracing::warn!(%material, %error, "cannot store an upload through the journal; storing it directly");
                None
            })
    }
}
