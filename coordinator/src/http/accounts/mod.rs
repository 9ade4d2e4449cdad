//! The API for registration, login, tokens and the audit log.

pub(super) mod audit;
pub(super) mod login;
pub(super) mod me;
pub(super) mod registration;
pub(super) mod routes;
pub(super) mod tokens;
