//! Collects a program's output streams and log files.

use super::{Ended, Task, places::Places, watch::wrote_too_much};
use crate::{Log, left_in};
use std::{
    fs::File,
    io::{self, Read as _, Seek as _, SeekFrom},
    path::{Path, PathBuf},
    time::Duration,
};
use tokio::{
    process::Child,
    task::{JoinHandle, spawn_blocking},
};

/// How long to keep reading after exit. Escaped processes may hold the pipes open.
const LAST_WORDS: Duration = Duration::from_secs(5);

/// Maximum number of log files appended to the log.
const FILES_MAX: usize = 50;
/// Bytes kept from the end of each log file.
const FILE_LEN_MAX: u64 = 1 << 20;

/// Closes both logs of a task when dropped, so that readers stop waiting whatever the outcome.
pub(super) struct Logs(Log, Log);

impl Logs {
    pub(super) fn of(task: &Task<'_>) -> Self {
        Self(task.stdout.clone(), task.stderr.clone())
    }

    /// Appends the files in the program's log folder to its stdout log.
    pub(super) async fn join(&self, folder: PathBuf) {
        let log = self.0.clone();
        // The folder may not exist.
        let _ = spawn_blocking(move || join(&folder, &log)).await;
    }
}

fn join(folder: &Path, log: &Log) -> io::Result<()> {
    let all = left_in(folder)?;
    let left_out = all.len().saturating_sub(FILES_MAX);
    for left in all.iter().filter(|left| left.size > 0).take(FILES_MAX) {
        let mut file = File::open(folder.join(&left.path))?;
        let skipped = file.metadata()?.len().saturating_sub(FILE_LEN_MAX);
        file.seek(SeekFrom::Start(skipped))?;
        let mut text = Vec::new();
        file.take(FILE_LEN_MAX).read_to_end(&mut text)?;
        let name: String = left.path.to_string_lossy().chars().filter(|char| !char.is_control()).collect();
        let cut = if skipped > 0 { format!(" (without its first {skipped} bytes)") } else { String::new() };
        log.line(&format!("==> {name}{cut} <=="));
        log.add(&text);
    }
    if left_out > 0 {
        log.line(&format!("==> {left_out} more files <=="));
    }
    Ok(())
}

impl Drop for Logs {
    fn drop(&mut self) {
        self.0.end();
        self.1.end();
    }
}

/// The tasks that copy stdout and stderr into the logs.
pub(super) struct Outputs([Option<JoinHandle<()>>; 2]);

impl Outputs {
    pub(super) fn of(process: &mut Child, stdout: &Log, stderr: &Log) -> Self {
        Self([
            process.stdout.take().map(|output| tokio::spawn(stdout.clone().keep(output))),
            process.stderr.take().map(|output| tokio::spawn(stderr.clone().keep(output))),
        ])
    }

    /// Waits for EOF on both streams. Call after the process has exited.
    pub(super) async fn heard(self) {
        for mut output in self.0.into_iter().flatten() {
            if tokio::time::timeout(LAST_WORDS, &mut output).await.is_err() {
                output.abort();
            }
        }
    }
}

/// Checks disk usage after exit, because a program can exceed the limit between two checks of the watchdog.
pub(super) async fn judged(ended: Ended, places: &Places, disk_mb: u64) -> io::Result<Ended> {
    if matches!(ended, Ended::Limit(_) | Ended::Stopped) {
        return Ok(ended);
    }
    let folders = places.written();
    let looked = spawn_blocking(move || wrote_too_much(&folders, disk_mb, [])).await;
    Ok(looked.map_err(io::Error::other)?.map_or(ended, Ended::Limit))
}
