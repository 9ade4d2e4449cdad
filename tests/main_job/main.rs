//! The main job with real processes, for plain `cargo test`. These tests need no root, no network and no program that a
//! minimal Linux lacks. Others belong in `tests/cluster`.
#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic, clippy::print_stderr, unreachable_pub)]

// Shared with the scenarios, and each uses only a part.
#[allow(dead_code)]
#[path = "../support/mod.rs"]
mod support;

mod architecture;
mod backup;
mod command_line;
mod demo;
mod disk_corruption;
mod failover;
mod identities;
mod layers;
mod pixels;
mod replica_count;
mod runs;
mod stored_answers;
mod stored_by_0_7;
mod stored_by_0_8;
mod stored_by_0_9;
mod stored_site;
mod upgrade;
mod upload;
