//! What the trash keeps of deleted files and cases, and its indexes.

use super::giving_way;
use crate::materials::records::Materials;
use crate::{
    access::Place,
    accounts::records::CaseRecord,
    materials::{records::MaterialRecord, state::FileState},
    nodes::records::TotalsRecord,
    spaces::{admit_and_publish::OVERWRITE_GRACE_MS, quotas::add, records::CaseOrSpace},
    state::{
        index_updates::IndexEntries,
        key_encoding,
        reader::{StateError, TableReader as _},
        tables::{is_default, table},
        transaction::StateTransaction,
    },
    worklist::records::NoteRecord,
};
use microtome_proto::{
    CaseId, DeletionId, MaterialId, Timestamp, announcement::Announcement, deletion::DeletionKind, material::Owner,
    redaction::Redaction, space::Visibility,
};
use serde::{Deserialize, Serialize};
use std::ops::Not;

/// Why a file is in the trash, and until when.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Removal {
    pub deletion: DeletionId,
    pub kind: DeletionKind,
    pub at: Timestamp,
    /// A hold keeps it longer.
    pub until: Timestamp,
    /// Whether it is a result that has followed an input, and returns with it.
    pub follows_input: bool,
    /// Who could read its space, and what was hidden from them.
    pub openness: Option<(Visibility, Redaction)>,
    /// Set if it had to leave its place. Other files still name theirs in their terms.
    pub former_place: Option<FormerPlace>,
    /// Only in old data: it was [hidden](crate::old_data::hidden) before its case or input was deleted.
    pub was_hidden: bool,
}

/// Where a file returns to when it is taken out of the trash.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct FormerPlace {
    pub(crate) case: Option<CaseId>,
    pub(crate) space: Option<String>,
    pub(crate) key: Option<String>,
    pub(crate) owner: Option<Owner>,
}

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

impl Removal {
    pub(crate) const fn new(deletion: DeletionId, kind: DeletionKind, at: Timestamp, until: Timestamp) -> Self {
        Self { deletion, kind, at, until, follows_input: false, openness: None, former_place: None, was_hidden: false }
    }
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
pub(crate) fn add_to_index(
    index: &mut IndexEntries,
    id: &MaterialId,
    record: &MaterialRecord,
) -> Result<(), StateError> {
    let Some(removal) = record.removal() else { return Ok(()) };
    index.add::<KeptIds>(id, &())?;
    if !removal.follows_input {
        index.add::<KeptFiles>(&(removal.deletion.clone(), record.sequence), id)?;
    }
    if let Some(place) = CaseOrSpace::of(&record.spec.terms) {
        index.add::<KeptInPlace>(&(place, id.clone()), &())?;
    }
    Ok(())
}

/// Call this after the indexes are updated.
pub(crate) fn update_totals(
    txn: &mut StateTransaction<'_>,
    before: Option<&MaterialRecord>,
    after: Option<&MaterialRecord>,
) -> Result<(), StateError> {
    for (record, is_new) in [(before, false), (after, true)] {
        let Some(record) = record else { continue };
        let Some(removal) = record.removal() else { continue };
        if !removal.follows_input {
            add::<KeptTotals>(txn, &(removal.deletion.clone(), Place::of(record)), record.size, is_new)?;
        }
        giving_way::add_to_totals(txn, record, is_new)?;
    }
    match before.and_then(MaterialRecord::removal) {
        Some(removal) => remove_if_empty(txn, &removal.deletion),
        None => Ok(()),
    }
}

pub(crate) fn remove_if_empty(txn: &mut StateTransaction<'_>, id: &DeletionId) -> Result<(), StateError> {
    let has_files = txn.scan_keys::<KeptTotals>(&key_encoding::numbered(id.as_str()), None).next().is_some();
    if !has_files && txn.get_record::<Deletions>(id)?.is_some_and(|deletion| deletion.case.is_none()) {
        txn.remove::<Deletions>(id);
    }
    Ok(())
}
