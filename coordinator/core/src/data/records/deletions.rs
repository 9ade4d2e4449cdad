//! What the trash keeps of deleted files and cases, and its indexes.

use crate::data::{
    encoding::{
        key_encoding,
        tables::{is_default, table},
    },
    records::{
        cases::CaseRecord,
        materials::{MaterialRecord, Materials, replicas::TotalsRecord, state::FileState},
        place::Place,
        spaces::CaseOrSpace,
        worklist::NoteRecord,
    },
};
use microtome_proto::{
    CaseId, DeletionId, MaterialId, NodeId, Timestamp, announcement::Announcement, deletion::DeletionKind,
};
use serde::{Deserialize, Serialize};
use std::ops::Not;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct DeletionRecord {
    pub kind: DeletionKind,
    /// A token's subject.
    pub by: String,
    /// When its last file was deleted.
    pub at: Timestamp,
    pub until: Timestamp,
    /// Whether only requests that name it join it.
    #[serde(default, skip_serializing_if = "Not::not")]
    pub is_apart: bool,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub case: Option<CaseId>,
    /// Where files were overwritten, or have expired.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub space: Option<String>,
    /// Number of its files and results that were deleted for good for lack of room.
    #[serde(default, skip_serializing_if = "is_default")]
    pub gave_way: u64,
}

/// A deleted case, with what its deletion removes.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct KeptCase {
    pub deletion: DeletionId,
    pub until: Timestamp,
    pub case: CaseRecord,
    /// Each with its number, and whether it still waited for its recipient.
    pub notes: Vec<(u64, NoteRecord, bool)>,
    pub announcement: Option<Announcement>,
}

impl MaterialRecord {
    /// Returns it as those see it who read it by its id. Two kinds of files in the trash are still live for them.
    #[must_use]
    pub fn for_readers(mut self, at: Timestamp) -> Self {
        let Some(removal) = self.removal() else { return self };
        let end_of_grace = removal.at.plus_millis(OVERWRITE_GRACE_MS);
        let ends_at = match removal.kind {
            // Readers may still be on their way to it.
            DeletionKind::Overwritten if at < end_of_grace => end_of_grace,
            // A standby takes no undo, so a download is the only way to get it. Only administrators read it.
            DeletionKind::FirstSite => removal.until,
            DeletionKind::Files
            | DeletionKind::Overwritten
            | DeletionKind::Case
            | DeletionKind::Expired
            | DeletionKind::Refused => {
                return self;
            }
        };
        self.state = FileState::Live;
        self.spec.terms.expires_at = Some(ends_at);
        self
    }
}

table!(
    /// Deletions of which the trash still has something, the newest first.
    Deletions, 0xa0, DeletionId => DeletionRecord,
    |id| key_encoding::newest_numbered(id.as_str()), |bytes| key_encoding::take_newest_numbered(bytes),
    deleted_with: Nothing("it goes with the last of its files"), events: READ_ON_DEMAND, search: NOT_SEARCHED,
    recovery: No("its files return as single files in the trash"),
    second_site: No("a second site has a trash of its own"),
    erasure: NO_PATIENT_DATA,
);

table!(
    /// Deleted cases that can be brought back.
    KeptCases, 0xa1, CaseId => KeptCase,
    |id| key_encoding::numbered(id.as_str()), |bytes| key_encoding::exact(key_encoding::take_id(bytes)),
    deleted_with: Nothing("it goes when its time in the trash ends"), events: READ_ON_DEMAND, search: NOT_SEARCHED,
    recovery: ONLY_IN_BACKUPS, second_site: No("a second site has a trash of its own"), erasure: Yes,
);

table!(
    /// Index: kept cases by the end of their time in the trash.
    KeptCasesByEnd, 0xa2, (Timestamp, CaseId) => (),
    |key| [key_encoding::time(key.0), key_encoding::numbered(key.1.as_str())].concat(),
    |bytes| {
        let (until, rest) = key_encoding::take_time(bytes)?;
        Some((until, key_encoding::exact(key_encoding::take_id(rest))?))
    },
    index_of: KeptCases,
);

table!(
    /// Index: the files of a deletion, the oldest first, so that inputs come before their results.
    KeptFiles, 0xa3, (DeletionId, u64) => MaterialId,
    |key| [key_encoding::numbered(key.0.as_str()), key.1.to_be_bytes().to_vec()].concat(),
    |bytes| {
        let (deletion, sequence) = key_encoding::take_id(bytes)?;
        Some((deletion, u64::from_be_bytes(sequence.try_into().ok()?)))
    },
    index_of: Materials,
);

table!(
    /// Index: all kept files, which lists can so leave out without reading them.
    KeptIds, 0xa8, MaterialId => (),
    |id| key_encoding::material(id), |bytes| key_encoding::exact(key_encoding::take_material(bytes)),
    index_of: Materials,
);

table!(
    /// Totals of [`KeptFiles`] by place, which decides who sees them.
    KeptTotals, 0xa4, (DeletionId, Place) => TotalsRecord,
    |key| [key_encoding::numbered(key.0.as_str()), serde_json::json!(key.1).to_string().into_bytes()].concat(),
    |bytes| {
        let (deletion, place) = key_encoding::take_id(bytes)?;
        Some((deletion, serde_json::from_slice(place).ok()?))
    },
    index_of: Materials,
);

table!(
    /// Index: kept files by their case or space.
    KeptInPlace, 0xa5, (CaseOrSpace, MaterialId) => (),
    |key| [key.0.encode(), key_encoding::material(&key.1)].concat(),
    |bytes| {
        let (place, rest) = CaseOrSpace::take(bytes)?;
        Some((place, key_encoding::exact(key_encoding::take_material(rest))?))
    },
    index_of: Materials,
);

/// Which files give way first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Turn {
    Expired,
    Overwritten,
    /// By a person, here or at the first site.
    Deleted,
}

impl Turn {
    pub const fn of(kind: DeletionKind) -> Self {
        match kind {
            DeletionKind::Expired | DeletionKind::Refused => Self::Expired,
            DeletionKind::Overwritten => Self::Overwritten,
            DeletionKind::Files | DeletionKind::Case | DeletionKind::FirstSite => Self::Deleted,
        }
    }

    /// The last turn has no mark, like all entries before protocol 11. The time that follows begins with a higher byte.
    const fn mark(self) -> &'static [u8] {
        match self {
            Self::Expired => &[0],
            Self::Overwritten => &[1],
            Self::Deleted => &[],
        }
    }

    const fn take(bytes: &[u8]) -> (Self, &[u8]) {
        match bytes {
            [0, rest @ ..] => (Self::Expired, rest),
            [1, rest @ ..] => (Self::Overwritten, rest),
            _ => (Self::Deleted, bytes),
        }
    }
}

/// The last time that files left the trash for lack of room.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct GaveWay {
    pub at: Timestamp,
    /// When the newest of them had been deleted.
    pub deleted_at: Timestamp,
    pub bytes: u64,
}

table!(
    /// Index: the sizes of the replicas that may give way on a node, by their turn and then the earliest removed first.
    KeptOnNode, 0xa6, (NodeId, Turn, Timestamp, MaterialId) => u64,
    |key| [&key_encoding::node(&key.0), key.1.mark(), &key_encoding::time(key.2), &key_encoding::material(&key.3)].concat(),
    |bytes| {
        let (node, rest) = key_encoding::take_node(bytes)?;
        let (turn, rest) = Turn::take(rest);
        let (at, rest) = key_encoding::take_time(rest)?;
        Some((node, turn, at, key_encoding::exact(key_encoding::take_material(rest))?))
    },
    index_of: Materials,
);

table!(
    /// Totals of [`KeptOnNode`].
    KeptBytes, 0xa7, NodeId => TotalsRecord, |id| key_encoding::node(id),
    |bytes| key_encoding::exact(key_encoding::take_node(bytes)),
    index_of: Materials,
);

/// How long an overwritten file stays readable for clients already redirected to it.
pub(crate) const OVERWRITE_GRACE_MS: u64 = 60_000;
