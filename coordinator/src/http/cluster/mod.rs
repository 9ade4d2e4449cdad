//! The API for cluster status, coordinators, rebalancing and backups.

pub(super) mod backup;
pub(super) mod handlers;
pub(super) mod routes;
