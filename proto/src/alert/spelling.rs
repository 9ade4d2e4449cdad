//! How an alert is spelt in JSON and in the cluster state.
//!
//! Both have only 13 broad kinds. Any other kind is written as the nearest of these, and its topic begins the subject:
//! a failed schedule is `upload_check_failing` with the subject `schedule of nightly`.

use super::{Alert, AlertKind, AlertState};
use crate::Timestamp;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The kind of fault. The most urgent comes first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[schemars(rename = "AlertKind")]
enum BroadKind {
    /// A coordinator cannot reach a majority of the coordinators.
    NoLeader,
    /// A coordinator does not respond.
    CoordinatorDown,
    /// A node does not respond and is not in maintenance.
    NodeDown,
    /// A node has damaged replicas that it could not repair.
    DamagedReplicas,
    /// Materials have fewer replicas than their population or, with the subject `placement`, too close together.
    MissingReplicas,
    /// A node's disk usage is above the threshold.
    DiskUsage,
    /// A node's disk will soon be full at the recent rate.
    DiskForecast,
    /// Copying to or from an archive fails.
    ArchiveFailing,
    /// The virus scanner or another upload check gives no result.
    UploadCheckFailing,
    /// The keys of an identity provider cannot be fetched.
    IdentityProviderUnreachable,
    /// A server's certificate expires soon or has expired.
    CertificateExpiring,
    /// A server's clock differs from most others.
    ClockSkew,
    /// The last backup is too old.
    BackupTooOld,
}

impl BroadKind {
    /// Returns the kind that it stands for if the subject names no other.
    const fn own_kind(self) -> AlertKind {
        match self {
            Self::NoLeader => AlertKind::NoLeader,
            Self::CoordinatorDown => AlertKind::CoordinatorDown,
            Self::NodeDown => AlertKind::NodeDown,
            Self::DamagedReplicas => AlertKind::DamagedReplicas,
            Self::MissingReplicas => AlertKind::MissingReplicas,
            Self::DiskUsage => AlertKind::DiskUsage,
            Self::DiskForecast => AlertKind::DiskForecast,
            Self::ArchiveFailing => AlertKind::ArchiveFailing,
            Self::UploadCheckFailing => AlertKind::UploadCheckFailing,
            Self::IdentityProviderUnreachable => AlertKind::IdentityProviderUnreachable,
            Self::CertificateExpiring => AlertKind::CertificateExpiring,
            Self::ClockSkew => AlertKind::ClockSkew,
            Self::BackupTooOld => AlertKind::BackupTooOld,
        }
    }
}

impl AlertKind {
    const ALL: [Self; 39] = [
        Self::NoLeader,
        Self::UnreadableFiles,
        Self::CoordinatorDown,
        Self::LogBehind,
        Self::LookupsFailing,
        Self::NodeDown,
        Self::ConnectionsExhausted,
        Self::DamagedReplicas,
        Self::ScrubOverdue,
        Self::UnsignedDescriptions,
        Self::MissingReplicas,
        Self::Misplaced,
        Self::UnknownFiles,
        Self::ReviewOpen,
        Self::SecondSiteBehind,
        Self::IntakeFailing,
        Self::DicomStuck,
        Self::DiskUsage,
        Self::DiskFailing,
        Self::WrongBytes,
        Self::DiskForecast,
        Self::AcceptedWithOneCopy,
        Self::TrashGaveWay,
        Self::ArchiveFailing,
        Self::SourceFailing,
        Self::AuditLogFailing,
        Self::UploadCheckFailing,
        Self::RecipientFailing,
        Self::ScheduleFailing,
        Self::RunsStuck,
        Self::InstallationFailing,
        Self::UpkeepFailing,
        Self::IdentityProviderUnreachable,
        Self::CertificateExpiring,
        Self::SecretDiffers,
        Self::NodeSecrets,
        Self::AuthenticationOff,
        Self::ClockSkew,
        Self::BackupTooOld,
    ];

    const fn spelling(self) -> (&'static str, BroadKind) {
        match self {
            Self::NoLeader => ("leader", BroadKind::NoLeader),
            Self::UnreadableFiles => ("unreadable", BroadKind::MissingReplicas),
            Self::CoordinatorDown => ("coordinator", BroadKind::CoordinatorDown),
            Self::LogBehind => ("log", BroadKind::CoordinatorDown),
            Self::LookupsFailing => ("lookups", BroadKind::CoordinatorDown),
            Self::NodeDown => ("node", BroadKind::NodeDown),
            Self::ConnectionsExhausted => ("connections", BroadKind::NodeDown),
            Self::DamagedReplicas => ("files", BroadKind::DamagedReplicas),
            Self::ScrubOverdue => ("scrub", BroadKind::DamagedReplicas),
            Self::UnsignedDescriptions => ("descriptions", BroadKind::DamagedReplicas),
            Self::MissingReplicas => ("replicas", BroadKind::MissingReplicas),
            Self::AcceptedWithOneCopy => ("one_copy", BroadKind::MissingReplicas),
            Self::Misplaced => ("placement", BroadKind::MissingReplicas),
            Self::UnknownFiles => ("unknown_files", BroadKind::MissingReplicas),
            Self::ReviewOpen => ("review", BroadKind::MissingReplicas),
            Self::SecondSiteBehind => ("second_site", BroadKind::MissingReplicas),
            Self::IntakeFailing => ("intake", BroadKind::MissingReplicas),
            Self::DicomStuck => ("dicom", BroadKind::MissingReplicas),
            Self::DiskUsage => ("room", BroadKind::DiskUsage),
            Self::DiskFailing => ("disk", BroadKind::DiskUsage),
            Self::WrongBytes => ("wrong_bytes", BroadKind::DiskUsage),
            Self::DiskForecast => ("disk_forecast", BroadKind::DiskForecast),
            Self::TrashGaveWay => ("trash", BroadKind::DiskUsage),
            Self::ArchiveFailing => ("archive", BroadKind::ArchiveFailing),
            Self::SourceFailing => ("source", BroadKind::ArchiveFailing),
            Self::AuditLogFailing => ("audit_log", BroadKind::ArchiveFailing),
            Self::UploadCheckFailing => ("upload_check", BroadKind::UploadCheckFailing),
            Self::RecipientFailing => ("recipient", BroadKind::UploadCheckFailing),
            Self::ScheduleFailing => ("schedule", BroadKind::UploadCheckFailing),
            Self::RunsStuck => ("runs", BroadKind::UploadCheckFailing),
            Self::InstallationFailing => ("installation", BroadKind::UploadCheckFailing),
            Self::UpkeepFailing => ("upkeep", BroadKind::UploadCheckFailing),
            Self::IdentityProviderUnreachable => ("identity_provider", BroadKind::IdentityProviderUnreachable),
            Self::CertificateExpiring => ("certificate", BroadKind::CertificateExpiring),
            Self::SecretDiffers => ("secret", BroadKind::CertificateExpiring),
            Self::NodeSecrets => ("node_secrets", BroadKind::CertificateExpiring),
            Self::AuthenticationOff => ("authentication", BroadKind::CertificateExpiring),
            Self::ClockSkew => ("clock", BroadKind::ClockSkew),
            Self::BackupTooOld => ("backup", BroadKind::BackupTooOld),
        }
    }

    /// Returns its name in the evidence, such as `schedule`.
    pub const fn topic(self) -> &'static str {
        self.spelling().0
    }

    /// Returns the kind of alert that failed evidence raises. The topics of hints have none.
    pub fn of_topic(topic: &str) -> Option<Self> {
        if topic == "archive_transfers" {
            return Some(Self::ArchiveFailing);
        }
        Self::ALL.into_iter().find(|kind| kind.topic() == topic)
    }

    /// Returns the key in the cluster state of the alert about `subject`.
    pub fn key(self, subject: &str) -> String {
        serde_json::json!(self.write(subject)).to_string()
    }

    fn write(self, subject: &str) -> (BroadKind, String) {
        let (topic, broad) = self.spelling();
        if broad.own_kind() == self {
            return (broad, subject.to_owned());
        }
        let words = topic.replace('_', " ");
        if subject.is_empty() { (broad, words) } else { (broad, format!("{words} of {subject}")) }
    }

    /// The reverse of [`Self::write`]. An unknown topic stays in the subject, so that the key does not change.
    fn read(broad: BroadKind, written: String) -> (Self, String) {
        let (words, subject) = written.split_once(" of ").unwrap_or((&written, ""));
        if let Some(kind) = Self::of_topic(&words.replace(' ', "_"))
            && kind.write(subject) == (broad, written.clone())
        {
            return (kind, subject.to_owned());
        }
        (broad.own_kind(), written)
    }
}

/// A problem and its remedy.
#[derive(Serialize, Deserialize, JsonSchema)]
#[schemars(inline)]
pub(super) struct SentAlert {
    /// The kind of fault.
    kind: BroadKind,
    /// The affected server, archive or identity provider. Empty for the whole cluster.
    subject: String,
    /// The problem, in one sentence.
    summary: String,
    /// The recommended action.
    remedy: String,
    /// When it was first noticed.
    since: Timestamp,
    /// Whether it has begun or is about to end.
    state: AlertState,
    /// What is wrong, named as in the evidence, such as `schedule`. Several topics share one `kind`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    topic: Option<String>,
}

impl From<Alert> for SentAlert {
    fn from(Alert { kind, subject, summary, remedy, since, state }: Alert) -> Self {
        let topic = Some(kind.topic().to_owned());
        let (kind, subject) = kind.write(&subject);
        Self { kind, subject, summary, remedy, since, state, topic }
    }
}

impl From<SentAlert> for Alert {
    fn from(SentAlert { kind, subject, summary, remedy, since, state, topic: _ }: SentAlert) -> Self {
        let (kind, subject) = AlertKind::read(kind, subject);
        Self { kind, subject, summary, remedy, since, state }
    }
}

/// An alert in the log and in the cluster state, which do not repeat its topic.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(into = "SentAlert")]
pub struct StoredAlert(pub Alert);

impl From<StoredAlert> for SentAlert {
    fn from(stored: StoredAlert) -> Self {
        Self { topic: None, ..stored.0.into() }
    }
}

impl StoredAlert {
    /// For `#[serde(serialize_with)]` on a stored field of the type [`Alert`].
    pub fn serialize_field<S: serde::Serializer>(alert: &Alert, serializer: S) -> Result<S::Ok, S::Error> {
        Self(alert.clone()).serialize(serializer)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::{from_value, json};

    fn alert(kind: AlertKind, subject: &str) -> Alert {
        Alert {
            kind,
            subject: subject.to_owned(),
            summary: String::new(),
            remedy: String::new(),
            since: Timestamp::from_millis(0),
            state: AlertState::Active,
        }
    }

    #[test]
    fn a_failed_schedule_keeps_its_json_and_its_key() {
        let alert = alert(AlertKind::ScheduleFailing, "end of day");
        let mut expected = json!({
            "kind": "upload_check_failing", "subject": "schedule of end of day", "summary": "", "remedy": "",
            "since": alert.since, "state": "active",
        });
        assert_eq!(json!(StoredAlert(alert.clone())), expected);
        expected["topic"] = json!("schedule");
        assert_eq!(json!(alert), expected);
        assert_eq!(alert.kind.key(&alert.subject), r#"["upload_check_failing","schedule of end of day"]"#);
    }

    #[test]
    fn every_kind_is_read_as_it_was_written() {
        for kind in AlertKind::ALL {
            for subject in ["", "node n-1", "n-1 /srv/first of two"] {
                let stored = StoredAlert(alert(kind, subject));
                assert_eq!(from_value::<StoredAlert>(json!(stored)).unwrap(), stored);
                assert_eq!(from_value::<Alert>(json!(stored.0)).unwrap(), stored.0);
            }
        }
    }

    #[test]
    fn an_alert_with_an_unknown_topic_keeps_its_key() {
        let (kind, subject) = AlertKind::read(BroadKind::MissingReplicas, "weather of annex".to_owned());
        assert_eq!(kind.key(&subject), r#"["missing_replicas","weather of annex"]"#);
    }
}
