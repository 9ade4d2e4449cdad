//! The API for cluster status, coordinators, rebalancing and backups.

pub(super) mod backup;
pub(super) mod handlers;
mod placement;
pub(super) mod routes;
