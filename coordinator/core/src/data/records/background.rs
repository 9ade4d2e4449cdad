//! Background jobs, and what is remembered of them.

use crate::data::encoding::tables::table;
use microtome_proto::{ScheduleId, Timestamp, alert::AlertKind};
use serde::{Deserialize, Serialize};

/// Other people's servers write the reasons.
const REASON_CHARS_MAX: usize = 1_000;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum JobKind {
    Recipient,
    /// The messages that the webhook of a space will never get.
    LostMessages,
    Schedule,
    IdentityProvider,
    Intake,
    Installation,
    AuditLog,
    Upkeep,
}

impl JobKind {
    pub const fn topic(self) -> &'static str {
        self.alert_kind().topic()
    }

    pub(crate) const fn alert_kind(self) -> AlertKind {
        match self {
            Self::Recipient | Self::LostMessages => AlertKind::RecipientFailing,
            Self::Schedule => AlertKind::ScheduleFailing,
            Self::IdentityProvider => AlertKind::IdentityProviderUnreachable,
            Self::Intake => AlertKind::IntakeFailing,
            Self::Installation => AlertKind::InstallationFailing,
            Self::AuditLog => AlertKind::AuditLogFailing,
            Self::Upkeep => AlertKind::UpkeepFailing,
        }
    }

    /// Whether the cluster state keeps its record, because a new leader would not find its failure at once.
    pub const fn is_stored(self) -> bool {
        matches!(self, Self::Recipient | Self::Schedule | Self::IdentityProvider)
    }

    pub(crate) const fn remedy(self) -> &'static str {
        match self {
            Self::Recipient => {
                "Correct it under [alerts] or [messages], or at the other side, and run 'microtome cluster test'. For an address that a user has given, add --forget."
            }
            Self::LostMessages => {
                "Have the recipient compare its records with the files of the space. Then run 'microtome cluster test --forget'."
            }
            Self::Schedule => {
                "Remove the cause, upon which it goes on. Otherwise delete it with 'microtome schedules rm', and have somebody with the rights make it anew."
            }
            Self::IdentityProvider => {
                "Compare the provider's settings with [login] or [[auth.providers]], and run 'microtome cluster test'."
            }
            Self::Intake => {
                "Check the disks, load and logs of the nodes that store it. Move urgent slides to their case by hand."
            }
            Self::Installation => "Remove it with 'microtome pipelines rm', and install a corrected package.",
            Self::AuditLog => {
                "Start nodes, free disk space, or let the upload check accept audit-*.jsonl. No entry is lost, but the cluster state grows."
            }
            Self::Upkeep => "See the leading coordinator's log.",
        }
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Job {
    pub kind: JobKind,
    /// Unique within its kind, and without secrets.
    pub subject: String,
    /// Begins a sentence that goes on with "works" or "fails".
    pub title: String,
}

impl Job {
    pub fn new(kind: JobKind, subject: impl Into<String>, title: impl Into<String>) -> Self {
        Self { kind, subject: subject.into(), title: title.into() }
    }

    pub fn upkeep(title: &str) -> Self {
        Self::new(JobKind::Upkeep, title.to_lowercase(), title)
    }

    pub fn schedule(id: &ScheduleId, name: &str) -> Self {
        Self::new(JobKind::Schedule, id.as_str(), format!("The schedule '{name}' ({id})"))
    }

    pub fn key(&self) -> String {
        format!("{} {}", self.kind.topic(), self.subject)
    }
}

/// What a failure means for `status`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Severity {
    /// A problem at once.
    Fault,
    /// An alert if it lasts. The next round may succeed.
    Doubt,
    /// The other side has asked for patience.
    Pause,
    /// Worth knowing, and perhaps intended. Its reason is a whole sentence.
    Hint,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Failure {
    pub severity: Severity,
    pub reason: String,
    /// The other side wants no request before this.
    pub retry_at: Option<Timestamp>,
}

impl Failure {
    pub fn new(severity: Severity, reason: impl std::fmt::Display) -> Self {
        let words = reason.to_string().replace(char::is_control, " ");
        Self {
            severity,
            reason: words.trim_end_matches([' ', '.']).chars().take(REASON_CHARS_MAX).collect(),
            retry_at: None,
        }
    }

    pub fn fault(reason: impl std::fmt::Display) -> Self {
        Self::new(Severity::Fault, reason)
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct JobRecord {
    pub job: Job,
    pub succeeded_at: Option<Timestamp>,
    pub last_failure: Option<(Timestamp, Failure)>,
    /// `None` after a success. Times cannot tell that, because a clock may have been wrong.
    pub failing_since: Option<Timestamp>,
    /// Messages that were given up since the last failures began.
    pub given_up: u64,
}

impl JobRecord {
    pub const fn new(job: Job) -> Self {
        Self { job, succeeded_at: None, last_failure: None, failing_since: None, given_up: 0 }
    }

    pub fn note(&mut self, at: Timestamp, outcome: Result<(), Failure>) {
        let Err(failure) = outcome else {
            self.succeeded_at = Some(at);
            self.failing_since = None;
            return;
        };
        if self.failing_since.is_none() {
            self.failing_since = Some(at);
            self.given_up = 0;
        }
        self.last_failure = Some((at, failure));
    }

    /// Returns the failure that no success has followed.
    pub fn failure(&self) -> Option<&Failure> {
        self.failing_since.and(self.last_failure.as_ref()).map(|(_, failure)| failure)
    }

    pub fn failed_at(&self) -> Option<Timestamp> {
        self.last_failure.as_ref().map(|(at, _)| *at)
    }

    pub fn tried_at(&self) -> Option<Timestamp> {
        if self.failing_since.is_some() { self.failed_at() } else { self.succeeded_at }
    }
}

table!(
    /// By [`Job::key`].
    JobRecords, 0x92, String => JobRecord,
    |key| key.as_bytes().to_vec(),
    |bytes| String::from_utf8(bytes.to_vec()).ok(),
    deleted_with: Nothing("the leader removes it with its job"),
    events: READ_ON_DEMAND,
    search: NOT_SEARCHED,
    recovery: MADE_ANEW,
    second_site: OF_THIS_CLUSTER,
    erasure: No("it ends with its cause"),
);
