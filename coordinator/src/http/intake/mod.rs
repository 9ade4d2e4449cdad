//! Intake rules, filing by number, and the lookup for information systems.

mod handlers;
pub(super) mod routes;
