//! The single record with the cluster's identity and counters.

use crate::{
    deletions::giving_way::GaveWay,
    last_backup::BackupCheckRecord,
    listing::records::ScopesBuilt,
    old_data::since,
    state::{
        reader::{StateError, StateReader, TableReader as _},
        tables::{is_default, table},
    },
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
    /// How far the index [`crate::listing::records::InScope`] is built.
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
    /// When [stand-ins](crate::deletions::stand_ins) last made room for other work.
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
        self.raised_to.max(since::FIRST)
    }
}

table!(
    /// The single cluster-wide record.
    Meta, b'0', () => MetaRecord, |_key| Vec::new(), |bytes| bytes.is_empty().then_some(()),
    deleted_with: Nothing("a cluster always has it"),
    events: READ_ON_DEMAND, search: NOT_SEARCHED, recovery: MADE_ANEW, second_site: OF_THIS_CLUSTER,
    erasure: NO_PATIENT_DATA,
);

/// See [`MetaRecord::awaits_review`].
pub fn awaits_review<V: StateReader + ?Sized>(view: &V) -> Result<bool, StateError> {
    Ok(view.get_record::<Meta>(&())?.is_some_and(|meta| meta.awaits_review()))
}

/// Whether a credential of this age may have been revoked in the time that a restore has undone.
pub(crate) fn is_from_before_restore<V: StateReader + ?Sized>(
    view: &V,
    created_at: Timestamp,
) -> Result<bool, StateError> {
    Ok(Some(created_at) < view.get_record::<Meta>(&())?.and_then(|meta| meta.credentials_from()))
}

pub fn bandwidth<V: StateReader + ?Sized>(view: &V) -> Result<Bandwidth, StateError> {
    Ok(view.get_record::<Meta>(&())?.unwrap_or_default().bandwidth)
}
