//! `cargo xtask test`. A failed check or a missing tool leaves the other checks running.

use crate::{
    Outcome, PACKAGES_NEED, cargo, has, has_packages, iiif_validation, npm, openapi_conformance, openslide_comparison,
    package, packages, page, python_client, run_all, run_each,
    rust_tests::{self, ALL_TARGETS, SECOND_TIER, optimised_tests, scenarios, tests},
    script_lints, server_downloads, skips, step, system_packages, target, tus_client_tests,
};
use std::path::Path;

pub(crate) fn run(options: &[String]) -> Outcome {
    let mut is_after_cargo_test = false;
    let mut options = options.iter();
    while let Some(option) = options.next() {
        match option.as_str() {
            "--after-cargo-test" => is_after_cargo_test = true,
            // `main` reads it.
            "--allowed-skips" => {
                if !options.next().is_some_and(|file| Path::new(file).is_file()) {
                    return Err("--allowed-skips needs a file that exists".to_owned());
                }
            }
            _ => return Err(format!("there is no option '{option}': 'cargo xtask' lists them")),
        }
    }
    eprintln!(
        "Packages from npm go to web/node_modules, and those from PyPI and conda-forge to {}.",
        target().display()
    );
    server_downloads::announce();
    system_packages::announce();
    let first_tier = || {
        if is_after_cargo_test {
            return Ok(());
        }
        step("cargo test", &mut tests())
    };
    // Downloads leave a core idle, and so does the end of a build.
    let prepare = || run_all(2, &[&install_tools, &rust_lints]);
    run_all(1, &[&first_tier, &prepare, &other_lints, &licences, &rust_tests::run_ignored_of_first_tier, &second_tier])
}

fn install_tools() -> Outcome {
    system_packages::update_lists();
    server_downloads::fetch();
    system_packages::install();
    page_packages()
}

/// Without npm, each check that needs the packages counts itself as skipped.
pub(crate) fn page_packages() -> Outcome {
    if has("npm") { packages() } else { Ok(()) }
}

fn second_tier() -> Outcome {
    step("build of the scenarios", optimised_tests().args(SECOND_TIER).arg("--no-run")).map_err(|reason| {
        format!("{reason}, so the scenarios and the tests of page, clients and package did not run")
    })?;
    let process_tests = || step("scenarios", scenarios().args(["--", "--skip=chaos::"]));
    // The chaos tests add network interfaces, at which Chromium fails its waiting requests with ERR_NETWORK_CHANGED.
    let chaos_then_page = || run_all(1, &[&|| step("chaos", scenarios().arg("chaos::")), &page]);
    let sandbox = || step("sandbox", optimised_tests().arg("--test=sandbox"));
    // Each check often waits for servers, so three run at a time. The longest start first.
    run_all(
        3,
        &[
            &process_tests,
            &chaos_then_page,
            &openapi_conformance::short,
            &sandbox,
            &openslide_comparison::short,
            &python_client::check,
            &tus_client_tests::check,
            &iiif_validation::check,
            &package::check::check,
            &rust_tests::count_ignored_of_second_tier,
        ],
    )
}

/// All formatters and linters.
pub(crate) fn lints() -> Outcome {
    run_all(1, &[&rust_lints, &other_lints])
}

fn other_lints() -> Outcome {
    run_all(2, &[&script_lints::check, &python_client::lint, &page_types])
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

fn rust_lints() -> Outcome {
    let format = || cargo_tool("fmt", &["--all", "--check"]);
    let clippy = |targets: &[&str]| {
        cargo_tool("clippy", &[&["--workspace", "--locked", "--keep-going"], targets, &["--", "-Dwarnings"]].concat())
    };
    run_all(1, &[&format, &|| run_each(ALL_TARGETS, clippy)])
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
    if !server_downloads::is_available("cargo-deny") {
        return skips::skip("licences and sources", "cargo-deny");
    }
    step(
        "licences and sources",
        cargo()
            .args(["deny", "--log-level", "error", "check", "licenses", "bans", "sources"])
            .env("PATH", server_downloads::path()),
    )
}

#[cfg(test)]
mod tests {
    use crate::local_cluster::{TempFolder, succeed};
    use std::{env, fs, os::unix::fs::PermissionsExt as _, process::Command};

    /// Records its calls, and fails as clippy.
    const CARGO: &str = "#!/bin/sh\necho \"$*\" >> \"$CARGO_CALLS\"\n[ \"$1 $2\" != 'clippy --workspace' ]\n";

    /// Regression test: one new lint, or a machine without npm, kept all tests from running.
    #[test]
    fn a_failed_lint_and_missing_tools_leave_the_tests_running() {
        // The test starts itself again, with no other program in its `PATH`.
        if env::var_os("CARGO_CALLS").is_some() {
            assert!(super::run(&[]).unwrap_err().contains("cargo clippy failed"));
            return;
        }
        let folder = TempFolder::new("failing-lint").unwrap();
        let path = |name| folder.path().join(name);
        fs::write(path("cargo"), CARGO).unwrap();
        fs::set_permissions(path("cargo"), fs::Permissions::from_mode(0o700)).unwrap();
        let mut again = Command::new(env::current_exe().unwrap());
        again.envs([
            ("PATH", path("")),
            ("CARGO_TARGET_DIR", path("")),
            ("CARGO", path("cargo")),
            ("CARGO_CALLS", path("calls")),
            ("SKIPPED_TESTS_FILE", path("skipped-tests.tsv")),
        ]);
        succeed(again.arg("a_failed_lint_and_missing_tools"), "the checks").unwrap();

        let calls = fs::read_to_string(path("calls")).unwrap();
        for ending in ["--no-fail-fast", "--skip=chaos::", " chaos::", "--test=sandbox"] {
            assert_eq!(calls.lines().filter(|call| call.ends_with(ending)).count(), 1, "{ending} in {calls}");
        }
        assert!(fs::read_to_string(path("skipped-tests.tsv")).unwrap().contains("the web page"));
    }
}
