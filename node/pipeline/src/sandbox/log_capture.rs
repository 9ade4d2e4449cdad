//! Collects a program's output streams and log files.

use super::{ProgramExit, SandboxTask, layout::SandboxLayout, watchdog::exceeded_disk_limit};
use crate::{Log, list_written_files};
use std::{
    fs::File,
    io::{self, PipeReader, Read as _, Seek as _, SeekFrom},
    os::fd::OwnedFd,
    path::{Path, PathBuf},
    time::Duration,
};
use tokio::{
    net::unix::pipe::Receiver,
    task::{JoinHandle, spawn_blocking},
};

/// How long to keep reading after exit. Escaped processes may hold the pipes open.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(5);

/// Maximum number of log files appended to the log.
const FILES_MAX: usize = 50;
/// Bytes kept from the end of each log file.
const FILE_LEN_MAX: u64 = 1 << 20;

/// Closes both logs of a task when dropped, so that readers stop waiting whatever the outcome.
pub(super) struct LogGuard(Log, Log);

impl LogGuard {
    pub(super) fn new(task: &SandboxTask<'_>) -> Self {
        Self(task.stdout.clone(), task.stderr.clone())
    }

    /// Appends the files in the program's log folder to its stdout log.
    pub(super) async fn append_files(&self, folder: PathBuf) {
        let log = self.0.clone();
        // The folder may not exist.
        let _ = spawn_blocking(move || append_files(&folder, &log)).await;
    }
}

fn append_files(folder: &Path, log: &Log) -> io::Result<()> {
    let all = list_written_files(folder)?;
    let omitted = all.len().saturating_sub(FILES_MAX);
    for entry in all.iter().filter(|entry| entry.size > 0).take(FILES_MAX) {
        let mut file = File::open(folder.join(&entry.path))?;
        let skipped = file.metadata()?.len().saturating_sub(FILE_LEN_MAX);
        file.seek(SeekFrom::Start(skipped))?;
        let mut text = Vec::new();
        file.take(FILE_LEN_MAX).read_to_end(&mut text)?;
        let name: String = entry.path.to_string_lossy().chars().filter(|char| !char.is_control()).collect();
        let cut = if skipped > 0 { format!(" (without its first {skipped} bytes)") } else { String::new() };
        log.line(&format!("==> {name}{cut} <=="));
        log.add(&text);
    }
    if omitted > 0 {
        log.line(&format!("==> {omitted} more files <=="));
    }
    Ok(())
}

impl Drop for LogGuard {
    fn drop(&mut self) {
        self.0.close();
        self.1.close();
    }
}

/// The tasks that copy stdout and stderr into the logs.
pub(super) struct OutputCapture([JoinHandle<()>; 2]);

impl OutputCapture {
    /// Also returns the pipes for the process to write to.
    pub(super) fn new(logs: [&Log; 2]) -> io::Result<(Self, [OwnedFd; 2])> {
        let (stdout, stderr) = (io::pipe()?, io::pipe()?);
        Ok((Self::of_pipes([stdout.0, stderr.0], logs)?, [stdout.1.into(), stderr.1.into()]))
    }

    pub(super) fn of_pipes([stdout, stderr]: [PipeReader; 2], logs: [&Log; 2]) -> io::Result<Self> {
        let capture = |pipe: PipeReader, log: &Log| {
            Receiver::from_owned_fd(pipe.into()).map(|pipe| tokio::spawn(log.clone().capture(pipe)))
        };
        Ok(Self([capture(stdout, logs[0])?, capture(stderr, logs[1])?]))
    }

    /// Waits for EOF on both streams. Call after the process has exited.
    pub(super) async fn drain(self) {
        for mut output in self.0 {
            if tokio::time::timeout(DRAIN_TIMEOUT, &mut output).await.is_err() {
                output.abort();
            }
        }
    }
}

/// Checks disk usage after exit, because a program can exceed the limit between two checks of the watchdog.
pub(super) async fn check_final_disk_usage(
    ended: ProgramExit,
    layout: &SandboxLayout,
    disk_mb: u64,
) -> io::Result<ProgramExit> {
    if matches!(ended, ProgramExit::Limit(_) | ProgramExit::Stopped) {
        return Ok(ended);
    }
    let folders = layout.writable_folders();
    let exceeded = spawn_blocking(move || exceeded_disk_limit(&folders, disk_mb, [])).await;
    Ok(exceeded.map_err(io::Error::other)?.map_or(ended, ProgramExit::Limit))
}
