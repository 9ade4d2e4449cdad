//! Turns the record of a background job into evidence.

use crate::{
    answers::alerts::check::Check,
    data::records::background::{Job, JobKind, JobRecord, Severity},
};
use microtome_proto::{Timestamp, evidence::Evidence};

/// Greylisting ends well within this.
const PAUSE_MAX_MS: u64 = 30 * 60_000;

impl Job {
    pub fn alert_key(&self) -> String {
        self.kind.alert_kind().key(&self.subject)
    }
}

impl JobRecord {
    pub fn evidence(&self, at: Timestamp) -> Evidence {
        let Job { kind, subject, title } = &self.job;
        let check = Check::new(kind.topic(), subject, self.tried_at());
        let given_up =
            if self.given_up > 0 { format!(". Messages given up: {}", self.given_up) } else { String::new() };
        let Some((failed_at, failure)) = &self.last_failure else {
            if self.succeeded_at.is_none() {
                return check.not_set_up(format!("{title} has not been tried"), "Run 'microtome cluster test'.");
            }
            return check.good(format!("{title} works"));
        };
        let reason = &failure.reason;
        let Some(since) = self.failing_since else {
            return check.good(format!("{title} works. It last failed at {failed_at}: {reason}{given_up}"));
        };
        let worked = self.succeeded_at.map(|at| format!(". It last worked at {at}")).unwrap_or_default();
        let summary = format!("{title} fails: {reason}{given_up}{worked}");
        match failure.severity {
            Severity::Hint if matches!(kind, JobKind::Schedule) => {
                check.not_set_up(reason, "'microtome runs ls' says why.")
            }
            Severity::Hint => check.not_set_up(reason, "See the manual's logins.md."),
            Severity::Pause if at.millis_since(since) < PAUSE_MAX_MS => {
                check.awaited(format!("{title} is delayed: {reason}"))
            }
            Severity::Doubt => check.unknown(summary, kind.remedy()),
            Severity::Fault | Severity::Pause => check.failed(summary, kind.remedy()),
        }
    }
}
