//! Sources.

mod findings;
mod handlers;
mod holds;
pub(crate) mod node_calls;
pub(crate) mod routes;
