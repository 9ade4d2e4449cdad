//! The cluster's identity, counters and origin.

use crate::data::{
    encoding::tables::{is_default, table},
    records::{deletions::GaveWay, listing::ScopesBuilt},
};
use microtome_proto::{ClusterId, Timestamp, cluster::Bandwidth};
use serde::{Deserialize, Serialize};

/// The cluster's identity, id counters and totals. There is one such record.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct MetaRecord {
    /// The cluster's id, once it is founded.
    pub cluster: Option<ClusterId>,
    pub name: String,
    /// Last node number issued. Counters only grow, so ids are never reused.
    pub node_last: u64,
    pub material_last: u64,
    pub run_last: u64,
    /// The last generation, of replicas and attempts alike.
    pub generation_last: u64,
    #[serde(skip_serializing_if = "is_default")]
    pub user_last: u64,
    #[serde(skip_serializing_if = "is_default")]
    pub team_last: u64,
    #[serde(skip_serializing_if = "is_default")]
    pub case_last: u64,
    #[serde(skip_serializing_if = "is_default")]
    pub pipeline_last: u64,
    #[serde(skip_serializing_if = "is_default")]
    pub batch_last: u64,
    #[serde(skip_serializing_if = "is_default")]
    pub schedule_last: u64,
    /// Notifications and notes.
    #[serde(skip_serializing_if = "is_default")]
    pub message_last: u64,
    #[serde(skip_serializing_if = "is_default")]
    pub announcement_last: u64,
    #[serde(skip_serializing_if = "is_default")]
    pub audit_last: u64,
    #[serde(skip_serializing_if = "is_default")]
    pub deletion_last: u64,
    /// After each erasure, every coordinator rewrites its folder.
    #[serde(skip_serializing_if = "is_default")]
    pub erasure_last: u64,
    /// Version of the token revocation list, incremented on each change.
    #[serde(skip_serializing_if = "is_default")]
    pub revoked_version: u64,
    /// Number of materials, excluding deleted ones and partial uploads.
    pub materials: u64,
    /// Their total size, not counting replication.
    pub bytes: u64,
    /// The protocol version of all coordinators. 0 until first raised, see [`MetaRecord::protocol`].
    #[serde(skip_serializing_if = "is_default")]
    pub raised_to: u32,
    /// When rebalancing started, if it is in progress.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub rebalancing_since: Option<Timestamp>,
    /// When the state was found to have been restored from an older version.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub restored_at: Option<Timestamp>,
    #[serde(skip_serializing_if = "is_default")]
    pub review: ReviewStage,
    /// Credentials from before this time were revoked in a review.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub revoked_before: Option<Timestamp>,
    /// How far the index [`crate::data::records::listing::InScope`] is built.
    #[serde(skip_serializing_if = "is_default")]
    pub scopes_built: ScopesBuilt,
    /// When tracking of user activity started.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub activity_followed_since: Option<Timestamp>,
    /// When the last backup was downloaded.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub backup_at: Option<Timestamp>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub backup_check: Option<BackupCheckRecord>,
    /// Number of users being removed with their files.
    #[serde(skip_serializing_if = "is_default")]
    pub users_removing: u64,
    #[serde(skip_serializing_if = "is_default")]
    pub bandwidth: Bandwidth,
    /// How long the trash keeps files, once a leader has recorded its setting.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub keep_deleted_s: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub gave_way: Option<GaveWay>,
    /// Like `gave_way`, but only for files that people had deleted.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub deleted_gave_way: Option<GaveWay>,
    /// When [stand-ins](crate::storage::trash::stand_ins) last made room for other work.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub stand_ins_dropped_at: Option<Timestamp>,
}

/// The review of the last restore.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ReviewStage {
    /// There was no restore, or one before protocol 8.
    #[default]
    Never,
    Waiting,
    Ended,
}

/// How long expiry is suspended after a restore that has no review.
const EXPIRY_SUSPENSION_MS: u64 = 7 * 86_400_000;

impl MetaRecord {
    /// Whether the state has gone back in time, and no administrator has looked at it. Nothing is deleted automatically then.
    pub fn awaits_review(&self) -> bool {
        self.review == ReviewStage::Waiting
    }

    pub(crate) fn begin_review(&mut self, at: Timestamp) {
        (self.restored_at, self.review) = (Some(at), ReviewStage::Waiting);
        // Servers ignore a list with a lower version than theirs, which may be from an earlier restore of the same backup.
        self.revoked_version = at.as_millis().unsigned_abs().max(self.revoked_version + 1);
    }

    pub(crate) fn suspends_expiry(&self, at: Timestamp) -> bool {
        self.awaits_review() || (self.review == ReviewStage::Never && self.was_restored_recently(at))
    }

    /// Returns the time before which links, key pairs, tokens, sessions and invitations do not work.
    pub fn credentials_from(&self) -> Option<Timestamp> {
        self.restored_at.filter(|_| self.awaits_review()).max(self.revoked_before)
    }

    pub fn was_restored_recently(&self, at: Timestamp) -> bool {
        self.restored_at.is_some_and(|restored_at| at < restored_at.plus_millis(EXPIRY_SUSPENSION_MS))
    }

    /// Returns the cluster's protocol version. Commands that need a higher one are not proposed.
    pub fn protocol(&self) -> u32 {
        self.raised_to.max(FIRST)
    }
}

table!(
    /// The single cluster-wide record.
    Meta, b'0', () => MetaRecord, |_key| Vec::new(), |bytes| bytes.is_empty().then_some(()),
    deleted_with: Nothing("a cluster always has it"),
    events: READ_ON_DEMAND, search: NOT_SEARCHED, recovery: MADE_ANEW, second_site: OF_THIS_CLUSTER,
    erasure: NO_PATIENT_DATA,
);

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct BackupCheckRecord {
    pub checked_at: Timestamp,
    /// When the newest backup that was read had been made.
    pub created_at: Option<Timestamp>,
    pub error: Option<String>,
}

/// Where every log begins.
pub(crate) const FIRST: u32 = 1;

/// Origin of the cluster state.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct FoundingRecord {
    pub at: Option<Timestamp>,
    pub from: FoundingSource,
    /// Random value generated at each restore and sent with every message between coordinators. A coordinator that
    /// still has the previous state is rejected and cannot outvote the others.
    pub lineage: Option<String>,
    /// Users up to this number are not in the state and may have existed.
    pub users_skipped: u64,
}

impl FoundingRecord {
    pub(crate) fn had_users(&self, meta: &MetaRecord) -> bool {
        meta.user_last > self.users_skipped
    }
}

/// The source from which a cluster state was created.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum FoundingSource {
    /// A new cluster.
    #[default]
    New,
    /// A backup.
    Backup,
    /// Only the cluster id. Materials are recovered from the nodes.
    Nodes,
    /// The log of the only surviving coordinator.
    Survivor,
    /// A source introduced by a later version.
    #[serde(other)]
    Other,
}

table!(
    /// The single [`FoundingRecord`]. Empty in clusters founded before version 0.7.
    Founding, b'1', () => FoundingRecord, |_key| Vec::new(), |bytes| bytes.is_empty().then_some(()),
    deleted_with: Nothing("a cluster always has it"),
    events: READ_ON_DEMAND, search: NOT_SEARCHED, recovery: MADE_ANEW, second_site: OF_THIS_CLUSTER,
    erasure: NO_PATIENT_DATA,
);
