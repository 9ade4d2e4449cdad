//! Runs checks of all languages under one limit, the longest first.

use super::{log_file, record::Record};
use crate::{Outcome, package::failed, root, run_each, skips};
use std::{
    cmp::Reverse,
    env,
    fs::{self, File},
    panic,
    process::{Command, Stdio},
    sync::mpsc,
    thread,
    time::{Duration, Instant},
};

/// Gives a check a session of its own, so that its servers end with it, also at Ctrl-C. Linux also shares the cores
/// fairly among sessions. The time limit is several times what the longest check takes on a slow machine.
const SUPERVISOR: &str = r#"setsid timeout --verbose --kill-after=10s 25m "$@" &
trap 'kill -KILL -$! 2> /dev/null' EXIT HUP INT TERM
wait $!"#;

/// A check that waits for its turn.
pub(super) struct Job {
    pub(super) name: String,
    work: Work,
}

enum Work {
    /// Its output goes to a file, and is shown if it fails.
    Command(Box<Command>),
    Function(fn() -> Outcome),
}

impl Job {
    pub(super) fn command(name: String, command: &Command) -> Self {
        Self { name, work: Work::Command(Box::new(supervised(command))) }
    }

    pub(super) fn function(name: &str, function: fn() -> Outcome) -> Self {
        Self { name: name.to_owned(), work: Work::Function(function) }
    }

    fn run(&mut self) -> Outcome {
        let skipped = log_file(&self.name).with_extension("skips");
        skips::watch(&skipped, skips::allowed_file().as_deref(), || match &mut self.work {
            Work::Command(command) => run_with_log(&self.name, command),
            Work::Function(function) => panic::catch_unwind(*function).unwrap_or(Err("it has panicked".to_owned())),
        })
    }
}

/// `.cargo/runner` sets it by the number of cores, for `cargo test` too.
fn limit() -> usize {
    env::var("RUST_TEST_THREADS").unwrap_or_default().parse().unwrap_or(1).max(1)
}

pub(super) fn run(mut jobs: Vec<Job>, record: &Record) -> Outcome {
    jobs.sort_by_key(|job| Reverse(record.took(&job.name).unwrap_or(Duration::MAX)));
    let total = jobs.len();
    eprintln!("\n== {total} checks, {} at a time", limit());
    let (sender, ended) = mpsc::channel();
    let mut waiting = jobs.into_iter();
    let mut start_next = || {
        let Some(mut job) = waiting.next() else { return };
        let sender = sender.clone();
        thread::spawn(move || {
            let start = Instant::now();
            let outcome = job.run();
            sender.send((job.name, start.elapsed(), outcome))
        });
    };
    for _ in 0..limit() {
        start_next();
    }
    let mut failures = Vec::new();
    for (number, (name, took, outcome)) in (1..=total).zip(&ended) {
        start_next();
        let verdict = if outcome.is_ok() { "ok" } else { "FAILED" };
        eprintln!("[{number}/{total}] {verdict} {:.0} s {name}", took.as_secs_f64());
        record.add(&name, took, outcome.is_ok())?;
        if let Err(reason) = outcome {
            failures.push(format!("{name}: {reason}"));
        }
    }
    eprintln!("{} passed, {} failed", total - failures.len(), failures.len());
    run_each(failures, Err)
}

fn run_with_log(name: &str, command: &mut Command) -> Outcome {
    let path = log_file(name);
    let log = File::create(&path).map_err(failed(&path))?;
    command.stdin(Stdio::null()).stdout(log.try_clone().map_err(failed(&path))?).stderr(log);
    let reason = match command.env("SKIPPED_TESTS_FILE", skips::file()).status() {
        Ok(status) if status.success() => return Ok(()),
        Ok(status) => status.to_string(),
        Err(error) => error.to_string(),
    };
    let output = fs::read(&path).map_err(failed(&path))?;
    eprintln!("\n== output of {name}\n{}", String::from_utf8_lossy(&output));
    Err(format!("{reason}; see {}", path.display()))
}

fn supervised(command: &Command) -> Command {
    let mut shell = Command::new("sh");
    shell.args(["-c", SUPERVISOR, "sh"]).arg(command.get_program()).args(command.get_args());
    shell.envs(command.get_envs().filter_map(|(name, value)| Some((name, value?))));
    shell.current_dir(command.get_current_dir().unwrap_or(root()));
    shell
}
