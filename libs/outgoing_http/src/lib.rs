//! What clients and servers need to call a server through an unreliable network: the two kinds of HTTP client, the rules
//! for proxies and redirects, the delay before a retry, the last good address of a name, the kind of a failure, and a log
//! of the servers that do not answer.

#![cfg_attr(test, allow(clippy::unwrap_used, clippy::expect_used, clippy::panic))]

mod call_log;
pub mod clients;
mod diagnosis;
mod forgotten_connections;
#[cfg(test)]
mod mock_server;
pub mod names;
pub mod proxies;
pub mod redirects;
pub mod requests;
mod retry_delay;

pub use call_log::{CallLog, Outage, test_caller};
pub use diagnosis::{diagnose, root_cause};
pub use forgotten_connections::end_forgotten_connections;
pub use retry_delay::retry_delay;
