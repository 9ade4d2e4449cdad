//! Storage nodes: membership and heartbeat data.

pub mod apply;
pub mod disks;
pub mod maintenance_expiry;
pub mod observations;
pub mod plan_context;
pub(crate) mod replicas_in_use;
pub mod snapshot;
pub mod status;
