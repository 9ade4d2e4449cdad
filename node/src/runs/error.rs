//! Why a run attempt ended without a result.

use crate::replicas::reports::is_permanent;
use microtome_client::ClientError;
use microtome_proto::run::Tails;

/// The reason why an attempt did not succeed.
pub(super) enum AttemptError {
    /// The attempt was ordered to stop, or the node is stopping.
    Stopped,
    /// A newer attempt exists, so this one is not reported.
    Stale,
    /// An output material was deleted, which normally means that the attempt was withdrawn. If the order is repeated,
    /// the attempt runs again.
    OutputDeleted,
    /// The run would fail on any node. Contains the reason for the user and the end of the program's logs.
    Failed(String, Tails),
    /// This node cannot execute the run. Contains the reason for the operator.
    Rejected(String),
    /// The program may have read damaged bytes, and the next attempt will not. Contains the reason.
    Mended(String),
}

impl AttemptError {
    /// A permanent failure without logs.
    pub(super) fn failed(reason: impl Into<String>) -> Self {
        Self::Failed(reason.into(), Tails::default())
    }
}

/// Whether a retry may succeed.
pub(super) fn is_transient(error: &ClientError) -> bool {
    match error {
        ClientError::Problem(problem) => !is_permanent(problem.code),
        ClientError::Unreachable { .. } | ClientError::UploadStopped { .. } => true,
        _ => false,
    }
}
