//! Builds evidence.

use microtome_proto::{
    Timestamp,
    evidence::{Evidence, EvidenceState},
};

/// Evidence that lacks only its result.
#[derive(Clone, Copy)]
pub(crate) struct Check<'a> {
    topic: &'a str,
    subject: &'a str,
    seen_at: Option<Timestamp>,
}

impl<'a> Check<'a> {
    pub(crate) fn new(topic: &'a str, subject: &'a str, seen_at: impl Into<Option<Timestamp>>) -> Self {
        Self { topic, subject, seen_at: seen_at.into() }
    }

    pub(crate) fn good(self, summary: impl Into<String>) -> Evidence {
        self.with(EvidenceState::Good, summary.into(), "")
    }

    pub(crate) fn failed(self, summary: impl Into<String>, remedy: &str) -> Evidence {
        self.with(EvidenceState::Failed, summary.into(), remedy)
    }

    /// Becomes an alert if it lasts.
    pub(crate) fn unknown(self, summary: impl Into<String>, remedy: &str) -> Evidence {
        self.with(EvidenceState::Unknown, summary.into(), remedy)
    }

    /// Unknown, but never an alert: the cause is planned, passes by itself, or has an alert of its own.
    pub(crate) fn awaited(self, summary: impl Into<String>) -> Evidence {
        self.unknown(summary, "")
    }

    pub(crate) fn not_set_up(self, summary: impl Into<String>, remedy: &str) -> Evidence {
        self.with(EvidenceState::NotSetUp, summary.into(), remedy)
    }

    fn with(self, state: EvidenceState, summary: String, remedy: &str) -> Evidence {
        let Self { topic, subject, seen_at } = self;
        Evidence {
            topic: topic.to_owned(),
            subject: subject.to_owned(),
            state,
            seen_at,
            summary,
            remedy: remedy.to_owned(),
        }
    }
}

/// Pending work is counted up to this number, because an index can grow as large as the cluster's contents.
pub const COUNT_MAX: usize = 10_000;
