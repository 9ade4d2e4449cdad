//! Identity, protocol version, counters and totals of the cluster.

pub mod apply;
pub mod id_allocation;
pub mod origin;
pub mod records;
pub mod statistics;
pub mod views;
