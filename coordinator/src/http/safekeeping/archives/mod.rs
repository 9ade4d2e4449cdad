//! Archives and holds.

mod handlers;
mod recovery;
pub(super) mod routes;
