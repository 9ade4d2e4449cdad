//! Builds what the checks of the queue need, and lists them: each Rust test, each file of pytest and of the page's
//! tests, and each outside client.

use super::{queue::Job, selection::Selection};
use crate::{
    Outcome, PACKAGES_NEED, cargo, has_packages, iiif_validation,
    local_cluster::succeed,
    npm, openapi_conformance, openslide_comparison,
    package::{self, failed},
    pytest, python, python_client, root, run_each,
    rust_tests::{self, TestProgram},
    server_downloads,
    skips::skip,
    step, target, tus_client_tests,
};
use std::{fs, path::Path, process::Command};

/// A first run knows no times, so the groups with long checks come first.
pub(super) const GROUPS: [&str; 7] = ["clients", "page", "pytest", "package", "scenarios", "sandbox", "ignored"];
/// Arguments of `unshare` that run a program in a network of its own.
const OWN_NETWORK: [&str; 5] = ["--net", "sh", "-c", r#"ip link set lo up && exec "$@""#, "sh"];

/// A group that cannot be listed leaves the others in `jobs`.
pub(super) fn add_jobs(selection: &Selection, jobs: &mut Vec<Job>) -> Outcome {
    let mut first_tier = Ok(Vec::new());
    if selection.touches("ignored") {
        first_tier = rust_tests::build_first_tier();
    }
    // Last, because each build puts its own program in place.
    let second_tier = rust_tests::build_second_tier()?;
    let mut failures = Vec::new();
    for group in GROUPS.into_iter().filter(|group| selection.touches(group)) {
        let listed = match group {
            "clients" => Ok(clients()),
            "page" => page(),
            "pytest" => python_scenarios(selection),
            "package" => Ok(vec![Job::function("package", package::check::check)]),
            "ignored" => first_tier.as_deref().map_err(String::clone).and_then(ignored),
            _ => rust_scenarios(group, &second_tier, selection),
        };
        match listed {
            Ok(listed) => jobs.extend(listed),
            Err(reason) => failures.push(reason),
        }
    }
    run_each(failures, Err)
}

fn clients() -> Vec<Job> {
    vec![
        Job::function("clients/openapi", openapi_conformance::short),
        Job::function("clients/python", python_client::check),
        Job::function("clients/openslide", openslide_comparison::short),
        Job::function("clients/tus", tus_client_tests::check),
        Job::function("clients/iiif", iiif_validation::check),
    ]
}

fn page() -> Result<Vec<Job>, String> {
    if !has_packages() {
        skip("the web page", PACKAGES_NEED)?;
        return Ok(Vec::new());
    }
    step("build of the page's tests", npm().args(["run", "--silent", "compile-tests"]))?;
    step(
        "build of the slide generator",
        cargo().args(["build", "--workspace", "--example", "synthetic_slide", "--locked"]),
    )?;
    let mut jobs = Vec::new();
    for (folder, group) in [("page", "page"), ("unit", "page/unit")] {
        let compiled = root().join("web/node_modules/.cache/microtome/test").join(folder);
        for file in files(&compiled)? {
            let Some(name) = file.strip_suffix(".test.js") else { continue };
            let mut node = Command::new("node");
            node.arg("--test-reporter=spec").arg(compiled.join(&file)).current_dir(root().join("web"));
            node.env("MICROTOME_BIN", target().join("debug/microtome"));
            jobs.push(Job::command(format!("{group}/{name}"), &node));
        }
    }
    Ok(jobs)
}

fn python_scenarios(selection: &Selection) -> Result<Vec<Job>, String> {
    if !python::is_available() {
        skip("the scenarios in Python", python::NEED)?;
        return Ok(Vec::new());
    }
    let mut jobs = Vec::new();
    for file in files(&pytest::folder())? {
        if !(file.starts_with("test_") && file.ends_with(".py")) {
            continue;
        }
        let mut command = pytest::command(&[])?;
        command.args([&file, "--durations=0", "-o", &pytest::cache_setting(&file)]);
        if selection.only_failed && has_run_to_its_end(&file) {
            command.arg("--last-failed");
        }
        jobs.push(Job::command(format!("pytest/{file}"), &command));
    }
    Ok(jobs)
}

/// Otherwise pytest's list of failures lacks the tests that it has not reached.
fn has_run_to_its_end(file: &str) -> bool {
    fs::read_to_string(super::log_file(&format!("pytest/{file}"))).is_ok_and(|log| log.contains("[100%]"))
}

fn files(folder: &Path) -> Result<Vec<String>, String> {
    let mut names = Vec::new();
    for entry in fs::read_dir(folder).map_err(failed(folder))? {
        names.push(entry.map_err(failed(folder))?.file_name().to_string_lossy().into_owned());
    }
    names.sort();
    Ok(names)
}

/// Ignored scenarios are left to `release-check`, and counted as skipped.
fn rust_scenarios(group: &str, programs: &[TestProgram], selection: &Selection) -> Result<Vec<Job>, String> {
    let program = programs.iter().find(|program| program.name == group).ok_or(format!("cargo built no '{group}'"))?;
    let ignored = program.list(&["--ignored"])?;
    let mut jobs = Vec::new();
    for test in program.list(&[])? {
        let name = format!("{group}/{test}");
        if !ignored.contains(&test) {
            jobs.push(Job::command(name, &rust_test(program, &test)));
        } else if selection.includes(&name) {
            skip(&test, "--ignored")?;
        }
    }
    Ok(jobs)
}

/// What plain `cargo test` ignores, because it needs root, real slides or a tool. Each reports if it lacks that.
fn ignored(programs: &[TestProgram]) -> Result<Vec<Job>, String> {
    let mut jobs = Vec::new();
    for program in programs {
        // The comparison with OpenSlide starts the one that is left out.
        for test in program.list(&["--ignored", "--skip=export_generated_files"])? {
            jobs.push(Job::command(format!("ignored/{}::{test}", program.name), &rust_test(program, &test)));
        }
    }
    Ok(jobs)
}

fn rust_test(program: &TestProgram, test: &str) -> Command {
    let mut command = Command::new(&program.path);
    // It adds network interfaces, at which Chromium would fail its waiting requests with ERR_NETWORK_CHANGED.
    if test.ends_with("network_faults") && succeed(Command::new("unshare").args(OWN_NETWORK).arg("true"), "").is_ok() {
        command = Command::new("unshare");
        command.args(OWN_NETWORK).arg(&program.path);
    }
    command.args(["--include-ignored", "--nocapture", "--exact", test]);
    command.current_dir(&program.folder).env("PATH", server_downloads::path());
    command
}
