//! Measures what the reads and writes of one disk take, including those that have not ended.
//!
//! | the disk | when | what follows |
//! |---|---|---|
//! | *lags* | a read has waited for [`LAG`] | readers that have waited as long go to another replica |
//! | is *slow* | several operations have taken seconds | all readers do, new files avoid it, and `status` names it |
//! | *hangs* | an operation has waited for [`HANG`] | it also gets no new work |

use microtome_proto::internal::{Aged, DiskHealth, timer::Timer};
use parking_lot::Mutex;
use std::{
    collections::BTreeMap,
    io,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::{Duration, Instant},
};
use tokio::{sync::Semaphore, time::sleep};

/// Leaves most of a second for asking another node.
pub const LAG: Duration = Duration::from_millis(250);
/// Longer than a disk needs to spin up.
pub const HANG: Timer = Timer::from_secs(10).in_tests_of("disks", 5);
/// For those who wait to hear that a disk lags.
pub const POLL_INTERVAL: Duration = Duration::from_millis(50);
const SLOW_READ: Duration = Duration::from_secs(1);
const SLOW_WRITE: Duration = Duration::from_secs(3);
/// Allowed for each operation that came earlier, so that a busy disk is not called slow.
const SEEK: Duration = Duration::from_millis(30);
/// A single slow operation may have woken the disk.
const SLOW_COUNT: usize = 3;
/// Slow operations are forgotten after this long without one.
const MEMORY: Timer = Timer::from_secs(30).in_tests_of("disks", 10);
/// Each waiting read holds a thread, which the other disks need too.
const WAITING_MAX: usize = 128;
const OWN_THREADS: usize = 32;

/// The kind of an operation.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Access {
    /// Of a replica.
    Read,
    /// With its sync, if it has one.
    Write,
    /// The test of a data folder, which reads and writes.
    Test,
}

/// The recent operations of one disk.
#[derive(Debug)]
pub struct DiskLatency {
    history: Mutex<History>,
    /// The result of the last [`Self::finding`], for the paths that take no lock.
    is_sick: AtomicBool,
    /// While the disk lags, work on its images counts against these and not against the node's shared limits.
    pub own_threads: Arc<Semaphore>,
}

#[derive(Debug, Default)]
struct History {
    begun: u64,
    /// Oldest first.
    waiting: BTreeMap<u64, Operation>,
    slow_count: usize,
    /// With its end.
    last_slow: Option<(Operation, Instant)>,
}

#[derive(Debug, Clone, Copy)]
struct Operation {
    access: Access,
    since: Instant,
    allowed: Duration,
}

/// Ends an operation when it is dropped.
#[derive(Debug)]
pub struct Stopwatch<'a> {
    disk: &'a DiskLatency,
    number: u64,
}

impl Drop for Stopwatch<'_> {
    fn drop(&mut self) {
        self.disk.history.lock().end(self.number, Instant::now());
    }
}

impl Default for DiskLatency {
    fn default() -> Self {
        Self {
            history: Mutex::default(),
            is_sick: AtomicBool::new(false),
            own_threads: Arc::new(Semaphore::new(OWN_THREADS)),
        }
    }
}

impl DiskLatency {
    /// Begins an operation.
    pub fn time(&self, access: Access) -> Stopwatch<'_> {
        Stopwatch { disk: self, number: self.history.lock().begin(access, Instant::now()) }
    }

    /// Times a read that somebody has asked for, unless too many wait for a sick disk.
    ///
    /// # Errors
    /// `ResourceBusy`.
    pub fn admit_read(&self) -> io::Result<Stopwatch<'_>> {
        if self.is_sick() && self.history.lock().waiting.len() >= WAITING_MAX {
            return Err(io::Error::new(io::ErrorKind::ResourceBusy, "too many reads wait for a slow disk of the node"));
        }
        Ok(self.time(Access::Read))
    }

    /// How long the oldest unfinished operation has waited.
    pub fn longest_wait(&self) -> Duration {
        self.history.lock().waiting.values().next().map_or(Duration::ZERO, |oldest| oldest.since.elapsed())
    }

    /// See the table above.
    pub fn hangs(&self) -> bool {
        self.longest_wait() >= HANG.get()
    }

    /// Whether it is slow or hangs.
    pub fn is_sick(&self) -> bool {
        self.is_sick.load(Ordering::Relaxed)
    }

    /// Whether it lags, is slow or hangs.
    pub fn lags(&self) -> bool {
        let history = self.history.lock();
        let oldest_read = history.waiting.values().find(|operation| operation.access == Access::Read);
        self.is_sick() || oldest_read.is_some_and(|read| read.since.elapsed() >= LAG)
    }

    /// Returns when a reader that begins now had better ask another replica.
    pub async fn until_overdue(&self) {
        // A browser sends six requests at a time, so the waits add up. This one is enough for what is in memory.
        if !self.is_sick() {
            sleep(POLL_INTERVAL).await;
        }
        while !self.lags() {
            sleep(POLL_INTERVAL).await;
        }
    }

    /// Keeps `turn`, which the node's disks share, until `work` ends or this disk is sick.
    pub async fn holding<T>(&self, turn: impl Sized, work: impl Future<Output = T>) -> T {
        let mut work = Box::pin(work);
        while !self.is_sick() {
            if let Ok(done) = tokio::time::timeout(SLOW_READ, &mut work).await {
                return done;
            }
        }
        drop(turn);
        work.await
    }

    /// Adds what is wrong with its speed to the last check of its folder.
    pub fn add_finding(&self, checked: Option<Aged<DiskHealth>>) -> Option<Aged<DiskHealth>> {
        let Some(finding) = self.finding() else { return checked };
        let mut value = checked.map(|checked| checked.value).unwrap_or_default();
        value.fault.get_or_insert(finding);
        Some(Aged { age_ms: 0, value })
    }

    /// Judges the disk anew. What is wrong completes a sentence that begins with the folder.
    pub fn finding(&self) -> Option<String> {
        let finding = self.history.lock().finding(Instant::now());
        self.is_sick.store(finding.is_some(), Ordering::Relaxed);
        finding
    }
}

impl History {
    fn begin(&mut self, access: Access, now: Instant) -> u64 {
        let alone = if access == Access::Read { SLOW_READ } else { SLOW_WRITE };
        let allowed = alone + SEEK * self.waiting.len() as u32;
        self.begun += 1;
        self.waiting.insert(self.begun, Operation { access, since: now, allowed });
        self.begun
    }

    fn end(&mut self, number: u64, now: Instant) {
        let Some(operation) = self.waiting.remove(&number) else { return };
        if now - operation.since < operation.allowed {
            return;
        }
        match self.last_slow {
            // Those that have waited together, as in a process that was paused, count once.
            Some((_, ended)) if operation.since < ended => return,
            Some((_, ended)) if now - ended < MEMORY.get() => self.slow_count += 1,
            _ => self.slow_count = 1,
        }
        self.last_slow = Some((operation, now));
    }

    fn finding(&self, now: Instant) -> Option<String> {
        let name = |access| match access {
            Access::Read => "read",
            Access::Write => "write",
            Access::Test => "test",
        };
        if let Some(oldest) = self.waiting.values().next()
            && now - oldest.since >= HANG.get()
        {
            return Some(format!("has not finished a {} in {} s", name(oldest.access), (now - oldest.since).as_secs()));
        }
        let (last, ended) = self.last_slow?;
        if self.slow_count < SLOW_COUNT || now - ended >= MEMORY.get() {
            return None;
        }
        Some(format!("is slow: a {} has taken {:.1} s", name(last.access), (ended - last.since).as_secs_f32()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the history and the end of rounds of reads that begin together.
    fn read(rounds: u32, together: usize, took: impl Fn(u32) -> Duration) -> (History, Instant) {
        let mut history = History::default();
        let mut now = Instant::now();
        for _ in 0..rounds {
            let start = now;
            let numbers: Vec<_> = (0..together).map(|_| history.begin(Access::Read, start)).collect();
            for (position, number) in (1..).zip(numbers) {
                now = start + took(position);
                history.end(number, now);
            }
        }
        (history, now)
    }

    #[test]
    fn a_disk_is_slow_until_it_has_been_quick_for_a_while() {
        let (history, now) = read(3, 1, |_| Duration::from_secs(5));
        assert_eq!(history.finding(now).unwrap(), "is slow: a read has taken 5.0 s");
        assert_eq!(history.finding(now + MEMORY.get()), None);
    }

    #[test]
    fn neither_one_pause_nor_a_long_queue_is_slowness() {
        for (history, now) in [read(1, 50, |_| Duration::from_secs(8)), read(9, 120, |position| position * SEEK / 2)] {
            assert_eq!(history.finding(now), None);
        }
    }

    #[test]
    fn an_operation_counts_before_it_ends() {
        let (mut history, now) = read(1, 1, |_| SEEK);
        history.begin(Access::Write, now);
        assert_eq!(history.finding(now + HANG.get()).unwrap(), "has not finished a write in 10 s");
    }
}
