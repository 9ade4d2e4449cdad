//! The tus upload protocol.

pub(super) mod handlers;
pub(super) mod metadata;
mod moves;
pub(super) mod proxy;
pub(super) mod routes;
pub(super) mod tickets;
