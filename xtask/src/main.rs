//! Development tasks; see [`USAGE`]. Checks never change the source. Each step prints its duration, or the tool that it lacks.

mod checks;
mod iiif_validation;
mod local_cluster;
mod openapi_conformance;
mod openslide_comparison;
mod package;
mod pytest;
mod python;
mod python_client;
mod release_check;
mod rust_tests;
mod script_lints;
mod server_downloads;
mod skips;
mod system_packages;
mod tus_client_tests;

use rust_tests::{scenarios, tests};
use std::{
    env,
    ffi::OsStr,
    fs,
    path::{Path, PathBuf},
    process::{Command, ExitCode, Stdio},
    time::{Instant, UNIX_EPOCH},
};

const USAGE: &str = "\
cargo xtask test     the lints, 'cargo test' and all other checks; or those whose names begin as given, such as: lint
                     cargo-test ignored scenarios/cluster::tls sandbox pytest/test_serve.py page/viewer clients/tus package;
                     options: --failed repeats only what has not passed, --allowed-skips FILE fails on other skips,
                     --after-cargo-test leaves out that and the lints
cargo xtask lint     the same as 'test lint'
cargo xtask pytest   the scenarios in Python, with pytest's own arguments, such as: test_serve.py -k detached
cargo xtask soak     the long forms: more chaos, histories and generated API calls; the product's usual timers; 10,000 idle connections
cargo xtask release-check
                     all that CI leaves out, or some of: upgrades earlier-clients speed clients libraries slow soak debian
                     cgroups wasm; option: --program FILE
cargo xtask openapi  only the generated API calls, in the long form; options: --examples N, --seed N
cargo xtask agree    compares the slide reader with OpenSlide; options: --only KIND, --regions N, --seed N
cargo xtask package  builds the Debian package, archives, Python wheel and container image; option: --program FILE
cargo xtask debian   installs, operates, upgrades and removes the package in Debian with systemd; option: --program FILE
cargo xtask generate regenerates the manual's lists, the client's requests and the page's API types
cargo xtask pictures takes the manual's pictures again
cargo xtask fix      formats the code and applies the linters' fixes";

fn main() -> ExitCode {
    let task = env::args().nth(1).unwrap_or_default();
    let options: Vec<_> = env::args().skip(2).collect();
    let run = || match task.as_str() {
        "soak" | "generate" | "pictures" | "fix" if !options.is_empty() => {
            Err(format!("this task has no options, but got '{}'", options.join(" ")))
        }
        "test" => checks::run(&options),
        "lint" => checks::run(&[&["lint".to_owned()], &options[..]].concat()),
        "pytest" => pytest::run(&options),
        "soak" => soak(),
        "release-check" => release_check::check(&options),
        "openapi" => program().and_then(|()| openapi_conformance::check(&options)),
        "agree" => openslide_comparison::all(&options),
        "package" => package::all(&options),
        "debian" => package::debian_install_tests::check(&options),
        "generate" => generate(),
        "pictures" => packages().and_then(|()| program()).and_then(|()| {
            step("pictures", npm().args(["run", "pictures"]).env("MICROTOME_BIN", target().join("debug/microtome")))
        }),
        "fix" => fix(),
        _ => Err(format!("there is no such task\n{USAGE}")),
    };
    if env::args().any(|argument| argument == "--help" || argument == "-h") {
        println!("{USAGE}");
        return ExitCode::SUCCESS;
    }
    if task.is_empty() {
        eprintln!("{USAGE}");
        return ExitCode::from(2);
    }
    match run_all(&[&skips::clear, &run, &skips::report]) {
        Ok(()) => {
            let verdict = if skips::any() { "good, except for what was skipped" } else { "all good" };
            eprintln!("\n{task}: {verdict}");
            ExitCode::SUCCESS
        }
        Err(reason) => {
            eprintln!("\n{task}: {reason}");
            ExitCode::FAILURE
        }
    }
}

type Outcome = Result<(), String>;

/// Installs the packages of the web page and of the example. The browser is one of them, so only the package registry
/// is needed.
fn packages() -> Outcome {
    if !has("npm") {
        return Err("npm is missing: install Node.js 20.19, or 22.12 and newer, to test the page".to_owned());
    }
    run_each(NPM_PROJECTS, |project| {
        let folder = root().join(project);
        let changed_at = |file| fs::metadata(folder.join(file)).and_then(|file| file.modified()).ok();
        if changed_at(INSTALLED_PACKAGES) > changed_at("package-lock.json") {
            return Ok(());
        }
        step(&format!("the packages of {project}"), npm().args(["ci", "--no-audit", "--no-fund"]).current_dir(&folder))
    })
}

/// Without npm, each check that needs the packages counts itself as skipped.
fn page_packages() -> Outcome {
    if has("npm") { packages() } else { Ok(()) }
}

/// The example for integrators.
const APPLICATION: &str = "client/examples/application";
const NPM_PROJECTS: [&str; 2] = ["web", APPLICATION];

/// npm writes this file last.
const INSTALLED_PACKAGES: &str = "node_modules/.package-lock.json";

/// What a check lacks unless [`has_packages`].
const PACKAGES_NEED: &str = "npm and the page's packages";

fn has_packages() -> bool {
    has("npm") && NPM_PROJECTS.iter().all(|project| root().join(project).join(INSTALLED_PACKAGES).is_file())
}

fn soak() -> Outcome {
    let chaos = || {
        step(
            "chaos",
            scenarios()
                .arg("acknowledged_data_survives")
                .envs([("MICROTOME_CHAOS_SEEDS", "1,2,3,4"), ("MICROTOME_CHAOS_SECONDS", "60")]),
        )
    };
    let seeds = (1..=12).map(|seed| seed.to_string()).collect::<Vec<_>>().join(",");
    let histories =
        || step("access histories", scenarios().arg("access_histories").env("MICROTOME_HISTORY_SEEDS", &seeds));
    let seed = UNIX_EPOCH.elapsed().unwrap_or_default().as_secs().to_string();
    let simulated = || {
        step(
            &format!("simulated histories with PROPTEST_RNG_SEED={seed}"),
            tests()
                .args(["--lib", "--", "placement_histories", "arrival_histories", "two_sites", "intake_accuracy"])
                .env("INTAKE_SLIDES", "100000")
                .envs([("PROPTEST_CASES", "300"), ("PROPTEST_RNG_SEED", &seed)]),
        )
    };
    let arrivals = || {
        step(
            "arrival histories",
            pytest::after_build(&[])?.arg("test_arrival_histories.py").env("ARRIVAL_SEEDS", &seeds),
        )
    };
    let sources = || {
        step(
            "source histories",
            pytest::after_build(&[])?.arg("test_source_histories.py").env("SOURCE_HISTORIES", "12"),
        )
    };
    let networks = || {
        step(
            "network histories",
            pytest::after_build(&[])?.arg("test_network_histories.py").env("NETWORK_SEEDS", &seeds),
        )
    };
    let slips = || step("slips", pytest::after_build(&[])?.arg("test_slips.py").env("SLIP_SEEDS", &seeds));
    let usual_forms = || {
        let mut checks = cargo();
        checks.args(["xtask", "test", "cargo-test", "scenarios", "pytest", "page"]);
        step("the long forms and the usual timers", checks.env("TEST_SOAK", "1").env("TEST_USUAL_TIMERS", "1"))
    };
    // The first also installs the tools.
    run_all(&[&usual_forms, &chaos, &simulated, &histories, &arrivals, &sources, &networks, &slips, &|| {
        openapi_conformance::check(&[])
    }])
}

type Check<'a> = &'a dyn Fn() -> Outcome;

/// Runs every check in turn, and names those that failed.
fn run_all(checks: &[Check<'_>]) -> Outcome {
    run_each(checks, |check| check())
}

/// Checks every item in turn, and names those that failed.
fn run_each<T>(items: impl IntoIterator<Item = T>, check: impl Fn(T) -> Outcome) -> Outcome {
    let failed: Vec<_> = items.into_iter().map(check).filter_map(Result::err).collect();
    if failed.is_empty() { Ok(()) } else { Err(failed.join("\n      ")) }
}

/// Builds the whole workspace, so that dependencies have the same features as in the tests.
fn program() -> Outcome {
    step("the program with its page", cargo().args(["build", "--workspace", "--locked"]))
}

fn fix() -> Outcome {
    let clippy = |targets| {
        step("clippy's fixes", cargo().args(["clippy", "--workspace", "--fix", "--allow-dirty"]).args(targets))
    };
    let lints = || run_each(rust_tests::ALL_TARGETS, clippy);
    let format = || step("format", cargo().args(["fmt", "--all"]));
    run_all(&[&lints, &format, &python_client::fix, &page_packages, &script_lints::fix])
}

/// Regenerates the files that are derived from the source. Tests fail if one is out of date.
fn generate() -> Outcome {
    // The client may not compile until its requests exist, and the coordinator does not depend on it.
    let test = ["test", "--locked", "-p", "microtome-coordinator", "--lib", "generated_client"];
    step("the client's requests", cargo().args(test).env("MICROTOME_GENERATE", "1"))?;
    packages().and_then(|()| program())?;
    step(
        "the page's API types",
        npm().args(["run", "api-types"]).env("MICROTOME_BIN", target().join("debug/microtome")),
    )?;
    step("commands and settings", tests().args(["--bins", "the_generated_pages"]).env("MICROTOME_GENERATE", "1"))?;
    let output = local_cluster::succeed(
        cargo()
            .args(["run", "--quiet", "--locked", "-p", "microtome-proto", "--example", "print_problem_docs"])
            .stderr(Stdio::inherit()),
        "listing the problems",
    )?;
    let file = root().join("docs/reference/problems.md");
    fs::write(&file, output).map_err(|error| format!("cannot write {}: {error}", file.display()))
}

fn step(name: &str, command: &mut Command) -> Outcome {
    eprintln!("\n== {name}");
    let start = Instant::now();
    let status = command
        .env("SKIPPED_TESTS_FILE", skips::file())
        .status()
        .map_err(|error| format!("{name}: cannot start {}: {error}", command.get_program().to_string_lossy()))?;
    let seconds = start.elapsed().as_secs();
    if !status.success() {
        eprintln!("== {name}: FAILED");
        return Err(format!("{name} failed after {seconds} s ({status})"));
    }
    eprintln!("== {name}: good, {seconds} s");
    Ok(())
}

fn root() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR")).parent().unwrap_or_else(|| Path::new("."))
}

/// Cargo's target folder.
fn target() -> PathBuf {
    env::var_os("CARGO_TARGET_DIR").map_or_else(|| root().join("target"), |dir| root().join(dir))
}

fn cargo() -> Command {
    let mut command = Command::new(env::var_os("CARGO").as_deref().unwrap_or(OsStr::new("cargo")));
    command.current_dir(root());
    command
}

fn npm() -> Command {
    let mut command = Command::new("npm");
    command.current_dir(root().join("web"));
    command
}

fn has(tool: &str) -> bool {
    Command::new(tool).arg("--version").stdout(Stdio::null()).stderr(Stdio::null()).status().is_ok()
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::atomic::{AtomicUsize, Ordering};

    #[test]
    fn a_check_that_fails_does_not_keep_later_ones_from_running() {
        let ran = AtomicUsize::new(0);
        let check = |outcome: Outcome| {
            ran.fetch_add(1, Ordering::Relaxed);
            outcome
        };
        let fails = || check(Err("first failed".to_owned()));
        let passes = || check(Ok(()));
        let fails_again = || check(Err("third failed".to_owned()));
        assert_eq!(run_all(&[&fails, &passes, &fails_again]), Err("first failed\n      third failed".to_owned()));
        assert_eq!(ran.load(Ordering::Relaxed), 3);
        assert_eq!(run_all(&[&passes]), Ok(()));
    }
}
