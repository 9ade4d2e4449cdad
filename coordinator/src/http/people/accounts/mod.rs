//! The API for registration, login and tokens.

mod attempts;
pub(in crate::http) mod login;
pub(in crate::http) mod me;
mod provider_groups;
pub(crate) mod provider_login;
pub(crate) mod registration;
pub(crate) mod routes;
pub(crate) mod tokens;
