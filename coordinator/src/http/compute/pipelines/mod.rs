//! The API for pipelines.

pub(crate) mod handlers;
mod installation;
pub(crate) mod routes;
