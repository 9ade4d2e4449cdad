//! Enforces resource limits across all processes of a program by polling.
//!
//! A check takes longer with more processes and files. The watchdog sleeps ten times as long as the last check took, so
//! it uses about a tenth of a CPU at most.

use super::{
    exit::{ExceededLimit, ProgramExit},
    process_tree::{ProcessTree, UnlinkedFile, pause, resume},
};
use crate::working_folders::{DEPTH_MAX, TreeUsage};
use microtome_proto::pipeline::Resources;
use microtome_wasm::{DesiredState, ProgramControl};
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
const FIRST_INTERVAL: Duration = Duration::from_millis(10);
/// Normal interval between checks.
pub(super) const POLL_INTERVAL: Duration = Duration::from_millis(100);
pub(super) const POLL_INTERVAL_MAX: Duration = Duration::from_secs(5);

/// Returns the limit for a cgroup, which also counts files in the page cache and the kernel's own memory.
pub(super) const fn kernel_memory_mb(memory_mb: u64) -> u64 {
    memory_mb.saturating_add(memory_mb / 2).saturating_add(256)
}

/// The first process of a program.
#[derive(Debug, Clone)]
pub(super) enum RootProcess {
    /// A launcher. It is never paused and does not count towards the limits.
    Launcher(i32),
    /// The program itself. The file holds its pid once it has started.
    PidFile(PathBuf),
}

impl RootProcess {
    fn pid(&self) -> Option<i32> {
        match self {
            Self::Launcher(pid) => Some(*pid),
            Self::PidFile(path) => fs::read_to_string(path).ok()?.trim().parse().ok(),
        }
    }

    fn is_program(&self) -> bool {
        matches!(self, Self::PidFile(_))
    }
}

#[derive(Debug)]
pub(super) struct Watchdog {
    root: RootProcess,
    resources: Resources,
    /// The program's writable folders.
    folders: Vec<PathBuf>,
    /// Highest CPU time observed. The total can drop when a process exits without being waited for.
    ticks: u64,
    interval: Duration,
}

impl Watchdog {
    pub(super) fn new(root: RootProcess, resources: Resources, folders: Vec<PathBuf>) -> Self {
        Self { root, resources, folders, ticks: 0, interval: FIRST_INTERVAL }
    }

    /// Waits for `end` while enforcing the limits and applying control requests.
    ///
    /// # Errors
    /// Returns the reason why the caller must terminate the program.
    pub(super) async fn supervise<T>(
        self,
        end: impl Future<Output = T>,
        control: &ProgramControl,
    ) -> Result<T, ProgramExit> {
        let (mut end, mut desired) = (pin!(end), control.subscribe());
        let (mut watch, mut ran) = (self, Duration::ZERO);
        let time_limit = Duration::from_secs(watch.resources.time_s);
        loop {
            let state = *desired.borrow_and_update();
            if state == DesiredState::Stop {
                return Err(ProgramExit::Stopped);
            }
            // A program that has not started yet is paused in a later iteration.
            if state == DesiredState::Pause
                && let Some(root) = watch.root.pid()
            {
                let include_root = watch.root.is_program();
                run_blocking(move || pause(root, include_root)).await;
                tokio::select! {
                    over = &mut end => return Ok(over),
                    _ = desired.changed() => {}
                }
                run_blocking(move || resume(root)).await;
                continue;
            }
            let since = Instant::now();
            tokio::select! {
                over = &mut end => return Ok(over),
                _ = desired.changed() => {}
                () = tokio::time::sleep(watch.interval.min(time_limit.saturating_sub(ran))) => {
                    let (back, seen) = run_blocking(move || {
                        let exceeded = watch.check();
                        (watch, exceeded)
                    }).await;
                    watch = back;
                    if let Some(limit) = seen {
                        return Err(ProgramExit::Limit(limit));
                    }
                }
            }
            ran += since.elapsed();
            if ran >= time_limit {
                return Err(ProgramExit::Limit(ExceededLimit::Time(watch.resources.time_s)));
            }
        }
    }

    fn check(&mut self) -> Option<ExceededLimit> {
        let started = Instant::now();
        let exceeded = self.exceeded_limit(self.root.pid()?);
        self.interval = (self.interval * 2).min(POLL_INTERVAL).max(started.elapsed() * 10).min(POLL_INTERVAL_MAX);
        exceeded
    }

    fn exceeded_limit(&mut self, root: i32) -> Option<ExceededLimit> {
        let Resources { cpu_s, memory_mb, processes, disk_mb, .. } = self.resources;
        let tree = ProcessTree::scan(root, self.root.is_program(), processes.into());
        if tree.threads > processes.into() {
            return Some(ExceededLimit::Processes(processes));
        }
        self.ticks = self.ticks.max(tree.ticks());
        if self.ticks / clock_ticks_per_second() >= cpu_s {
            return Some(ExceededLimit::Cpu(cpu_s));
        }
        let max = memory_mb.saturating_mul(1 << 10);
        if tree.memory() > max && tree.proportional_memory() > max {
            return Some(ExceededLimit::Memory(memory_mb));
        }
        exceeded_disk_limit(&self.folders, disk_mb, tree.unlinked_files())
    }
}

/// Checks the disk usage of `folders` plus unlinked files on the same device.
pub(super) fn exceeded_disk_limit(
    folders: &[PathBuf],
    disk_mb: u64,
    unlinked: impl IntoIterator<Item = UnlinkedFile>,
) -> Option<ExceededLimit> {
    let mut used = TreeUsage::default();
    for folder in folders {
        // The error surfaces again after the program exits.
        if let Err(error) = used.add(folder) {
            tracing::debug!(%error, folder = %folder.display(), "cannot scan a program's folder");
        }
    }
    let disk = folders.first().and_then(|folder| fs::metadata(folder).ok()).map(|folder| folder.dev());
    for file in unlinked.into_iter().filter(|file| Some(file.device) == disk) {
        used.add_file(file.device, file.inode, file.size);
    }
    if used.is_too_deep {
        return Some(ExceededLimit::Depth(DEPTH_MAX));
    }
    (used.bytes > disk_mb.saturating_mul(1 << 20)).then_some(ExceededLimit::Disk(disk_mb))
}

/// Runs `work` on the blocking thread pool.
pub(super) async fn run_blocking<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> T {
    match spawn_blocking(work).await {
        Ok(done) => done,
        Err(error) => match error.try_into_panic() {
            Ok(panic) => std::panic::resume_unwind(panic),
            // The runtime is shutting down and will drop this future.
            Err(_) => std::future::pending().await,
        },
    }
}
