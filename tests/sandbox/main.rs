//! Runs well-behaved and hostile programs in the sandbox.
//!
//! A test is skipped if the machine lacks what it needs.
#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic, clippy::print_stderr)]

mod harness;

mod containers;
mod escapes;
mod limits;
mod namespaces;
mod network_and_mounts;
mod pipeline_template;
mod termination;
mod unconfined;
#[cfg(feature = "wasm")]
mod wasm_modules;
