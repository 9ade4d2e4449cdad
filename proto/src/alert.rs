//! Problems that need an administrator: `GET /v1/alerts`.

mod spelling;

pub use spelling::StoredAlert;

use crate::{Timestamp, evidence::Evidence};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The kind of fault. The most urgent comes first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum AlertKind {
    /// A coordinator cannot reach a majority of the coordinators.
    NoLeader,
    /// No running node has a replica of some materials.
    UnreadableFiles,
    /// A coordinator does not respond.
    CoordinatorDown,
    /// A coordinator applies the leader's changes late.
    LogBehind,
    /// The lookup of a server's name fails or is slow.
    LookupsFailing,
    /// A node does not respond and is not in maintenance.
    NodeDown,
    /// A server has as many connections as it may have.
    ConnectionsExhausted,
    /// A node has damaged replicas that it could not repair.
    DamagedReplicas,
    /// A node's periodic read of its replicas is overdue.
    ScrubOverdue,
    /// A node has descriptions that the coordinators have not signed.
    UnsignedDescriptions,
    /// Materials have fewer replicas than their population.
    MissingReplicas,
    /// Replicas are too close together.
    Misplaced,
    /// Nodes have files that the cluster does not know.
    UnknownFiles,
    /// A restore awaits its review.
    ReviewOpen,
    /// The copy at a second site is behind.
    SecondSiteBehind,
    /// New files do not get through their intake.
    IntakeFailing,
    /// Received DICOM instances are not stored as a slide.
    DicomStuck,
    /// A disk's usage is above the threshold.
    DiskUsage,
    /// A server's disk fails or lacks its data.
    DiskFailing,
    /// A node's disk has returned wrong bytes of several replicas.
    WrongBytes,
    /// A node's disk will soon be full at the recent rate.
    DiskForecast,
    /// Uploads were acknowledged with one copy, because no other node could take them.
    AcceptedWithOneCopy,
    /// Files that people had deleted have left the trash early, for lack of room.
    TrashGaveWay,
    /// Copying to or from an archive fails.
    ArchiveFailing,
    /// No node can read a source.
    SourceFailing,
    /// Old entries of the audit log cannot be stored.
    AuditLogFailing,
    /// The virus scanner or another upload check gives no result.
    UploadCheckFailing,
    /// Messages to a recipient fail.
    RecipientFailing,
    /// A schedule cannot start its batches, or all its runs fail.
    ScheduleFailing,
    /// Runs wait for a kind of node that the cluster does not have.
    RunsStuck,
    /// The installation of a pipeline fails.
    InstallationFailing,
    /// A periodic job of the leader fails.
    UpkeepFailing,
    /// The keys of an identity provider cannot be fetched.
    IdentityProviderUnreachable,
    /// A server's certificate expires soon or has expired.
    CertificateExpiring,
    /// The cluster's secret differs between servers, or is being changed.
    SecretDiffers,
    /// A node's access to the cluster's secret needs attention.
    NodeSecrets,
    /// Authentication has been turned off.
    AuthenticationOff,
    /// A server's clock differs from most others.
    ClockSkew,
    /// The last backup is too old.
    BackupTooOld,
}

/// An alert begins and ends after a delay, so that brief problems send no message.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum AlertState {
    /// The problem is new. No message has been sent.
    Pending,
    /// The problem has lasted longer than the delay.
    Active,
    /// The problem has recently disappeared.
    Ending,
}

/// A problem and its remedy.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(from = "spelling::SentAlert", into = "spelling::SentAlert")]
pub struct Alert {
    /// The kind of fault.
    pub kind: AlertKind,
    /// The affected server, archive or identity provider. Empty for the whole cluster.
    pub subject: String,
    /// The problem, in one sentence.
    pub summary: String,
    /// The recommended action.
    pub remedy: String,
    /// When it was first noticed.
    pub since: Timestamp,
    /// Whether it has begun or is about to end.
    pub state: AlertState,
}

/// `GET /v1/alerts`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Alerts {
    /// The most urgent first. Empty if all is well.
    pub items: Vec<Alert>,
    /// Number of addresses and webhooks that get a message.
    pub recipients: usize,
    /// When the last backup was downloaded.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub backup_at: Option<Timestamp>,
    /// Everything that was checked, the most urgent first.
    #[serde(default)]
    pub evidence: Vec<Evidence>,
}
