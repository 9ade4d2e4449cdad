//! Enforces resource limits across all processes of a program by polling.
//!
//! A check takes longer with more processes and files. The watchdog sleeps ten times as long as the last check took, so
//! it uses about a tenth of a CPU at most.

use super::{
    control::{Control, Want},
    ended::{Ended, Limit},
    processes::{Family, Nameless, go_on, halt},
};
use crate::tree::{DEPTH_MAX, Used};
use microtome_proto::pipeline::Resources;
use rustix::param::clock_ticks_per_second;
use std::{
    fs,
    os::unix::fs::MetadataExt as _,
    path::PathBuf,
    pin::pin,
    time::{Duration, Instant},
};
use tokio::task::spawn_blocking;

/// Delay before the first check. Short, to catch fork bombs early.
const REST_FIRST: Duration = Duration::from_millis(10);
/// Normal interval between checks.
pub(super) const REST: Duration = Duration::from_millis(100);
pub(super) const REST_MAX: Duration = Duration::from_secs(5);

/// The first process of a program.
#[derive(Debug, Clone)]
pub(super) enum First {
    /// A launcher. It is never paused and does not count towards the limits.
    Launcher(i32),
    /// The program itself. The file holds its pid once it has started.
    InFile(PathBuf),
}

impl First {
    fn pid(&self) -> Option<i32> {
        match self {
            Self::Launcher(pid) => Some(*pid),
            Self::InFile(path) => fs::read_to_string(path).ok()?.trim().parse().ok(),
        }
    }

    fn is_program(&self) -> bool {
        matches!(self, Self::InFile(_))
    }
}

#[derive(Debug)]
pub(super) struct Watch {
    first: First,
    resources: Resources,
    /// The program's writable folders.
    folders: Vec<PathBuf>,
    /// Highest CPU time observed. The total can drop when a process exits without being waited for.
    ticks: u64,
    rest: Duration,
}

impl Watch {
    pub(super) fn new(first: First, resources: Resources, folders: Vec<PathBuf>) -> Self {
        Self { first, resources, folders, ticks: 0, rest: REST_FIRST }
    }

    /// Waits for `end` while enforcing the limits and applying control requests.
    ///
    /// # Errors
    /// Returns the reason why the caller must terminate the program.
    pub(super) async fn until<T>(self, end: impl Future<Output = T>, control: &Control) -> Result<T, Ended> {
        let (mut end, mut heard) = (pin!(end), control.heard());
        let (mut watch, mut ran) = (self, Duration::ZERO);
        let may_run = Duration::from_secs(watch.resources.time_s);
        loop {
            let want = *heard.borrow_and_update();
            if want == Want::Stop {
                return Err(Ended::Stopped);
            }
            // A program that has not started yet is paused in a later iteration.
            if want == Want::Pause
                && let Some(first) = watch.first.pid()
            {
                let with_first = watch.first.is_program();
                elsewhere(move || halt(first, with_first)).await;
                tokio::select! {
                    over = &mut end => return Ok(over),
                    _ = heard.changed() => {}
                }
                elsewhere(move || go_on(first)).await;
                continue;
            }
            let since = Instant::now();
            tokio::select! {
                over = &mut end => return Ok(over),
                _ = heard.changed() => {}
                () = tokio::time::sleep(watch.rest.min(may_run.saturating_sub(ran))) => {
                    let (back, seen) = elsewhere(move || {
                        let seen = watch.look();
                        (watch, seen)
                    }).await;
                    watch = back;
                    if let Some(limit) = seen {
                        return Err(Ended::Limit(limit));
                    }
                }
            }
            ran += since.elapsed();
            if ran >= may_run {
                return Err(Ended::Limit(Limit::Time(watch.resources.time_s)));
            }
        }
    }

    fn look(&mut self) -> Option<Limit> {
        let begun = Instant::now();
        let seen = self.beyond(self.first.pid()?);
        self.rest = (self.rest * 2).min(REST).max(begun.elapsed() * 10).min(REST_MAX);
        seen
    }

    fn beyond(&mut self, first: i32) -> Option<Limit> {
        let Resources { cpu_s, memory_mb, processes, disk_mb, .. } = self.resources;
        let family = Family::of(first, self.first.is_program(), processes.into());
        if family.threads > processes.into() {
            return Some(Limit::Processes(processes));
        }
        self.ticks = self.ticks.max(family.ticks());
        if self.ticks / clock_ticks_per_second() >= cpu_s {
            return Some(Limit::Cpu(cpu_s));
        }
        let most = memory_mb.saturating_mul(1 << 10);
        if family.memory() > most && family.memory_once() > most {
            return Some(Limit::Memory(memory_mb));
        }
        wrote_too_much(&self.folders, disk_mb, family.nameless())
    }
}

/// Checks the disk usage of `folders` plus unlinked files on the same device.
pub(super) fn wrote_too_much(
    folders: &[PathBuf],
    disk_mb: u64,
    nameless: impl IntoIterator<Item = Nameless>,
) -> Option<Limit> {
    let mut used = Used::default();
    for folder in folders {
        // The error surfaces again after the program exits.
        if let Err(error) = used.add(folder) {
            tracing::debug!(%error, folder = %folder.display(), "cannot scan a program's folder");
        }
    }
    let disk = folders.first().and_then(|folder| fs::metadata(folder).ok()).map(|folder| folder.dev());
    for file in nameless.into_iter().filter(|file| Some(file.device) == disk) {
        used.add_file(file.device, file.inode, file.size);
    }
    if used.is_too_deep {
        return Some(Limit::Depth(DEPTH_MAX));
    }
    (used.bytes > disk_mb.saturating_mul(1 << 20)).then_some(Limit::Disk(disk_mb))
}

/// Runs `work` on the blocking thread pool.
pub(super) async fn elsewhere<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> T {
    match spawn_blocking(work).await {
        Ok(done) => done,
        Err(error) => match error.try_into_panic() {
            Ok(panic) => std::panic::resume_unwind(panic),
            // The runtime is shutting down and will drop this future.
            Err(_) => std::future::pending().await,
        },
    }
}
