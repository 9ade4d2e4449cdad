//! Identity, protocol version, counters and totals of the cluster.

pub mod apply;
pub mod counters;
pub mod origin;
pub mod records;
pub mod views;
