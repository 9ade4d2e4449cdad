//! The hold of a case or space, and what a file carries of it.

use super::MaterialRecord;
use crate::data::records::spaces::CaseOrSpace;
use microtome_proto::{MaterialId, Timestamp, hold::Hold, limits::NAME_LEN_MAX};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct HoldRecord {
    /// The reasons, each with the time when it was placed.
    pub legal: BTreeMap<String, Timestamp>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub keep_until: Option<Timestamp>,
}

/// A file's copy of the hold of a place in which it is or was.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Claim {
    pub place: CaseOrSpace,
    pub hold: HoldRecord,
}

/// The indexes through which a changed hold reaches its files, each with the last entry that it has reached.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Reached {
    InPlace(Option<u64>),
    Kept(Option<MaterialId>),
    Claimed(Option<MaterialId>),
}

impl HoldRecord {
    pub(crate) fn is_in_force(&self, at: Timestamp) -> bool {
        !self.legal.is_empty() || self.keep_until > Some(at)
    }

    /// Adds all protection that the other gives.
    pub(crate) fn strengthen(&mut self, other: &Self) {
        self.keep_until = self.keep_until.max(other.keep_until);
        for (reason, since) in &other.legal {
            self.legal.entry(reason.clone()).or_insert(*since);
        }
    }

    /// Returns it as one hold, as a material shows it. The reasons still fit into a request.
    pub(crate) fn as_one_hold(&self) -> Hold {
        let mut reasons = self.legal.keys().map(String::as_str).collect::<Vec<_>>().join("; ");
        reasons.truncate(reasons.floor_char_boundary(NAME_LEN_MAX));
        let legal_hold = (!reasons.is_empty()).then(|| reasons.trim_end().to_owned());
        Hold { keep_until: self.keep_until, legal_hold }
    }
}

impl MaterialRecord {
    /// Returns its own hold together with those of its places.
    pub fn whole_hold(&self) -> Hold {
        if self.spec.lineage.claims.is_empty() {
            return self.hold.clone();
        }
        let mut whole = HoldRecord { keep_until: self.hold.keep_until, ..HoldRecord::default() };
        if let Some(reason) = &self.hold.legal_hold {
            whole.legal.insert(reason.clone(), Timestamp::default());
        }
        for claim in &self.spec.lineage.claims {
            whole.strengthen(&claim.hold);
        }
        whole.as_one_hold()
    }
}
