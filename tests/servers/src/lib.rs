//! Ports and waiting, for all tests that start servers.
//!
//! `tests/servers/python` and `web/test/page` have the same two modules for their languages.

#![allow(clippy::panic, clippy::unwrap_used)]

mod ports;
mod waiting;

pub use ports::{free_port, listen_on_free_port};
pub use waiting::{Seen, TIMEOUT, eventually, eventually_blocking, saw};
