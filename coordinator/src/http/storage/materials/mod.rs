//! The API for materials.

mod copies;
pub(super) mod dedup;
pub(super) mod former_ids;
pub(super) mod handlers;
pub(super) mod idempotency_locks;
mod move_and_trash;
pub(super) mod routes;
pub(super) mod storage_options;
