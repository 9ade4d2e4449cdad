//! The API for runs.

pub(super) mod destination;
pub(super) mod handlers;
pub(super) mod logs;
pub(super) mod routes;
