//! Tables for cases.

use crate::data::{
    encoding::{
        key_encoding,
        tables::{is_default, table},
    },
    records::materials::Materials,
};
use microtome_proto::{
    CaseId, LastingId, MaterialId, TeamId, Timestamp, UserId, account::CaseState, space::PeriodsSetAt,
    worklist::CasePriority,
};
use serde::{Deserialize, Serialize};

table!(
    /// Index: cases by [their numbers](crate::laboratory::cases::numbers::number_in_team), deleted ones left out.
    CasesByNumber, b'@', (String, CaseId) => (),
    |key| key_encoding::texts(&key.0, key.1.as_str()),
    |bytes| key_encoding::take_texts(bytes).and_then(|(number, id)| Some((number, id.parse().ok()?))),
    index_of: Cases,
);

/// A case: materials of a team that belong together.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CaseRecord {
    /// That of its original, if it is a copy. Any other case's follows from its id.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub identity: Option<LastingId>,
    pub team: TeamId,
    pub name: String,
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub description: String,
    /// The creator's token subject.
    pub created_by: String,
    pub created_at: Timestamp,
    /// The lifetime in seconds of those of its materials that have none of their own.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub expires_in_s: Option<u64>,
    /// Likewise, their idle timeout.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub idle_expires_in_s: Option<u64>,
    #[serde(default, skip_serializing_if = "is_default")]
    pub periods_set_at: PeriodsSetAt,
    #[serde(default, skip_serializing_if = "is_default")]
    pub state: CaseState,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub assignee: Option<UserId>,
    #[serde(default, skip_serializing_if = "is_default")]
    pub priority: CasePriority,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub expected_slides: Option<u32>,
    /// Whether their arrival has been announced.
    #[serde(default, skip_serializing_if = "is_default")]
    pub is_complete: bool,
    /// When its portable form last changed, in milliseconds. In a recovery the highest wins.
    #[serde(default, skip_serializing_if = "is_default")]
    pub version: u64,
    /// The `Idempotency-Key` that it was created with.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub request: Option<String>,
    /// When it was deleted. Its materials are deleted gradually, and the record is removed with the last one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub deleted_at: Option<Timestamp>,
}

table!(
    /// All cases, oldest first.
    Cases, b'C', CaseId => CaseRecord, |id| key_encoding::numbered(id.as_str()), |bytes| key_encoding::exact(key_encoding::take_id(bytes)),
    deleted_with: Case,
    events: Yes, search: Yes, recovery: Partly("only if it has a file"),
    second_site: Yes,
    erasure: Yes,
);

table!(
    /// Index: the cases of a team, deleted ones left out.
    CasesOfTeam, b'c', (TeamId, CaseId) => (),
    |key| [key_encoding::numbered(key.0.as_str()), key_encoding::numbered(key.1.as_str())].concat(), |bytes| key_encoding::take_ids(bytes),
    index_of: Cases,
);

table!(
    /// Index: cases that were deleted and have materials left.
    DeletedCases, b'd', CaseId => (), |id| key_encoding::numbered(id.as_str()), |bytes| key_encoding::exact(key_encoding::take_id(bytes)),
    index_of: Cases,
);

table!(
    /// Index: the materials of a case, the newest first, deleted ones left out.
    MaterialsByCase, b'k', (CaseId, u64) => MaterialId,
    |key| [key_encoding::numbered(key.0.as_str()), key_encoding::newest_first(key.1)].concat(),
    |bytes| {
        let (case, rest) = key_encoding::take_id(bytes)?;
        Some((case, key_encoding::decode_newest_first(rest)?))
    },
    index_of: Materials,
);

table!(
    /// The token subjects that have marked a case as read since its last file arrived.
    CaseReaders, b'=', (CaseId, String) => (),
    |key| [key_encoding::numbered(key.0.as_str()), key.1.as_bytes().to_vec()].concat(),
    |bytes| {
        let (case, reader) = key_encoding::take_id(bytes)?;
        Some((case, String::from_utf8(reader.to_vec()).ok()?))
    },
    deleted_with: Case,
    events: READ_ON_DEMAND, search: NOT_SEARCHED, recovery: ONLY_IN_BACKUPS, second_site: Yes, erasure: Yes,
);
