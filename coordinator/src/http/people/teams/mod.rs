//! The API for teams, their cases and invitations.

pub(in crate::http) mod cases;
pub(in crate::http) mod handlers;
pub(in crate::http) mod invitations;
pub(crate) mod routes;
