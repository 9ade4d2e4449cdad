//! `/v1/search`.

pub(super) mod handlers;
mod index_updates;
pub(super) mod routes;

pub(crate) use index_updates::{SharedIndex, prepare_search_index};
