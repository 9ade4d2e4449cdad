//! The API for runs.

pub(crate) mod destination;
pub(crate) mod handlers;
pub(in crate::http) mod logs;
pub(crate) mod routes;
