//! The audit log.

pub mod accesses;
pub mod command_events;
pub mod events;
pub mod log;
pub mod views;
