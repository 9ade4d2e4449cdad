//! A cluster's role towards another one, and what it remembers after taking over.

use crate::data::{
    encoding::tables::table,
    records::{
        cluster::MetaRecord,
        mirror_pages::{Counters, Position},
    },
};
use microtome_proto::{ClusterId, Timestamp, standby::OwnContents};
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RoleRecord {
    pub peer: ClusterId,
    pub stage: Stage,
    /// How far it has read the peer's records.
    pub position: Position,
    /// By the peer's clock, when their records were last known to be equal.
    pub complete_at: Option<Timestamp>,
    /// Its own last restore. After another one the position means nothing.
    pub restored_at: Option<Timestamp>,
    /// Whether a file that the peer lacks may have been lost there instead of deleted.
    pub keeps_holds: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Stage {
    /// It refuses changes, but has taken no record yet.
    SteppedDown(OwnContents),
    Following,
    /// With the numbers after which its own ids begin.
    TookOver(Counters),
}

impl RoleRecord {
    pub const fn is_standby(&self) -> bool {
        !matches!(self.stage, Stage::TookOver(_))
    }

    pub fn next_position(&self, meta: &MetaRecord) -> Position {
        if self.restored_at == meta.restored_at { self.position.clone() } else { self.position.restarted() }
    }
}

table!(
    /// Empty in a cluster that has nothing to read from another.
    SiteRole, 0x8f, () => RoleRecord, |_key| Vec::new(), |bytes| bytes.is_empty().then_some(()),
    deleted_with: Nothing("it goes when the peer is merged or forgotten"), events: READ_ON_DEMAND, search: NOT_SEARCHED,
    recovery: ONLY_IN_BACKUPS, second_site: OF_THIS_CLUSTER, erasure: NO_PATIENT_DATA,
);

table!(
    /// For each stored key that has changed since the take-over, the portable record that both sites had.
    CommonRecords, 0x90, Vec<u8> => Option<String>, |key| key.clone(), |bytes| Some(bytes.to_vec()),
    deleted_with: Nothing("it goes when the peer is merged or forgotten"), events: NOT_SHOWN, search: NOT_SEARCHED,
    recovery: ONLY_IN_BACKUPS, second_site: OF_THIS_CLUSTER,
    erasure: No("the hand-over needs it, so the receipt names it"),
);

/// What a page says about the cluster that it comes from.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PageHeader {
    /// The version of the portable forms.
    pub protocol: u32,
    pub cluster: Option<ClusterId>,
    pub at: Timestamp,
    pub role: Option<RoleRecord>,
    pub awaits_review: bool,
    /// Whether it lacks a change that the reader has heard of.
    pub has_gone_back: bool,
    pub revoked_before: Option<Timestamp>,
    pub counters: Counters,
}
