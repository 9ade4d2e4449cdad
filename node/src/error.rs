//! Fatal node errors.

use microtome_data_folders::mount_check::MissingMount;
use microtome_incoming_http::ListenError;
use microtome_proto::Problem;
use std::{io, path::PathBuf};

/// An error that prevents the node from starting or forces it to stop.
#[derive(Debug, thiserror::Error)]
pub enum NodeError {
    /// The listen address cannot be bound.
    #[error(transparent)]
    Listen(#[from] ListenError),
    /// The node would be reachable from the network without authentication.
    #[error("{0}")]
    Exposed(String),
    /// The node would give out, without a login, files that it has had to protect.
    #[error(
        "the data folder {0} belongs to a cluster with authentication, but this node has no credential, secret or \
         admission key: pass --config or --admission-key-file. To run without logins, for the user of this process alone, pass \
         --without-authentication"
    )]
    WasProtected(PathBuf),
    /// The configuration is invalid.
    #[error("{0}")]
    Config(String),
    /// Another node has locked the data folder.
    #[error("another node already uses the data folder {0}: stop that one, or choose another folder with --data-dir")]
    FolderInUse(PathBuf),
    /// The disk that should hold the data folder is not mounted.
    #[error(
        "the disk of the data folder {folder} is not mounted: {missing}. Mount it and restart the node. To keep the \
         folder on the system disk, remove that entry or set 'require_mount = false' under [node]"
    )]
    NotMounted {
        /// The folder.
        folder: PathBuf,
        /// The mount that is configured but missing.
        missing: MissingMount,
    },
    /// The data folder cannot be used.
    #[error("the data folder {folder} cannot be used: {cause}")]
    Folder {
        /// The folder.
        folder: PathBuf,
        /// The underlying error.
        cause: io::Error,
    },
    /// The folder with the node's working files has failed or is drained. A new start goes on with the other folders.
    #[error("the node has to start again without the data folder {0}")]
    HomeGone(PathBuf),
    /// An operator removed the node from the cluster.
    #[error(
        "an operator removed this node from the cluster: the files in {0} are untouched, but the cluster no longer \
         uses them. To join as a new node with these files, start once with 'microtome nodes serve --new-identity', \
         and with a new admission key if it has joined with one"
    )]
    Removed(PathBuf),
    /// The coordinators rejected the registration.
    #[error("the cluster rejected this node: {}. {}", .0.detail.trim_end_matches('.'), .0.way_out)]
    Rejected(Problem),
}
