//! `/v1/sites`.

mod copies;
mod handlers;
pub(super) mod routes;
