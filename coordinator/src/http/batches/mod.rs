//! The API for batches and schedules.

pub(super) mod handlers;
pub(super) mod routes;
pub(super) mod schedules;
