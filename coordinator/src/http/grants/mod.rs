//! `/v1/grants`, and guest links.

mod handlers;
pub(super) mod routes;
