//! The API for managing users.

pub(super) mod activity_recording;
pub(super) mod handlers;
pub(super) mod routes;
