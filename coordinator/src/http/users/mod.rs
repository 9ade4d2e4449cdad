//! The API for managing users.

pub(super) mod activity;
pub(super) mod handlers;
pub(super) mod routes;
