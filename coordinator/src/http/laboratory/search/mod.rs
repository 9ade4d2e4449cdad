//! `/v1/search`.

pub(crate) mod handlers;
pub(crate) mod routes;
