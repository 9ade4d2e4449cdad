//! `cargo xtask test`: the lints, then `cargo test`, then all other checks from one queue.
//!
//! A failed check or a missing tool leaves the others running. Nothing is tried again unless somebody asks for it.

mod cargo_test;
mod catalogue;
mod lints;
mod queue;
mod record;
mod selection;
mod test_times;

use crate::{Outcome, package::failed, page_packages, run_each, server_downloads, system_packages, target};
use record::Record;
use selection::Selection;
use std::{fs, path::PathBuf, time::Instant};

pub(crate) fn run(options: &[String]) -> Outcome {
    let selection = Selection::parse(options)?;
    fs::create_dir_all(folder()).map_err(failed(&folder()))?;
    let record = Record::open(folder().join("record.tsv"))?;
    if !selection.only_failed {
        record.forget_passes(|name| selection.includes(name))?;
    }
    let mut stages = Stages::default();
    stages.run("tools", || install_tools(&selection));
    if selection.touches("lint") {
        stages.run("lints", || queue::run(selection.choose(lints::jobs(), &record), &record));
    }
    if selection.is_after_cargo_test {
        cargo_test::record_from_log(&record)?;
    } else if selection.is_due(cargo_test::NAME, &record) {
        stages.run("cargo test", || cargo_test::run(selection.only_failed, &record));
    }
    if catalogue::GROUPS.iter().any(|group| selection.touches(group)) {
        let mut jobs = Vec::new();
        stages.run("builds", || catalogue::add_jobs(&selection, &mut jobs));
        stages.run("queue", || queue::run(selection.choose(jobs, &record), &record));
    }
    test_times::report(&selection, &record)?;
    stages.report()?;
    selection.check_names()
}

/// Has the record, and the output of each check.
fn folder() -> PathBuf {
    target().join("checks")
}

fn log_file(check: &str) -> PathBuf {
    folder().join(format!("{}.log", check.replace("::", "-").replace('/', "-")))
}

fn install_tools(selection: &Selection) -> Outcome {
    eprintln!(
        "Packages from npm go to web/node_modules, and those from PyPI and conda-forge to {}.",
        target().display()
    );
    // The lints fetch their own, and need no root.
    if catalogue::GROUPS.iter().any(|group| selection.touches(group)) {
        server_downloads::announce();
        system_packages::announce();
        system_packages::update_lists();
        server_downloads::fetch();
        system_packages::install();
    }
    page_packages()
}

#[derive(Default)]
struct Stages {
    minutes: Vec<(&'static str, f64)>,
    failures: Vec<String>,
}

impl Stages {
    fn run(&mut self, name: &'static str, work: impl FnOnce() -> Outcome) {
        let start = Instant::now();
        if let Err(reason) = work() {
            eprintln!("\n== {name}: FAILED\n      {reason}");
            self.failures.push(reason);
        }
        self.minutes.push((name, start.elapsed().as_secs_f64() / 60.0));
    }

    fn report(self) -> Outcome {
        eprintln!();
        for (name, minutes) in self.minutes {
            eprintln!("{minutes:6.1} min  {name}");
        }
        run_each(self.failures, Err).map_err(|reasons| format!("{reasons}\nAdd --failed to repeat only these."))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::local_cluster::{TempFolder, succeed};
    use std::{env, os::unix::fs::PermissionsExt as _, process::Command};

    #[test]
    fn the_hosted_jobs_take_every_group_of_checks() {
        let workflow = include_str!("../../../.github/workflows/checks.yml");
        let jobs = workflow.lines().filter_map(|line| line.strip_prefix("          - "));
        let taken: Vec<_> = jobs.flat_map(str::split_whitespace).collect();
        for group in catalogue::GROUPS.iter().chain(&["lint", cargo_test::NAME]) {
            assert!(taken.contains(group), "add {group} to a job");
        }
    }

    /// Stands in for cargo and for a program with two tests. It records its calls. Clippy and one test fail.
    const CARGO: &str = r#"#!/bin/sh
echo "$*" >> "$CARGO_CALLS"
case "$*" in
  'clippy --workspace'* | *'--exact broken') exit 1 ;;
  *--test=scenarios*) echo '{"profile": {"test": true}, "target": {"name": "scenarios"},' \
    '"executable": "'$0'", "manifest_path": "'$0'"}' ;;
  --list) printf 'sound: test\nbroken: test\n' ;;
esac
"#;

    /// Regression test: one new lint, or a machine without npm, kept all tests from running.
    #[test]
    fn a_failed_lint_and_missing_tools_leave_the_tests_running_and_only_failures_are_repeated() {
        // The test starts itself again, with none of the tools in its `PATH`.
        if env::var_os("CARGO_CALLS").is_some() {
            for options in [vec![], vec!["--failed".to_owned()]] {
                let failures = run(&options).unwrap_err();
                assert!(
                    failures.contains("cargo clippy failed") && failures.contains("scenarios/broken"),
                    "{failures}"
                );
            }
            assert!(run(&["scenarios/mistyped".to_owned()]).unwrap_err().contains("'scenarios/mistyped'"));
            return;
        }
        let folder = TempFolder::new("failing-lint").unwrap();
        let path = |name| folder.path().join(name);
        fs::write(path("cargo"), CARGO).unwrap();
        fs::set_permissions(path("cargo"), fs::Permissions::from_mode(0o700)).unwrap();
        let link = r#"for program in sh setsid timeout; do ln -s "$(command -v $program)"; done"#;
        succeed(Command::new("sh").args(["-ec", link]).current_dir(folder.path()), link).unwrap();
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
        assert!(calls.find("clippy").unwrap() < calls.find("test ").unwrap(), "{calls}");
        for (ending, count) in
            [("--all --check", 1), ("--no-fail-fast", 1), ("--exact sound", 1), ("--exact broken", 2)]
        {
            assert_eq!(calls.lines().filter(|call| call.ends_with(ending)).count(), count, "{ending} in {calls}");
        }
        assert!(fs::read_to_string(path("skipped-tests.tsv")).unwrap().contains("the web page"));
    }
}
