//! Decides when a leader that sends nothing has failed.
//!
//! Time is counted in the follower's own ticks, so that a pause of the follower, or of a machine that both share, does not
//! count as the leader's silence.

use std::time::Duration;

/// The interval of heartbeats, and of [`SilenceDetector::tick`].
pub(super) const TICK: Duration = Duration::from_millis(100);
/// The shortest silence that counts as a failure.
pub(super) const SILENT_TICKS_MIN: u32 = 7;
/// The silence must also be this many times as long as the longest recent gap between messages of one leader.
const MARGIN: f64 = 4.0;
/// Caps the remembered gap, so that a long partition does not slow detection for a day.
const REMEMBERED_TICKS_MAX: u32 = 10;
/// The factor for each tick by which a silence is forgotten: by half in an hour.
const DECAY: f64 = 0.999_980_75;

#[derive(Debug, Default)]
pub(super) struct SilenceDetector {
    /// The term of the last message, and whether it came after the last tick.
    last_message: Option<(u64, bool)>,
    silent_ticks: u32,
    longest_silence: f64,
}

impl SilenceDetector {
    pub(super) fn message(&mut self, term: u64) {
        if self.last_message.is_some_and(|(last, _)| last == term) {
            self.longest_silence = self.longest_silence.max(self.silent_ticks.min(REMEMBERED_TICKS_MAX).into());
        }
        (self.last_message, self.silent_ticks) = (Some((term, true)), 0);
    }

    pub(super) fn tick(&mut self) {
        self.longest_silence *= DECAY;
        match &mut self.last_message {
            Some((_, is_new @ true)) => *is_new = false,
            Some(_) => self.silent_ticks = self.silent_ticks.saturating_add(1),
            None => {}
        }
    }

    pub(super) fn has_leader_failed(&self) -> bool {
        self.silent_ticks >= SILENT_TICKS_MIN && f64::from(self.silent_ticks) >= MARGIN * self.longest_silence
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use rand::{Rng as _, SeedableRng as _, rngs::StdRng};

    const TICKS_PER_DAY: u32 = 864_000;

    fn ticks_until_failure(detector: &mut SilenceDetector) -> u32 {
        let mut ticks = 0;
        while !detector.has_leader_failed() {
            detector.tick();
            ticks += 1;
        }
        ticks
    }

    /// Sends a heartbeat for each tick of a day. `delay_ms` gets the time of day from 0 to 1. A late heartbeat holds up
    /// the later ones, as in TCP. Returns the number of ticks at which the leader counted as failed.
    fn false_alarms(detector: &mut SilenceDetector, mut delay_ms: impl FnMut(f64) -> f64) -> u32 {
        let (mut ticks, mut alarms) = (0, 0);
        for sent in 0..TICKS_PER_DAY {
            let arrival_ms = f64::from(sent) * 100.0 + delay_ms(f64::from(sent) / f64::from(TICKS_PER_DAY));
            while f64::from(ticks) * 100.0 + 50.0 < arrival_ms {
                detector.tick();
                ticks += 1;
                alarms += u32::from(detector.has_leader_failed());
            }
            detector.message(1);
        }
        alarms
    }

    #[test]
    fn a_day_of_jitter_and_retransmissions_causes_no_election() {
        let (mut detector, mut rng) = (SilenceDetector::default(), StdRng::seed_from_u64(1));
        let delay_ms = |_| {
            let jitter = -10.0 * rng.random::<f64>().ln();
            // One packet in a thousand is lost, and one in ten of those again.
            match rng.random_range(0..10_000) {
                0 => jitter + 600.0,
                1..10 => jitter + 200.0,
                _ => jitter,
            }
        };
        assert_eq!(false_alarms(&mut detector, delay_ms), 0);
    }

    #[test]
    fn pauses_that_grow_with_the_load_are_tolerated_and_then_forgotten() {
        let (mut detector, mut rng) = (SilenceDetector::default(), StdRng::seed_from_u64(2));
        // About once a minute, for up to 1.5 s in the middle of the day.
        let delay_ms = |time: f64| {
            let load = (1.0 - (time - 0.4).abs() * 4.0).max(0.0);
            if rng.random_ratio(1, 600) { load * rng.random_range(0.0..1500.0) } else { 1.0 }
        };
        assert_eq!(false_alarms(&mut detector, delay_ms), 0);
        assert_eq!(ticks_until_failure(&mut detector), SILENT_TICKS_MIN + 1);
    }

    #[test]
    fn only_a_silence_that_the_same_leader_ends_makes_the_detector_more_patient() {
        let mut detector = SilenceDetector::default();
        for (term, ticks) in [(1, 8), (2, 8), (2, 29), (2, 41)] {
            detector.message(term);
            assert_eq!(ticks_until_failure(&mut detector), ticks);
        }
    }
}
