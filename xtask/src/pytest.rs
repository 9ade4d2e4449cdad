//! Runs the scenarios in Python, which try formats and protocols with other people's programs.

use crate::{Outcome, python, root, rust_tests, server_downloads, step, target};
use std::{path::PathBuf, process::Command};

const REQUIREMENTS: &str = include_str!("../../tests/cluster/other_programs/requirements.txt");

pub(crate) fn folder() -> PathBuf {
    root().join("tests/cluster/other_programs")
}

/// pytest in the scenarios' folder, for the program that was built last.
pub(crate) fn command(more_packages: &[&str]) -> Result<Command, String> {
    let mut packages: Vec<_> = REQUIREMENTS.lines().collect();
    packages.extend(more_packages);
    let mut pytest = Command::new(python::venv(&packages)?);
    pytest.args(["-m", "pytest", "-o"]).arg(cache_setting("all")).current_dir(folder());
    pytest.env("MICROTOME", target().join("debug/microtome")).env("PATH", server_downloads::path());
    Ok(pytest)
}

/// Where pytest remembers what has failed. Runs at the same time need different names.
pub(crate) fn cache_setting(name: &str) -> String {
    format!("cache_dir={}", target().join("python/cache/pytest").join(name).display())
}

/// Builds the program, and returns [`command`].
pub(crate) fn after_build(more_packages: &[&str]) -> Result<Command, String> {
    rust_tests::build_second_tier()?;
    command(more_packages)
}

/// `cargo xtask pytest`.
pub(crate) fn run(arguments: &[String]) -> Outcome {
    step("pytest", after_build(&[])?.args(arguments))
}
