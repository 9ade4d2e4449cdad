//! The audit log.

pub mod command_events;
pub mod events;
pub mod log;
