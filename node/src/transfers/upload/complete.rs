//! The last step of an upload: publishes the file as a replica or rejects it.
//!
//! The coordinator evaluates `If-Match` and the quota when the file becomes live, so a complete upload can still fail.

use super::state::{Upload, WriterState};
use crate::{
    pixels::overview,
    replicas::reports::ReportOutcome,
    spawn_helpers::blocking,
    storage::{
        blobs::{self, hash_tree},
        disk,
    },
    transfers::{Transfers, upload_check::CheckVerdict},
};
use microtome_proto::{
    Code, Problem, Timestamp,
    internal::{ReplicaReport, refused_upload},
};
use std::{io, sync::Arc, time::Duration};

/// How long the upload's lock is held for the report, which goes on after that.
const REPORT_TIMEOUT: Duration = Duration::from_secs(5);

impl Upload {
    /// Verifies and checks the fully received file, then publishes and reports it. Returns whether the coordinators
    /// have recorded the replica.
    pub(super) async fn complete(
        self: &Arc<Self>,
        transfers: &Arc<Transfers>,
        state: &mut WriterState,
    ) -> Result<bool, Problem> {
        let WriterState::Open(mut writer) = std::mem::replace(state, WriterState::Unopened) else { return Ok(false) };
        let checkpoint = writer.checkpoint(true);
        if !checkpoint.is_empty() {
            blocking(move || checkpoint.commit()).await.map_err(|error| disk::problem(&error))?;
        }
        let spine = writer.finish().ok_or_else(|| disk::problem(&io::Error::other("the hash tree is incomplete")))?;
        let blake3 = blobs::format_hash(&hash_tree::root(&spine));
        if self.spec().blake3.as_ref().is_some_and(|expected| !expected.eq_ignore_ascii_case(&blake3)) {
            return Err(self.fail_hash_mismatch(transfers, state, blake3).await);
        }
        match self.run_check(transfers, &blake3).await? {
            CheckVerdict::Accepted | CheckVerdict::NotScanned(_) => self.publish(transfers, state, spine, blake3).await,
            CheckVerdict::Rejected(reason) => Err(self.reject(transfers, state, reason).await),
        }
    }

    async fn publish(
        self: &Arc<Self>,
        transfers: &Arc<Transfers>,
        state: &mut WriterState,
        spine: Vec<hash_tree::Leaf>,
        blake3: String,
    ) -> Result<bool, Problem> {
        let (upload, owner) = (Arc::clone(self), Arc::clone(transfers));
        let published =
            blocking(move || upload.incoming.publish(&owner.store.blobs.disk_of(&upload.incoming)?.blobs, &spine))
                .await;
        overview::prepare_if_new(&published.map_err(|error| disk::problem(&error))?, Timestamp::now());
        self.report_published(transfers, state, blake3).await
    }

    /// Ends an upload that has become a replica. Returns whether the coordinators have recorded it.
    pub(super) async fn report_published(
        self: &Arc<Self>,
        transfers: &Arc<Transfers>,
        state: &mut WriterState,
        blake3: String,
    ) -> Result<bool, Problem> {
        let (id, generation, size) =
            (self.spec().replica.material.clone(), self.spec().replica.generation, self.size());
        *state = WriterState::Ended;
        self.unregister(transfers);
        tracing::info!(material = %id, size, %blake3, "upload completed");
        let reporting = transfers.store.report(id.clone(), ReplicaReport::Verified { generation, size, blake3 });
        match tokio::time::timeout(REPORT_TIMEOUT, reporting).await {
            Ok(Ok(ReportOutcome::Rejected(code @ (Code::PreconditionFailed | Code::QuotaExceeded)))) => {
                Err(refused_upload(&id, code))
            }
            Ok(Ok(ReportOutcome::Rejected(reason))) => {
                Err(Problem::new(Code::Gone, format!("the cluster rejected the replica of {id}: {reason}")))
            }
            outcome => Ok(matches!(outcome, Ok(Ok(ReportOutcome::Accepted)))),
        }
    }

    async fn fail_hash_mismatch(
        self: &Arc<Self>,
        transfers: &Arc<Transfers>,
        state: &mut WriterState,
        blake3: String,
    ) -> Problem {
        let spec = self.spec();
        let (id, generation, size) = (spec.replica.material.clone(), spec.replica.generation, self.size());
        let expected_hash = spec.blake3.clone().unwrap_or_default();
        let reason = format!("the received data has the BLAKE3 hash {blake3}, but {expected_hash} was expected");
        tracing::warn!(material = %id, reason, "rejected an upload");
        let guard = transfers.store.failure_guard(&id);
        if let Err(error) = self.discard(transfers, state).await {
            return disk::problem(&error);
        }
        guard.report(if self.is_final() {
            // Any other node would get the same hash. Report it, so that the coordinator rejects it and deletes the
            // material.
            ReplicaReport::Verified { generation, size, blake3 }
        } else {
            ReplicaReport::Failed { generation, reason: reason.clone(), lacks_room: false }
        });
        Problem::new(Code::HashMismatch, reason)
    }
}
