//! Enforces limits and control requests whenever a module waits, and 100 times per second while it computes.

use super::ResultSender;
use crate::{ModuleExit, ModuleLimit, pause_and_stop::DesiredState};
use microtome_proto::pipeline::Resources;
use rustix::time::{ClockId, clock_gettime};
use std::{
    io,
    pin::pin,
    sync::mpsc::{self, RecvTimeoutError},
    task::Poll,
    thread,
    time::{Duration, Instant},
};
use tokio::{sync::watch::Receiver, time::sleep};
use wasmtime::{Engine, ResourceLimiter};

/// Interval between checks of a running module.
const EPOCH: Duration = Duration::from_millis(10);

pub(super) struct Supervisor<'a> {
    pub(super) resources: Resources,
    pub(super) desired: Receiver<DesiredState>,
    /// Closed when the caller stops waiting.
    pub(super) sender: &'a mut ResultSender,
}

impl Supervisor<'_> {
    /// Drives `program` on the current thread, pausing it on request.
    ///
    /// # Errors
    /// Returns the reason if it was stopped or exceeded a limit.
    pub(super) async fn supervise<T>(mut self, program: impl Future<Output = T>) -> Result<T, ModuleExit> {
        let mut program = pin!(program);
        let (time_limit, cpu_limit) =
            (Duration::from_secs(self.resources.time_s), Duration::from_secs(self.resources.cpu_s));
        let (mut ran, cpu_at_start) = (Duration::ZERO, thread_cpu_time());
        loop {
            let state = *self.desired.borrow_and_update();
            if state == DesiredState::Stop {
                return Err(ModuleExit::Stopped);
            }
            let (runs, since) = (state == DesiredState::Run, Instant::now());
            let next = std::future::poll_fn(|context| {
                if thread_cpu_time() - cpu_at_start >= cpu_limit {
                    Poll::Ready(Err(ModuleExit::Limit(ModuleLimit::Cpu)))
                } else {
                    program.as_mut().poll(context).map(Ok)
                }
            });
            tokio::select! {
                biased;
                () = self.sender.closed() => return Err(ModuleExit::Stopped),
                Ok(()) = self.desired.changed() => {}
                () = sleep(time_limit.saturating_sub(ran)), if runs => return Err(ModuleExit::Limit(ModuleLimit::Time)),
                over = next, if runs => return over,
            }
            if runs {
                ran += since.elapsed();
            }
        }
    }
}

/// Processor time of this thread.
fn thread_cpu_time() -> Duration {
    let time = clock_gettime(ClockId::ThreadCPUTime);
    Duration::new(time.tv_sec.unsigned_abs(), u32::try_from(time.tv_nsec).unwrap_or_default())
}

/// Advances an engine's epoch until dropped.
pub(super) struct EpochTicker {
    _lives: mpsc::Sender<()>,
}

impl EpochTicker {
    pub(super) fn start(engine: &Engine) -> io::Result<Self> {
        let (lives, ended) = mpsc::channel();
        let engine = engine.clone();
        thread::Builder::new().name("wasm epochs".to_owned()).spawn(move || {
            while ended.recv_timeout(EPOCH) == Err(RecvTimeoutError::Timeout) {
                engine.increment_epoch();
            }
        })?;
        Ok(Self { _lives: lives })
    }
}

/// Limits the total bytes of a module's memory and tables.
pub(super) struct MemoryLimiter {
    used: usize,
    max: usize,
}

impl MemoryLimiter {
    pub(super) fn new(mib: u64) -> Self {
        Self { used: 0, max: usize::try_from(mib.saturating_mul(1 << 20)).unwrap_or(usize::MAX) }
    }

    /// Whether it may grow from one size to another.
    fn grow(&mut self, from: usize, to: usize, declared_max: Option<usize>, size: usize) -> wasmtime::Result<bool> {
        // The growth fails anyway, because it exceeds the module's own maximum.
        if declared_max.is_some_and(|max| to > max) {
            return Ok(false);
        }
        self.used = self.used.saturating_add((to - from).saturating_mul(size));
        if self.used > self.max {
            return Err(ModuleLimit::Memory.into());
        }
        Ok(true)
    }
}

impl ResourceLimiter for MemoryLimiter {
    fn memory_growing(&mut self, from: usize, to: usize, declared_max: Option<usize>) -> wasmtime::Result<bool> {
        self.grow(from, to, declared_max, 1)
    }

    fn table_growing(&mut self, from: usize, to: usize, declared_max: Option<usize>) -> wasmtime::Result<bool> {
        self.grow(from, to, declared_max, size_of::<usize>())
    }
}
