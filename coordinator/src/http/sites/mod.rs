//! `/v1/sites`.

mod handlers;
pub(super) mod routes;
