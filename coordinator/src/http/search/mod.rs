//! `/v1/search`.

mod handlers;
mod index_updates;
pub(super) mod routes;
