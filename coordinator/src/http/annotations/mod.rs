//! `/v1/materials/{id}/annotations`.

mod handlers;
pub(super) mod routes;
