//! The API for teams, their cases and invitations.

pub(super) mod cases;
pub(super) mod handlers;
pub(super) mod invitations;
pub(super) mod routes;
