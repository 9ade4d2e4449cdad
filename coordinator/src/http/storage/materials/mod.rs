//! The API for materials.

mod copies;
pub(in crate::http) mod dedup;
pub(crate) mod former_ids;
pub(crate) mod handlers;
pub(crate) mod idempotency_locks;
mod move_and_trash;
pub(crate) mod routes;
pub(in crate::http) mod storage_options;
