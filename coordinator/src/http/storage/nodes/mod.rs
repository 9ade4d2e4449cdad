//! The API for storage nodes.

mod admission_keys;
pub(super) mod handlers;
pub(super) mod maintenance;
pub(super) mod routes;
