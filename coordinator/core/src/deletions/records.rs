//! What the trash keeps of deleted files and cases, and its indexes.

use crate::{
    access::Place,
    accounts::records::CaseRecord,
    materials::records::MaterialRecord,
    nodes::records::TotalsRecord,
    spaces::{admit_and_publish::OVERWRITE_GRACE_MS, quotas::add, records::CaseOrSpace},
    state::{
        index_updates::IndexEntries,
        key_encoding,
        reader::{StateError, TableReader as _},
        tables::table,
        transaction::StateTransaction,
    },
    worklist::records::NoteRecord,
};
use microtome_proto::{
    CaseId, DeletionId, MaterialId, NodeId, Timestamp, announcement::Announcement, deletion::DeletionKind,
    redaction::Redaction, space::Visibility,
};
use serde::{Deserialize, Serialize};
use std::ops::Not;

/// How a deleted file is kept. Its `trashed_until` says for how long.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Kept {
    pub deletion: DeletionId,
    pub at: Timestamp,
    pub kind: DeletionKind,
    /// Whether it is a result that has followed an input, and returns with it.
    #[serde(default, skip_serializing_if = "Not::not")]
    pub follows_input: bool,
    /// Whether `materials trash` had put it into the trash before its case or input was deleted.
    #[serde(default, skip_serializing_if = "Not::not")]
    pub was_trashed: bool,
    /// Who could read its space, and what was hidden from them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub openness: Option<(Visibility, Redaction)>,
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
    /// Where files were overwritten.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub space: Option<String>,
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

/// The last time that files left the trash for lack of room.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct GaveWay {
    pub at: Timestamp,
    /// When the newest of them had been deleted.
    pub deleted_at: Timestamp,
    pub bytes: u64,
}

impl MaterialRecord {
    /// Returns how it is kept, if it is deleted and can be brought back.
    pub fn kept(&self) -> Option<&Kept> {
        self.kept.as_deref().filter(|_| !self.is_deleted_for_good())
    }

    /// Returns what readers get in the minute after it was overwritten, in which they may still be on their way to it.
    #[must_use]
    pub fn for_late_readers(mut self, at: Timestamp) -> Self {
        let Some(kept) = self.kept() else { return self };
        let ends_at = kept.at.plus_millis(OVERWRITE_GRACE_MS);
        if kept.kind == DeletionKind::Overwritten && at < ends_at {
            self.kept = None;
            self.trashed_until = None;
            self.spec.terms.expires_at = Some(ends_at);
        }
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
table!(
    /// Index: the sizes of the kept replicas that may give way on a node, the earliest deleted first.
    KeptOnNode, 0xa6, (NodeId, Timestamp, MaterialId) => u64,
    |key| [key_encoding::node(&key.0), key_encoding::time(key.1), key_encoding::material(&key.2)].concat(),
    |bytes| {
        let (node, rest) = key_encoding::take_node(bytes)?;
        let (at, rest) = key_encoding::take_time(rest)?;
        Some((node, at, key_encoding::exact(key_encoding::take_material(rest))?))
    },
    index_of: Materials,
);
table!(
    /// Totals of [`KeptOnNode`].
    KeptBytes, 0xa7, NodeId => TotalsRecord,
    |id| key_encoding::node(id), |bytes| key_encoding::exact(key_encoding::take_node(bytes)),
    index_of: Materials,
);

/// The nodes on which a kept file takes room that it would give up.
fn yielding_on<'r>(record: &'r MaterialRecord, kept: &Kept) -> impl Iterator<Item = &'r NodeId> + use<'r> {
    let may_give_way = record.hold_reason(kept.at).is_none();
    record.verified().filter(move |_| may_give_way).map(|replica| &replica.node)
}

pub(crate) fn add_to_index(
    index: &mut IndexEntries,
    id: &MaterialId,
    record: &MaterialRecord,
) -> Result<(), StateError> {
    let Some(kept) = record.kept() else { return Ok(()) };
    index.add::<KeptIds>(id, &())?;
    if !kept.follows_input {
        index.add::<KeptFiles>(&(kept.deletion.clone(), record.sequence), id)?;
    }
    if let Some(place) = CaseOrSpace::of(&record.spec.terms) {
        index.add::<KeptInPlace>(&(place, id.clone()), &())?;
    }
    for node in yielding_on(record, kept) {
        index.add::<KeptOnNode>(&(node.clone(), kept.at, id.clone()), &record.size)?;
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
        let Some(kept) = record.kept() else { continue };
        if !kept.follows_input {
            add::<KeptTotals>(txn, &(kept.deletion.clone(), Place::of(record)), record.size, is_new)?;
        }
        for node in yielding_on(record, kept) {
            add::<KeptBytes>(txn, node, record.size, is_new)?;
        }
    }
    match before.and_then(MaterialRecord::kept) {
        Some(kept) => remove_if_empty(txn, &kept.deletion),
        None => Ok(()),
    }
}

pub(super) fn remove_if_empty(txn: &mut StateTransaction<'_>, id: &DeletionId) -> Result<(), StateError> {
    let has_files = txn.scan_keys::<KeptTotals>(&key_encoding::numbered(id.as_str()), None).next().is_some();
    if !has_files && txn.get_record::<Deletions>(id)?.is_some_and(|deletion| deletion.case.is_none()) {
        txn.remove::<Deletions>(id);
    }
    Ok(())
}
