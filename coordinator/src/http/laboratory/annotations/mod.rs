//! `/v1/materials/{id}/annotations`.

mod export;
pub(crate) mod handlers;
mod import;
pub(crate) mod routes;
pub(crate) mod run_regions;
pub(crate) mod slide_lookup;
