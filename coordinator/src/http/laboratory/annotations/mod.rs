//! `/v1/materials/{id}/annotations`.

mod export;
pub(super) mod handlers;
mod import;
pub(super) mod routes;
pub(crate) mod run_regions;
pub(super) mod slide_lookup;
