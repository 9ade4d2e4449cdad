//! The API for pipelines.

pub(super) mod handlers;
pub(super) mod routes;
