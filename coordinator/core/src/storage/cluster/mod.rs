//! Identity, protocol version, counters and totals of the cluster.

pub mod create_or_restore;
pub mod id_allocation;
pub mod lookup;
pub mod role;
