//! The last step of an upload: publishes the file as a replica or rejects it.
//!
//! The coordinator evaluates `If-Match` and the quota when it applies the report, so a complete upload can still fail.

use super::state::{Upload, WriterState};
use crate::{
    ReplicaStore,
    blobs::{self, hash_tree},
    disk,
    replica_reports::ReportOutcome,
    spawn_helpers::blocking,
    upload_check::CheckVerdict,
};
use microtome_proto::{Code, Problem, internal::ReplicaReport};
use std::{
    io,
    sync::{Arc, atomic::Ordering},
    time::Duration,
};

/// How long the response waits for the report. The replica is already durable, and reporting continues after the
/// timeout.
const REPORT_TIMEOUT: Duration = Duration::from_secs(5);

/// Result of comparing the file's hash with the expected one.
enum HashComparison {
    /// The hash matches, or none was expected.
    Match {
        spine: Vec<hash_tree::Leaf>,
        blake3: String,
    },
    Mismatch {
        blake3: String,
    },
}

impl Upload {
    /// Verifies and checks the fully received file, then publishes and reports it.
    pub(super) async fn complete(
        self: &Arc<Self>,
        store: &Arc<ReplicaStore>,
        state: &mut WriterState,
    ) -> Result<(), Problem> {
        let upload = Arc::clone(self);
        let WriterState::Open(mut writer) = std::mem::replace(state, WriterState::Unopened) else { return Ok(()) };
        let comparison = blocking(move || {
            writer.checkpoint(true).commit()?;
            let spine = writer.finish().ok_or_else(|| io::Error::other("the hash tree is incomplete"))?;
            let blake3 = blobs::format_hash(&hash_tree::root(&spine));
            let expected_hash = upload.spec().blake3.as_ref();
            Ok(match expected_hash.is_none_or(|expected_hash| expected_hash.eq_ignore_ascii_case(&blake3)) {
                true => HashComparison::Match { spine, blake3 },
                false => HashComparison::Mismatch { blake3 },
            })
        });
        match comparison.await.map_err(|error| disk::problem(&error))? {
            HashComparison::Match { spine, blake3 } => match self.run_check(store, &blake3).await? {
                CheckVerdict::Accepted | CheckVerdict::NotScanned(_) => self.publish(store, state, spine, blake3).await,
                CheckVerdict::Rejected(reason) => Err(self.reject(store, state, reason).await),
            },
            HashComparison::Mismatch { blake3 } => Err(self.fail_hash_mismatch(store, state, blake3).await),
        }
    }

    async fn publish(
        self: &Arc<Self>,
        store: &Arc<ReplicaStore>,
        state: &mut WriterState,
        spine: Vec<hash_tree::Leaf>,
        blake3: String,
    ) -> Result<(), Problem> {
        let (upload, owner) = (Arc::clone(self), Arc::clone(store));
        let published = blocking(move || upload.incoming.publish(&owner.blobs, &spine)).await;
        published.map_err(|error| disk::problem(&error))?;
        let (id, generation, size) =
            (self.spec().replica.material.clone(), self.spec().replica.generation, self.size());
        *state = WriterState::Ended;
        self.unregister(store);
        tracing::info!(material = %id, size, %blake3, "upload completed");
        let reporting = store.report(id.clone(), ReplicaReport::Verified { generation, size, blake3 });
        match tokio::time::timeout(REPORT_TIMEOUT, reporting).await {
            Ok(Ok(ReportOutcome::Rejected(code @ (Code::PreconditionFailed | Code::QuotaExceeded)))) => {
                let what = match code {
                    Code::QuotaExceeded => "it exceeds the quota of its space",
                    _ => "the file under its key does not match the precondition",
                };
                Err(Problem::new(code, format!("{id} was uploaded but then deleted: {what}")))
            }
            Ok(Ok(ReportOutcome::Rejected(reason))) => {
                Err(Problem::new(Code::Gone, format!("the cluster rejected the replica of {id}: {reason}")))
            }
            Ok(Ok(ReportOutcome::Accepted)) => {
                self.is_recorded.store(true, Ordering::Release);
                Ok(())
            }
            _ => Ok(()),
        }
    }

    async fn fail_hash_mismatch(
        self: &Arc<Self>,
        store: &Arc<ReplicaStore>,
        state: &mut WriterState,
        blake3: String,
    ) -> Problem {
        let spec = self.spec();
        let (id, generation, size) = (spec.replica.material.clone(), spec.replica.generation, self.size());
        let expected_hash = spec.blake3.clone().unwrap_or_default();
        let reason = format!("the received data has the BLAKE3 hash {blake3}, but {expected_hash} was expected");
        tracing::warn!(material = %id, reason, "rejected an upload");
        let guard = store.failure_guard(&id);
        if let Err(error) = self.discard(store, state).await {
            return disk::problem(&error);
        }
        guard.report(match self.is_final() {
            // Any other node would get the same hash. Report it, so that the coordinator rejects it and deletes the
            // material.
            true => ReplicaReport::Verified { generation, size, blake3 },
            false => ReplicaReport::Failed { generation, reason: reason.clone() },
        });
        Problem::new(Code::HashMismatch, reason)
    }
}
