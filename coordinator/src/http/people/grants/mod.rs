//! `/v1/grants`.

pub(crate) mod handlers;
pub(crate) mod routes;
