//! The checks that only read the source.

use super::queue::Job;
use crate::{
    APPLICATION, Outcome, PACKAGES_NEED, cargo, has_packages, npm, python_client, root, run_each,
    rust_tests::ALL_TARGETS, script_lints, server_downloads, skips, step,
};
use std::process::Command;

pub(super) fn jobs() -> Vec<Job> {
    vec![
        Job::function("lint/clippy", clippy),
        Job::function("lint/client-only", client_only),
        Job::function("lint/rustfmt", || cargo_tool("fmt", &["--all", "--check"])),
        Job::function("lint/scripts", script_lints::check),
        Job::function("lint/python-client", python_client::lint),
        Job::function("lint/page-types", page_types),
        Job::function("lint/example-types", example_types),
        Job::function("lint/licences", licences),
        Job::function("lint/workflows", workflows),
    ]
}

fn page_types() -> Outcome {
    if !has_packages() {
        return skips::skip("the page's types", PACKAGES_NEED);
    }
    let check = |project| {
        step(
            &format!("the page's types in web/{project}"),
            npm().args(["exec", "--no", "--", "tsc", "--noEmit", "-p", project]),
        )
    };
    run_each([".", "test"], check)
}

fn example_types() -> Outcome {
    if !has_packages() {
        return skips::skip("the example's types", PACKAGES_NEED);
    }
    step("the example's types", npm().args(["run", "--silent", "check"]).current_dir(root().join(APPLICATION)))
}

fn clippy() -> Outcome {
    run_each(ALL_TARGETS, |targets| {
        cargo_tool("clippy", &[&["--workspace", "--locked", "--keep-going"], targets, &["--", "-Dwarnings"]].concat())
    })
}

/// No other check of CI compiles the program without its servers.
fn client_only() -> Outcome {
    cargo_tool("clippy", &["--package=microtome", "--no-default-features", "--locked", "--", "-Dwarnings"])
}

/// Runs a command that a minimal toolchain lacks.
fn cargo_tool(tool: &str, arguments: &[&str]) -> Outcome {
    let name = format!("cargo {tool}");
    if !cargo().args([tool, "--version"]).output().is_ok_and(|output| output.status.success()) {
        return skips::skip(&name, &name);
    }
    step(&name, cargo().arg(tool).args(arguments))
}

fn licences() -> Outcome {
    if !server_downloads::provide("cargo-deny") {
        return skips::skip("licences and sources", "cargo-deny");
    }
    step(
        "licences and sources",
        cargo()
            .args(["deny", "--log-level", "error", "check", "licenses", "bans", "sources"])
            .env("PATH", server_downloads::path()),
    )
}

fn workflows() -> Outcome {
    if !server_downloads::provide("actionlint") {
        return skips::skip("the workflows", "actionlint");
    }
    step("actionlint", Command::new("actionlint").current_dir(root()).env("PATH", server_downloads::path()))
}
