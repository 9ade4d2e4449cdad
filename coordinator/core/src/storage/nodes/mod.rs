//! Storage nodes: membership, heartbeat data and orders.
//!
//! A node has three independent states: availability (up, unreachable, down), scheduling (active, cordoned, draining)
//! and lifecycle (member, removed). A wiped disk gets a new node id, and a data folder belongs to one cluster for life.

pub mod apply;
pub mod commands;
pub mod directory;
pub mod disks;
pub mod foreign_usage;
pub mod maintenance_expiry;
pub mod observations;
pub mod operations;
pub mod orders;
pub mod records;
pub mod removal_preview;
pub mod status;
pub mod views;
