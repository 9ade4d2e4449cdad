//! The README's `cargo test` as a check. Its log tells which tests have failed.

use super::{log_file, record::Record};
use crate::{Outcome, cargo, package::failed, skips};
use std::{
    fs::{self, File},
    io::{self, BufRead as _, BufReader, Write as _},
    process::{Command, ExitStatus},
    time::{Duration, Instant},
};

pub(super) const NAME: &str = "cargo-test";

pub(super) fn run(only_failed: bool, record: &Record) -> Outcome {
    let mut command = cargo();
    command
        .args(["test", "--locked", "--no-fail-fast"])
        .env("TEST_TIMES", "1")
        .env("SKIPPED_TESTS_FILE", skips::file());
    if only_failed && let Some(tests) = failed_tests(&read_log()) {
        command.args(["--tests", "--", "--exact"]).args(tests);
    }
    let start = Instant::now();
    let status = show_and_log(command).map_err(failed(&log_file(NAME)))?;
    record.add(NAME, start.elapsed(), status.success())?;
    if status.success() {
        return Ok(());
    }
    Err(format!("{NAME}: {status}; see {}", log_file(NAME).display()))
}

/// For `.ci/run`, which calls `cargo test` itself and leaves its output here.
pub(super) fn record_from_log(record: &Record) -> Outcome {
    let log = read_log();
    record.add(NAME, Duration::ZERO, log.contains("test result: ok") && !log.contains("\nerror"))
}

fn read_log() -> String {
    fs::read_to_string(log_file(NAME)).unwrap_or_default()
}

fn show_and_log(mut command: Command) -> io::Result<ExitStatus> {
    let mut log = File::create(log_file(NAME))?;
    let (output, writer) = io::pipe()?;
    let mut child = command.stdout(writer.try_clone()?).stderr(writer).spawn()?;
    // It holds the pipe open.
    drop(command);
    for line in BufReader::new(output).split(b'\n') {
        let line = String::from_utf8_lossy(&line?).into_owned();
        eprintln!("{line}");
        writeln!(log, "{line}")?;
    }
    child.wait()
}

/// Returns `None` unless the run came to its end, and single tests account for all that went wrong.
fn failed_tests(log: &str) -> Option<Vec<&str>> {
    let has_ended = log.contains(" target failed:") || log.contains(" targets failed:");
    if !has_ended || log.contains("process didn't exit successfully") || log.contains("error: doctest failed") {
        return None;
    }
    // Each program lists them after their output.
    let lists = log.split("\nfailures:\n").skip(1);
    Some(lists.flat_map(|list| list.lines().map_while(|line| line.strip_prefix("    "))).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn single_tests_are_repeated_only_if_all_others_have_run() {
        let interrupted = "\nfailures:\n\n---- a::b stdout ----\n    left: 1\n\nfailures:\n    a::b\n    c\n\n";
        assert_eq!(failed_tests(interrupted), None);
        let whole = format!("{interrupted}error: 1 target failed:\n    `--lib`\n");
        assert_eq!(failed_tests(&whole), Some(vec!["a::b", "c"]));
        assert_eq!(failed_tests(&format!("  process didn't exit successfully: (signal: 6)\n{whole}")), None);
    }
}
