//! The API for pipelines.

pub(super) mod handlers;
mod installation;
pub(super) mod routes;
