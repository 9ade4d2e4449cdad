//! The API for storage nodes.

mod admission_keys;
pub(in crate::http) mod handlers;
pub(in crate::http) mod maintenance;
pub(crate) mod routes;
