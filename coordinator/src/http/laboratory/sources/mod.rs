//! Sources.

mod findings;
mod handlers;
mod holds;
pub(super) mod node_calls;
pub(super) mod routes;
