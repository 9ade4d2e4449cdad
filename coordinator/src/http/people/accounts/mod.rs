//! The API for registration, login and tokens.

mod attempts;
pub(super) mod login;
pub(super) mod me;
mod provider_groups;
pub(super) mod provider_login;
pub(super) mod registration;
pub(super) mod routes;
pub(super) mod tokens;
