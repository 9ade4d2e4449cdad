//! A program that runs beside a test, writes to a log, and is killed when it is dropped.

use crate::waiting::{TIMEOUT, eventually_blocking, saw};
use std::{
    fs::{self, File},
    path::{Path, PathBuf},
    process::{Child, Command, ExitStatus, Stdio},
    thread,
    time::{Duration, Instant},
};

/// Short, because benchmarks measure how long a start takes.
const LOG_POLL_INTERVAL: Duration = Duration::from_millis(10);

pub struct Process {
    child: Child,
    log: PathBuf,
    /// The length of the log before the start.
    log_start: usize,
}

impl Process {
    /// Starts `command` without input, and appends both of its outputs to `log`.
    ///
    /// # Errors
    /// Fails if the log cannot be written or the program cannot be started.
    pub fn start(command: &mut Command, log: &Path) -> Result<Self, String> {
        Self::start_with_input(command, Stdio::null(), log)
    }

    pub(crate) fn start_with_input(command: &mut Command, input: Stdio, log: &Path) -> Result<Self, String> {
        let unwritable = |error| format!("cannot write {}: {error}", log.display());
        let file = File::options().create(true).append(true).open(log).map_err(unwritable)?;
        let log_start = file.metadata().map_err(unwritable)?.len() as usize;
        command.stdin(input).stdout(file.try_clone().map_err(unwritable)?).stderr(file);
        let child = command.spawn().map_err(|error| format!("cannot start {:?}: {error}", command.get_program()))?;
        Ok(Self { child, log: log.to_owned(), log_start })
    }

    pub fn id(&self) -> u32 {
        self.child.id()
    }

    /// Returns what it has written so far.
    pub fn log(&self) -> String {
        let bytes = fs::read(&self.log).unwrap_or_default();
        saw(String::from_utf8_lossy(bytes.get(self.log_start..).unwrap_or_default()).into_owned())
    }

    /// Blocks until it has written `text`.
    ///
    /// # Errors
    /// Returns its log if it exits before that, or after [`TIMEOUT`].
    pub fn wait_for_log(&self, text: &str) -> Result<(), String> {
        let start = Instant::now();
        loop {
            let is_last_look = self.has_exited() || start.elapsed() > TIMEOUT;
            let log = self.log();
            if log.contains(text) {
                return Ok(());
            }
            if is_last_look {
                return Err(format!("{} lacks '{text}':\n{log}", self.log.display()));
            }
            thread::sleep(LOG_POLL_INTERVAL);
        }
    }

    /// Asks Linux, because [`Child::try_wait`] needs exclusive access.
    pub fn has_exited(&self) -> bool {
        let Ok(status) = fs::read_to_string(format!("/proc/{}/stat", self.id())) else { return true };
        status.rsplit(')').next().is_some_and(|rest| rest.trim_start().starts_with('Z'))
    }

    /// Returns `None` while it runs.
    pub fn exit_status(&mut self) -> Option<ExitStatus> {
        self.child.try_wait().unwrap()
    }

    /// Blocks until it has exited.
    pub fn wait_for_exit(&mut self) -> ExitStatus {
        eventually_blocking("the program exits", || {
            self.log();
            self.exit_status()
        })
    }

    /// Sends SIGTERM, and blocks until it has exited.
    pub fn stop(mut self) {
        if self.exit_status().is_none() {
            signal(self.id(), "TERM");
            self.wait_for_exit();
        }
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// Sends a signal such as `STOP` or `CONT`.
pub fn signal(process: u32, name: &str) {
    // The shell has `kill` built in. A minimal system has no such program.
    assert!(Command::new("sh").args(["-c", &format!("kill -{name} {process}")]).status().unwrap().success());
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_wait_for_the_log_ends_with_the_program_and_ignores_earlier_ones() {
        let log = std::env::temp_dir().join(format!("microtome-process-{}.log", std::process::id()));
        let echo = |text: &str| Process::start(Command::new("sh").args(["-c", text]), &log).unwrap();
        echo("echo first").wait_for_log("first").unwrap();
        let error = echo("echo second >&2").wait_for_log("first").unwrap_err();
        fs::remove_file(&log).unwrap();
        assert!(error.ends_with("lacks 'first':\nsecond\n"), "{error}");
    }
}
