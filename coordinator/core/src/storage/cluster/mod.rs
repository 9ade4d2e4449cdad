//! Identity, protocol version, counters and totals of the cluster.

pub mod apply;
pub mod create_or_restore;
pub mod id_allocation;
pub mod records;
pub mod statistics;
pub mod views;
