//! `/v1/sites`.

mod copies;
mod handlers;
pub(crate) mod routes;
