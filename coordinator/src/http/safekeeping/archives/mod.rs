//! Archives and holds.

mod handlers;
mod recovery;
pub(crate) mod routes;
