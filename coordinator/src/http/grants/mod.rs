//! `/v1/grants`, and guest links.

pub(super) mod handlers;
pub(super) mod routes;
