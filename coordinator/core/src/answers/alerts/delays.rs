//! Delays the beginning and the end of alerts, so that a brief problem sends no message, and one that keeps returning sends two.

use crate::data::{commands::alerts::AlertCommand, records::alerts::alert_key};
use microtome_proto::{
    Timestamp,
    alert::{Alert, AlertKind, AlertState},
};
use std::collections::{BTreeMap, BTreeSet};

/// A problem is remembered until it has been gone for this many delays.
const MEMORY_DELAYS: u64 = 10;
/// A problem that has begun this often keeps returning.
const EPISODES_MIN: u32 = 3;

/// The recent course of each problem. Each leader starts anew.
#[derive(Debug, Default)]
pub struct AlertDelays(BTreeMap<String, Course>);

/// Its times are monotonic.
#[derive(Debug)]
struct Course {
    since: Timestamp,
    /// When it last came back after a pause.
    returned_at: Option<Timestamp>,
    is_present: bool,
    /// When it last began or went.
    changed_ms: u64,
    /// The length of its earlier episodes, up to the last look at each.
    earlier_ms: u64,
    seen_ms: u64,
    episodes: u32,
    /// Whether it has come back although its alert had ended.
    has_relapsed: bool,
    was_resolved: bool,
}

impl AlertDelays {
    /// Returns the keys of the problems that were gone at the last check.
    pub fn gone(&self) -> BTreeSet<String> {
        self.0.iter().filter(|(_, course)| !course.is_present).map(|(key, _)| key.clone()).collect()
    }

    /// Compares the current problems with the active alerts. Returns all alerts to show, and the commands that are due.
    pub(crate) fn compare(
        &mut self,
        problems: Vec<Alert>,
        mut active: BTreeMap<String, Alert>,
        now_ms: u64,
        delay_ms: u64,
        to: &[String],
    ) -> (Vec<Alert>, Vec<AlertCommand>) {
        let mut earlier = std::mem::take(&mut self.0);
        let mut alerts = Vec::new();
        let mut commands = Vec::new();
        for mut problem in problems {
            let key = alert_key(&problem);
            if let Some(paused) = earlier.get_mut(&key).filter(|course| !course.is_present) {
                paused.returned_at = Some(problem.since);
            }
            let mut course = earlier.remove(&key).unwrap_or_else(|| Course::new(problem.since, now_ms));
            course.see(problem.since, now_ms);
            if let Some(stored) = active.remove(&key) {
                problem.since = stored.since;
                problem.state = AlertState::Active;
            } else {
                problem.since = course.since;
                if course.needs_alert(problem.kind, delay_ms) {
                    let mut alert = Alert { state: AlertState::Active, ..problem.clone() };
                    if course.episodes >= EPISODES_MIN {
                        alert.summary += ", again and again";
                    }
                    commands.push(AlertCommand::Begin { alert, to: to.to_vec() });
                }
            }
            problem.since = course.returned_at.unwrap_or(problem.since);
            alerts.push(problem);
            self.0.insert(key, course);
        }
        earlier.values_mut().for_each(|course| course.miss(now_ms));
        let memory_ms = delay_ms.saturating_mul(MEMORY_DELAYS);
        for (key, stored) in active {
            let course = earlier.entry(key.clone()).or_insert_with(|| Course::new(stored.since, now_ms));
            let quiet_ms = if course.episodes >= EPISODES_MIN || course.has_relapsed { memory_ms } else { delay_ms };
            if now_ms - course.changed_ms >= quiet_ms {
                *course = Course { was_resolved: true, ..Course::new(stored.since, course.changed_ms) };
                commands.push(AlertCommand::End { key, to: to.to_vec() });
            }
            alerts.push(Alert { state: AlertState::Ending, ..stored });
        }
        self.0.extend(earlier.into_iter().filter(|(_, course)| now_ms - course.changed_ms < memory_ms));
        alerts.sort_by_key(|alert| (alert.state == AlertState::Ending, alert.kind));
        (alerts, commands)
    }
}

impl Course {
    const fn new(since: Timestamp, now_ms: u64) -> Self {
        Self {
            since,
            returned_at: None,
            is_present: false,
            changed_ms: now_ms,
            earlier_ms: 0,
            seen_ms: now_ms,
            episodes: 0,
            has_relapsed: false,
            was_resolved: false,
        }
    }

    const fn see(&mut self, at: Timestamp, now_ms: u64) {
        self.seen_ms = now_ms;
        if self.is_present {
            return;
        }
        if self.episodes == 0 {
            self.since = at;
        }
        self.is_present = true;
        self.changed_ms = now_ms;
        self.episodes += 1;
        self.has_relapsed = self.was_resolved;
    }

    const fn miss(&mut self, now_ms: u64) {
        if self.is_present {
            self.earlier_ms += self.seen_ms - self.changed_ms;
            self.is_present = false;
            self.changed_ms = now_ms;
        }
    }

    /// A server that keeps failing is a problem however soon it is back.
    fn needs_alert(&self, kind: AlertKind, delay_ms: u64) -> bool {
        let is_server = matches!(
            kind,
            AlertKind::NodeDown | AlertKind::CoordinatorDown | AlertKind::LogBehind | AlertKind::LookupsFailing
        );
        self.earlier_ms + self.seen_ms - self.changed_ms >= delay_ms || (is_server && self.episodes >= EPISODES_MIN)
    }
}
