//! The launcher of servers for all tests, tasks and benchmarks in Rust, with their ports and waits.
//!
//! `tests/servers/python` and `web/test/page` do the same for their languages.

#![allow(clippy::panic, clippy::unwrap_used)]

mod idle;
mod ports;
mod process;
mod server;
mod waiting;

pub use idle::wait_until_idle;
pub use ports::{free_port, listen_on_free_port};
pub use process::{Process, signal};
pub use server::{Server, isolated_command};
pub use waiting::{Seen, TIMEOUT, eventually, eventually_blocking, saw};
