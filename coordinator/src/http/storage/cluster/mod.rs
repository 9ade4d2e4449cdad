//! The API for cluster status, coordinators, rebalancing and backups.

pub(in crate::http) mod backup;
pub(in crate::http) mod handlers;
mod placement;
pub(crate) mod routes;
