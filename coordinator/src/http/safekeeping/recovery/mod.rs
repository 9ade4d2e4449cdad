//! The API for files that the cluster state does not know.

pub(crate) mod handlers;
pub(crate) mod routes;
