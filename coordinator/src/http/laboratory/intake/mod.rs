//! Intake rules, filing by number, and the lookup for information systems.

mod announcements;
mod handlers;
pub(crate) mod routes;
mod rules;
mod webhook_secrets;
