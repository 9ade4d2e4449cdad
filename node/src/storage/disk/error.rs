//! Classifies disk errors and converts them to API errors.

use microtome_proto::{Code, Problem};
use rustix::io::Errno;
use std::io;

/// Converts an I/O error to an API error.
pub(crate) fn problem(error: &io::Error) -> Problem {
    match error.kind() {
        io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded => {
            Problem::new(Code::NoSpace, format!("the node's disk is full: {error}"))
        }
        io::ErrorKind::ResourceBusy => Problem::new(Code::TooManyRequests, error.to_string()),
        // The data has not arrived yet or was deleted.
        io::ErrorKind::NotFound => Problem::new(Code::Unavailable, error.to_string()),
        // Already logged by the read. It is repaired as soon as another replica is reachable.
        io::ErrorKind::InvalidData => Problem::new(Code::Unavailable, format!("the file is damaged: {error}")),
        _ => {
            tracing::error!(%error, "the disk failed");
            Problem::new(Code::Internal, format!("the node's disk failed: {error}"))
        }
    }
}

/// Whether the file is missing or the disk cannot read it.
pub(crate) fn is_lost(error: &io::Error) -> bool {
    error.kind() == io::ErrorKind::NotFound || error.raw_os_error() == Some(Errno::IO.raw_os_error())
}
