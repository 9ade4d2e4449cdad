//! The Rust tests, in two tiers: those of plain `cargo test`, and the scenarios that it leaves out.

use crate::{Outcome, cargo, local_cluster::succeed, server_downloads, skips::skip, step};
use std::process::Command;

/// The targets with `test = false`, which Cargo builds only if they are named.
pub(crate) const SECOND_TIER: &[&str] = &["--test=scenarios", "--test=sandbox"];
/// Cargo cannot take these two selections in one command.
pub(crate) const ALL_TARGETS: [&[&str]; 2] = [&["--all-targets"], SECOND_TIER];

/// `cargo test`, with the downloaded programs in its `PATH`.
pub(crate) fn tests() -> Command {
    let mut command = cargo();
    command.args(["test", "--workspace", "--locked", "--no-fail-fast"]).env("PATH", server_downloads::path());
    command
}

/// [`tests`] with optimised servers. Both put their program at `debug/microtome`, so they must take turns.
pub(crate) fn optimised_tests() -> Command {
    let mut command = tests();
    command.args(["--config", "xtask/optimised-servers.toml"]);
    command
}

/// The tests of `tests/main.rs`.
pub(crate) fn scenarios() -> Command {
    let mut command = optimised_tests();
    command.arg("--test=scenarios");
    command
}

/// Runs what plain `cargo test` ignores, because it needs root, real slides or a tool. Each reports if it lacks that.
pub(crate) fn run_ignored_of_first_tier() -> Outcome {
    // The comparison with OpenSlide starts the one that is left out.
    step(
        "tests that 'cargo test' ignores",
        tests().args(["--tests", "--", "--ignored", "--skip=export_generated_files"]),
    )
}

/// Counts as skipped what is left to `release-check`.
pub(crate) fn count_ignored_of_second_tier() -> Outcome {
    let list =
        succeed(optimised_tests().args(SECOND_TIER).args(["--", "--list", "--ignored"]), "listing ignored tests")?;
    list.lines().filter_map(|line| line.strip_suffix(": test")).try_for_each(|test| skip(test, "--ignored"))
}
