//! Runs well-behaved and hostile programs in the sandbox.
//!
//! A test prints a line and is skipped if the machine lacks what it needs.
#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic, clippy::print_stderr)]

mod harness;

mod containers;
mod control;
mod escapes;
mod limits;
mod loopback;
#[cfg(feature = "wasm")]
mod modules;
mod skeleton;
mod unconfined;
