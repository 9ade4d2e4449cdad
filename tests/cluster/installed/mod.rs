//! Runs the manual's steps for installing and for events, on servers that were set up with `microtome cluster setup`.
//!
//! The servers are normally processes on loopback, with [stand-ins](loopback) for systemd and apt. `cargo xtask debian`
//! runs the same tests, and those in [`debian_package`], on [machines](debian) with the real ones.

mod debian_machine;
mod debian_package;
mod loopback_machine;
mod manual_commands;
mod runbooks;
mod secret_rotation;
mod setup;
pub(super) mod test_servers;
