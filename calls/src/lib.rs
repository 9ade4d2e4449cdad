//! What clients and servers need to call a server through an unreliable network: the last good address of its name, the
//! kind of a failure, and a log of the servers that do not answer.

#![cfg_attr(test, allow(clippy::unwrap_used, clippy::expect_used, clippy::panic))]

mod call_log;
mod diagnosis;
mod forgotten_connections;
pub mod names;

pub use call_log::{CallLog, Outage, test_caller};
pub use diagnosis::diagnose;
pub use forgotten_connections::end_forgotten_connections;
