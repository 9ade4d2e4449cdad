//! The API for assignments, notes, notices and seen slides.

mod handlers;
pub(super) mod routes;
