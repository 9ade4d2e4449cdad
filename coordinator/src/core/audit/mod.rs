//! The audit log.

pub mod events;
pub mod log;
