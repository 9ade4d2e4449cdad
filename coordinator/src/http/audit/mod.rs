//! The audit log.

pub(super) mod handlers;
pub(super) mod routes;
