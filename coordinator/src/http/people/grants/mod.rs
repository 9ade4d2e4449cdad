//! `/v1/grants`.

pub(super) mod handlers;
pub(super) mod routes;
