//! `/v1/search`.

pub(super) mod handlers;
pub(super) mod routes;
