//! The tus upload protocol.

pub(super) mod handlers;
pub(super) mod metadata;
pub(super) mod proxy;
pub(super) mod routes;
