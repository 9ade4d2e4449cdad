//! Enforces limits and control requests whenever a module waits, and 100 times per second while it computes.

use super::Answer;
use crate::{Ended, Limit, control::Want};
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

pub(super) struct Bounds<'a> {
    pub(super) resources: Resources,
    pub(super) wanted: Receiver<Want>,
    /// Closed when the caller stops waiting.
    pub(super) answer: &'a mut Answer,
}

impl Bounds<'_> {
    /// Drives `program` on the current thread, pausing it on request.
    ///
    /// # Errors
    /// Returns the reason if it was stopped or exceeded a limit.
    pub(super) async fn hold<T>(mut self, program: impl Future<Output = T>) -> Result<T, Ended> {
        let mut program = pin!(program);
        let (may_run, may_compute) =
            (Duration::from_secs(self.resources.time_s), Duration::from_secs(self.resources.cpu_s));
        let (mut ran, computed) = (Duration::ZERO, computed());
        loop {
            let want = *self.wanted.borrow_and_update();
            if want == Want::Stop {
                return Err(Ended::Stopped);
            }
            let (runs, since) = (want == Want::Run, Instant::now());
            let next = std::future::poll_fn(|context| match self::computed() - computed >= may_compute {
                true => Poll::Ready(Err(Ended::Limit(Limit::Cpu))),
                false => program.as_mut().poll(context).map(Ok),
            });
            tokio::select! {
                biased;
                () = self.answer.closed() => return Err(Ended::Stopped),
                Ok(()) = self.wanted.changed() => {}
                () = sleep(may_run.saturating_sub(ran)), if runs => return Err(Ended::Limit(Limit::Time)),
                over = next, if runs => return over,
            }
            if runs {
                ran += since.elapsed();
            }
        }
    }
}

/// Processor time of this thread.
fn computed() -> Duration {
    let time = clock_gettime(ClockId::ThreadCPUTime);
    Duration::new(time.tv_sec.unsigned_abs(), u32::try_from(time.tv_nsec).unwrap_or_default())
}

/// Advances an engine's epoch until dropped.
pub(super) struct Epochs {
    _lives: mpsc::Sender<()>,
}

impl Epochs {
    pub(super) fn begin(engine: &Engine) -> io::Result<Self> {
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
pub(super) struct Memory {
    taken: usize,
    most: usize,
}

impl Memory {
    pub(super) fn new(mib: u64) -> Self {
        Self { taken: 0, most: usize::try_from(mib.saturating_mul(1 << 20)).unwrap_or(usize::MAX) }
    }

    /// Whether it may grow from one size to another.
    fn grow(&mut self, from: usize, to: usize, at_most: Option<usize>, size: usize) -> wasmtime::Result<bool> {
        // The growth fails anyway, because it exceeds the module's own maximum.
        if at_most.is_some_and(|most| to > most) {
            return Ok(false);
        }
        self.taken = self.taken.saturating_add((to - from).saturating_mul(size));
        if self.taken > self.most {
            return Err(Limit::Memory.into());
        }
        Ok(true)
    }
}

impl ResourceLimiter for Memory {
    fn memory_growing(&mut self, from: usize, to: usize, at_most: Option<usize>) -> wasmtime::Result<bool> {
        self.grow(from, to, at_most, 1)
    }

    fn table_growing(&mut self, from: usize, to: usize, at_most: Option<usize>) -> wasmtime::Result<bool> {
        self.grow(from, to, at_most, size_of::<usize>())
    }
}
