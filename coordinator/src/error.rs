//! Fatal coordinator errors. Each message says how to fix the problem.

use crate::store::StoreError;
use microtome_incoming_http::ListenError;
use microtome_proto::CoordinatorId;

/// An error that prevents a coordinator from starting, or stops it.
#[derive(Debug, thiserror::Error)]
pub enum CoordinatorError {
    /// The configuration is invalid.
    #[error("invalid configuration: {0}")]
    Config(String),
    /// The listen address cannot be bound.
    #[error(transparent)]
    Listen(#[from] ListenError),
    /// The server would be reachable from the network without authentication.
    #[error("{0}")]
    Unprotected(String),
    /// The data folder is unusable.
    #[error(transparent)]
    Store(#[from] StoreError),
    /// Acknowledged writes are missing from the state and cannot be recovered from the snapshot and the log.
    #[error(
        "the state cannot be rebuilt from snapshot and log ({0}). Move the data folder to a safe place, and start a coordinator \
         with an id that has never been used; if there are no other coordinators, see 'microtome help cluster restore'"
    )]
    Unrecoverable(String),
    /// A backup cannot be restored.
    #[error("{} cannot be restored: {reason}", .path.display())]
    Backup {
        /// The file.
        path: std::path::PathBuf,
        /// The cause.
        reason: String,
    },
    /// A new cluster was not created because there are signs of an existing one.
    #[error("{0}")]
    NotInitialised(String),
    /// This coordinator is a member of the raft group, but its data folder is empty.
    #[error(
        "the data folder is empty, but coordinator {0} is already a member of the cluster: restore its folder, \
         start it at the address that it had, or give this coordinator an id that was never used"
    )]
    LostFolder(CoordinatorId),
    /// The leader has another entry in the place of one that was applied here.
    #[error(
        "this coordinator has applied changes that the leader lacks (log entry {0}), so a majority has run on older \
         copies of their folders. Keep this folder. Replace this coordinator, or make it the survivor: see 'microtome \
         help cluster restore'"
    )]
    Diverged(u64),
    /// The cluster was upgraded to a newer version.
    #[error("the cluster uses protocol {cluster}, but this version only supports {own}: start the newer version again")]
    TooOld {
        /// Protocol version of the cluster.
        cluster: u32,
        /// Protocol version of this program.
        own: u32,
    },
    /// Raft stopped unexpectedly.
    #[error("the coordinator had to stop: {0}. Restart it; acknowledged writes are kept")]
    Stopped(String),
}
