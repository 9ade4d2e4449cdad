//! The webhook of a space, which hears of files that are stored, unreadable or removed.
//!
//! A message is queued in the log entry of the change, and stays until it is sent or given up. Each space has a queue of
//! its own, so that neither its bulk nor its dead recipient takes the room of others.

pub mod announcing;
pub mod apply;
