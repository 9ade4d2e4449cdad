//! The API for storage nodes.

pub(super) mod handlers;
pub(super) mod maintenance;
pub(super) mod routes;
