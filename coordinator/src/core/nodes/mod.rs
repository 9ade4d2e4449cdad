//! Storage nodes: membership, heartbeat data and orders.

pub mod apply;
pub mod maintenance;
pub mod observations;
pub mod operations;
pub mod orders;
pub mod records;
pub mod removal_preview;
pub mod status;
pub mod views;
