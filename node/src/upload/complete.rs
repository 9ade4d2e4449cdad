//! The last step of an upload: publishes the file as a replica or rejects it.
//!
//! The coordinator evaluates `If-Match` and the quota when it applies the report, so a complete upload can still fail.

use super::state::{State, Upload};
use crate::{
    Node,
    blobs::{self, tree},
    check::Verdict,
    disk,
    reports::Heard,
    tasks::blocking,
};
use microtome_proto::{Code, Problem, internal::ReplicaReport};
use std::{io, sync::Arc, time::Duration};

/// How long the response waits for the report. The replica is already durable, and reporting continues after the
/// timeout.
const REPORT_WITHIN: Duration = Duration::from_secs(5);

/// Result of comparing the file's hash with the expected one.
enum Whole {
    /// The hash matches, or none was expected.
    Right { spine: Vec<tree::Leaf>, blake3: String },
    Other { blake3: String },
}

impl Upload {
    /// Verifies and checks the fully received file, then publishes and reports it.
    pub(super) async fn complete(self: &Arc<Self>, node: &Arc<Node>, state: &mut State) -> Result<(), Problem> {
        let upload = Arc::clone(self);
        let State::Open(mut writer) = std::mem::replace(state, State::Unopened) else { return Ok(()) };
        let whole = blocking(move || {
            writer.checkpoint(true).commit()?;
            let spine = writer.finish().ok_or_else(|| io::Error::other("the hash tree is incomplete"))?;
            let blake3 = blobs::format_hash(&tree::root(&spine));
            let announced = upload.expected().blake3.as_ref();
            Ok(match announced.is_none_or(|announced| announced.eq_ignore_ascii_case(&blake3)) {
                true => Whole::Right { spine, blake3 },
                false => Whole::Other { blake3 },
            })
        });
        match whole.await.map_err(|error| disk::problem(&error))? {
            Whole::Right { spine, blake3 } => match self.judge(node, &blake3).await? {
                Verdict::Accepted | Verdict::NotScanned(_) => self.publish(node, state, spine, blake3).await,
                Verdict::Refused(reason) => Err(self.refuse(node, state, reason).await),
            },
            Whole::Other { blake3 } => Err(self.fail(node, state, blake3).await),
        }
    }

    async fn publish(
        self: &Arc<Self>,
        node: &Arc<Node>,
        state: &mut State,
        spine: Vec<tree::Leaf>,
        blake3: String,
    ) -> Result<(), Problem> {
        let (upload, owner) = (Arc::clone(self), Arc::clone(node));
        let published = blocking(move || upload.incoming.publish(&owner.blobs, &spine)).await;
        published.map_err(|error| disk::problem(&error))?;
        let (id, generation, size) = (self.expected().material.clone(), self.expected().generation, self.size());
        *state = State::Ended;
        self.leave(node);
        tracing::info!(material = %id, size, %blake3, "upload completed");
        let told = node.report(id.clone(), ReplicaReport::Verified { generation, size, blake3 });
        match tokio::time::timeout(REPORT_WITHIN, told).await {
            Ok(Ok(Heard::Refused(code @ (Code::PreconditionFailed | Code::QuotaExceeded)))) => {
                let what = match code {
                    Code::QuotaExceeded => "it exceeds the quota of its space",
                    _ => "the file under its key does not match the precondition",
                };
                Err(Problem::new(code, format!("{id} was uploaded but then deleted: {what}")))
            }
            Ok(Ok(Heard::Refused(why))) => {
                Err(Problem::new(Code::Gone, format!("the cluster rejected the replica of {id}: {why}")))
            }
            _ => Ok(()),
        }
    }

    async fn fail(self: &Arc<Self>, node: &Arc<Node>, state: &mut State, blake3: String) -> Problem {
        let expected = self.expected();
        let (id, generation, size) = (expected.material.clone(), expected.generation, self.size());
        let announced = expected.blake3.clone().unwrap_or_default();
        let reason = format!("the received data has the BLAKE3 hash {blake3}, but {announced} was expected");
        tracing::warn!(material = %id, reason, "rejected an upload");
        let failing = node.failing(&id);
        if let Err(error) = self.clear(node, state).await {
            return disk::problem(&error);
        }
        failing.tell(match self.is_final() {
            // Any other node would get the same hash. Report it, so that the coordinator rejects it and deletes the
            // material.
            true => ReplicaReport::Verified { generation, size, blake3 },
            false => ReplicaReport::Failed { generation, reason: reason.clone() },
        });
        Problem::new(Code::HashMismatch, reason)
    }
}
