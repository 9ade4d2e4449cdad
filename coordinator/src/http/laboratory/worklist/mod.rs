//! The API for assignments, notes, notices and seen slides.

mod browser_key;
mod handlers;
pub(crate) mod routes;
