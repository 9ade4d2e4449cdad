//! Storage errors. Each message says how to fix the problem.

use microtome_proto::CoordinatorId;
use std::{io, path::Path, path::PathBuf};

/// The data folder cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum StoreError {
    /// Another process has it open.
    #[error("{} is in use by another coordinator: stop that one, or choose another data folder", .0.display())]
    Locked(PathBuf),
    /// The user may not write there.
    #[error("cannot write in {}: give this user write permission, or choose another data folder", .0.display())]
    NotWritable(PathBuf),
    /// The disk is full.
    #[error("the disk that holds {} is full: free some space there, then start the coordinator again", .0.display())]
    Full(PathBuf),
    /// The folder should be new.
    #[error(
        "{} is not empty: choose another data folder, or move its contents to a safe place first", .0.display()
    )]
    NotEmpty(PathBuf),
    /// The folder belongs to another coordinator.
    #[error(
        "{} belongs to coordinator {found} of cluster '{found_cluster}', not to coordinator {expected} of '{expected_cluster}': \
         correct the id or the cluster's name, or choose another data folder", .path.display()
    )]
    WrongIdentity {
        /// The folder.
        path: PathBuf,
        /// Id of the folder's coordinator.
        found: CoordinatorId,
        /// Its cluster.
        found_cluster: String,
        /// Id of the coordinator being started.
        expected: CoordinatorId,
        /// Its cluster.
        expected_cluster: String,
    },
    /// A newer program wrote it.
    #[error("{} was written by a newer version of this program (format {found}): start that version", .path.display())]
    Newer {
        /// The file.
        path: PathBuf,
        /// Its format.
        found: u32,
    },
    /// Something that was acknowledged is missing or wrong.
    #[error(
        "{} is damaged ({reason}). Check the disk. If there are other coordinators, list them in 'coordinators' and start this \
         one again: they refill it. Otherwise move the data folder to a safe place, and see 'microtome help cluster restore'", .path.display()
    )]
    Damaged {
        /// The file.
        path: PathBuf,
        /// The cause.
        reason: String,
    },
    /// Anything else.
    #[error("cannot use {}: {source}", .path.display())]
    Io {
        /// The file or folder.
        path: PathBuf,
        /// The cause.
        source: io::Error,
    },
}

impl StoreError {
    pub(crate) fn damaged(path: &Path, reason: impl Into<String>) -> Self {
        Self::Damaged { path: path.to_owned(), reason: reason.into() }
    }

    /// Classifies an error in reading a file that must exist.
    pub(crate) fn reading(path: &Path, source: io::Error) -> Self {
        match source.kind() {
            io::ErrorKind::NotFound => Self::damaged(path, "it is missing"),
            io::ErrorKind::InvalidData | io::ErrorKind::UnexpectedEof => Self::damaged(path, source.to_string()),
            _ => Self::io(path, source),
        }
    }

    /// Classifies an I/O error on `path`.
    pub(crate) fn io(path: &Path, source: io::Error) -> Self {
        let path = path.to_owned();
        match source.kind() {
            io::ErrorKind::PermissionDenied | io::ErrorKind::ReadOnlyFilesystem => Self::NotWritable(path),
            io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded => Self::Full(path),
            _ => Self::Io { path, source },
        }
    }
}
