//! The API for files that the cluster state does not know.

pub(super) mod handlers;
pub(super) mod routes;
