//! Lets viewers read first. The kernel's priorities would apply only with some schedulers, and not to ZFS or NFS.

use parking_lot::Mutex;
use std::{
    thread,
    time::{Duration, Instant},
};

/// A read that takes less has come from memory.
const DISK_WAIT_MIN: Duration = Duration::from_millis(1);
/// The requests for one screen arrive with gaps of up to a round trip.
const GAP: Duration = Duration::from_millis(60);
/// The longest pause of other work. It earns that time back while it runs, so it gets half of the time however many look.
const PAUSE_MAX: Duration = Duration::from_secs(1);
const POLL_INTERVAL: Duration = Duration::from_millis(5);

#[derive(Debug)]
pub(crate) struct RightOfWay {
    /// Whether the disk seeks.
    pub(crate) is_rotational: bool,
    traffic: Mutex<Traffic>,
}

#[derive(Debug, Default)]
struct Traffic {
    viewers_reading: usize,
    expects_viewer_until: Option<Instant>,
    /// The time that other work has paused, less the time that it has run since.
    debt: Duration,
    /// When other work last asked, and whether it had to pause.
    last_answer: Option<(Instant, bool)>,
}

impl Traffic {
    fn must_pause(&mut self, now: Instant) -> bool {
        match self.last_answer {
            Some((at, true)) => self.debt += now - at,
            Some((at, false)) => self.debt = self.debt.saturating_sub(now - at),
            None => {}
        }
        let pauses = self.debt < PAUSE_MAX && (self.viewers_reading > 0 || Some(now) < self.expects_viewer_until);
        self.last_answer = Some((now, pauses));
        pauses
    }
}

impl RightOfWay {
    pub(crate) fn new(is_rotational: bool) -> Self {
        Self { is_rotational, traffic: Mutex::default() }
    }

    /// Runs a viewer's read.
    pub(crate) fn go_first<T>(&self, read: impl FnOnce() -> T) -> T {
        self.traffic.lock().viewers_reading += 1;
        let (start, result) = (Instant::now(), read());
        let mut traffic = self.traffic.lock();
        traffic.viewers_reading -= 1;
        if start.elapsed() >= DISK_WAIT_MIN {
            traffic.expects_viewer_until = Some(Instant::now() + GAP);
        }
        result
    }

    /// Blocks while viewers use the disk.
    pub(crate) fn give_way(&self) {
        while self.traffic.lock().must_pause(Instant::now()) {
            thread::sleep(POLL_INTERVAL);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn pauses(traffic: &mut Traffic, start: Instant, milliseconds: std::ops::Range<u64>) -> usize {
        milliseconds.filter(|after| traffic.must_pause(start + Duration::from_millis(*after))).count()
    }

    #[test]
    fn other_work_pauses_for_a_screen_but_gets_half_of_a_busy_disk() {
        let (mut traffic, start) = (Traffic::default(), Instant::now());
        assert_eq!(pauses(&mut traffic, start, 0..100), 0);
        traffic.viewers_reading = 1;
        assert_eq!(pauses(&mut traffic, start, 100..1_100), 1_000);
        assert_eq!(pauses(&mut traffic, start, 1_100..11_100), 5_000);
    }

    #[test]
    fn the_disk_stays_free_between_the_reads_of_a_screen() {
        let (way, start) = (RightOfWay::new(true), Instant::now());
        way.go_first(|| thread::sleep(DISK_WAIT_MIN));
        way.give_way();
        assert!(start.elapsed() >= GAP);
    }
}
