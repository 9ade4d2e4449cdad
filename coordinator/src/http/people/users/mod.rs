//! The API for managing users.

pub(super) mod activity_and_provider_accounts;
pub(super) mod handlers;
pub(super) mod routes;
