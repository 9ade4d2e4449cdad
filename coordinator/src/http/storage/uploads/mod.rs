//! The tus upload protocol.

pub(crate) mod handlers;
pub(in crate::http) mod metadata;
mod moves;
pub(crate) mod proxy;
pub(crate) mod routes;
pub(crate) mod tickets;
