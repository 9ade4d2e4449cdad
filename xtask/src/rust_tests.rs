//! The Rust tests, in two tiers: those of plain `cargo test`, and the scenarios that it leaves out.

use crate::{cargo, local_cluster::succeed, server_downloads};
use serde_json::Value;
use std::{
    path::{Path, PathBuf},
    process::{Command, Stdio},
};

/// The targets with `test = false`, which Cargo builds only if they are named.
const SECOND_TIER: &[&str] = &["--test=scenarios", "--test=sandbox"];
/// Cargo cannot take these two selections in one command.
pub(crate) const ALL_TARGETS: [&[&str]; 2] = [&["--all-targets"], SECOND_TIER];

/// `cargo test`, with the downloaded programs in its `PATH`.
pub(crate) fn tests() -> Command {
    let mut command = cargo();
    command.args(["test", "--workspace", "--locked", "--no-fail-fast"]).env("PATH", server_downloads::path());
    command
}

/// [`tests`] with optimised servers. Both put their program at `debug/microtome`, so they must take turns.
fn optimised_tests() -> Command {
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

/// The executable of one of Cargo's test targets.
pub(crate) struct TestProgram {
    /// The target's name, such as `scenarios`.
    pub(crate) name: String,
    pub(crate) path: PathBuf,
    /// The folder of its package, in which it must run.
    pub(crate) folder: PathBuf,
}

impl TestProgram {
    /// The names of its tests, or with `--ignored` of the ignored ones.
    pub(crate) fn list(&self, options: &[&str]) -> Result<Vec<String>, String> {
        let list = succeed(Command::new(&self.path).arg("--list").args(options), "listing tests")?;
        Ok(list.lines().filter_map(|line| line.strip_suffix(": test")).map(str::to_owned).collect())
    }
}

pub(crate) fn build_first_tier() -> Result<Vec<TestProgram>, String> {
    build("the tests of 'cargo test'", &mut tests())
}

/// Also puts the program with optimised servers at `debug/microtome`.
pub(crate) fn build_second_tier() -> Result<Vec<TestProgram>, String> {
    build("the scenarios", optimised_tests().args(SECOND_TIER))
}

fn build(what: &str, cargo: &mut Command) -> Result<Vec<TestProgram>, String> {
    eprintln!("\n== build of {what}");
    cargo.args(["--no-run", "--message-format=json-render-diagnostics"]).stderr(Stdio::inherit());
    let output = cargo.output().map_err(|error| format!("cannot start cargo: {error}"))?;
    if !output.status.success() {
        return Err(format!("the build of {what} failed, so the checks that need it did not run"));
    }
    Ok(String::from_utf8_lossy(&output.stdout).lines().filter_map(test_program).collect())
}

fn test_program(message: &str) -> Option<TestProgram> {
    let artifact: Value = serde_json::from_str(message).ok()?;
    if artifact["profile"]["test"] != true {
        return None;
    }
    Some(TestProgram {
        name: artifact["target"]["name"].as_str()?.to_owned(),
        path: artifact["executable"].as_str()?.into(),
        folder: Path::new(artifact["manifest_path"].as_str()?).parent()?.to_owned(),
    })
}
