//! The API for managing users.

pub(crate) mod activity_and_provider_accounts;
pub(crate) mod handlers;
pub(crate) mod routes;
