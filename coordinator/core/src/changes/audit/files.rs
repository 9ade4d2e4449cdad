//! Moves the oldest entries from the cluster state into held materials. Nothing else removes an entry.
//!
//! The entries leave the state only after their file has all its replicas.

use crate::{
    changes::writing::material::store_material,
    compute::finished_files::require_complete,
    data::{
        commands::apply_error::{ApplyError, reject},
        encoding::stored_records::StateError,
        records::audit::{Audit, AuditChain, AuditFile, AuditFiles, EntrySpan},
        state::{
            reader::{StateReader, TableReader as _},
            transaction::StateTransaction,
        },
    },
    safekeeping::audit::audit_file::HOLD_REASON,
};
use microtome_proto::{
    Code, Timestamp,
    audit::{AuditFormat, ExportWriter},
};
use std::collections::VecDeque;

/// A file is read in one piece, so it has at most this many entries, and about this many bytes of details.
const FILE_ENTRIES_MAX: u64 = 10_000;

const FILE_DETAILS_LEN_MAX: usize = 8 << 20;

/// Whether the state has more entries than it should.
pub fn is_file_due(view: &dyn StateReader, entries_max: u64) -> Result<bool, StateError> {
    let chain = view.get_record::<AuditChain>(&())?.unwrap_or_default();
    Ok(!chain.lacks_older_entries && chain.entries_in_state > entries_max)
}

/// Returns the oldest entries as the text of a file. Every leader gets the same text, and so continues the same upload.
pub fn next_file(view: &dyn StateReader, entries_max: u64) -> Result<Option<(EntrySpan, String)>, StateError> {
    let len = (entries_max / 2).min(FILE_ENTRIES_MAX);
    // The table can only be read from the newest end. Without a gap in the numbers, the scan can start near the oldest.
    let end =
        view.scan_records::<AuditFiles>(&[], None).next().transpose()?.map_or(0, |(_, file)| file.span.last) + len;
    let start = view.get_record::<Audit>(&end)?.map(|_| end + 1);
    let mut oldest = VecDeque::new();
    for sequence in view.scan_keys::<Audit>(&[], start.as_ref()) {
        oldest.push_front(sequence?);
        oldest.truncate(len as usize);
    }
    let (mut entries, mut span, mut details_len) = (Vec::new(), None::<EntrySpan>, 0);
    for sequence in oldest {
        let Some(record) = view.get_record::<Audit>(&sequence)?.filter(|_| details_len < FILE_DETAILS_LEN_MAX) else {
            break;
        };
        let at = record.at;
        let span = span.get_or_insert(EntrySpan { first: sequence, last: sequence, earliest: at, latest: at });
        (span.last, span.earliest, span.latest) = (sequence, span.earliest.min(at), span.latest.max(at));
        details_len += record.detail.len();
        entries.push(record.into_entry(sequence));
    }
    Ok(span.map(|span| (span, ExportWriter::new(AuditFormat::Jsonl, false).write(entries.into_iter().rev(), true))))
}

pub(super) fn move_entries(txn: &mut StateTransaction<'_>, at: Timestamp, file: &AuditFile) -> Result<(), ApplyError> {
    let AuditFile { material, blake3, span: EntrySpan { first, last, .. } } = file;
    let before = require_complete(txn, material)?;
    if before.blake3.as_ref() != Some(blake3) || before.verified().next().is_none() || before.expiry().is_some() {
        return reject(Code::Conflict, format!("{material} is no lasting copy of the entries {first} to {last}"));
    }
    let moved: Vec<_> = txn.scan_keys::<Audit>(&[], Some(&(last + 1))).collect::<Result<_, _>>()?;
    if (moved.last(), moved.first()) != (Some(first), Some(last)) {
        return reject(
            Code::Conflict,
            format!("the entries {first} to {last} are not the oldest in the cluster state"),
        );
    }
    let mut after = before.clone();
    after.hold.legal_hold = Some(HOLD_REASON.to_owned());
    store_material(txn, at, material, Some(&before), after)?;
    moved.iter().for_each(|sequence| txn.remove::<Audit>(sequence));
    let mut chain = txn.get_record::<AuditChain>(&())?.unwrap_or_default();
    chain.entries_in_state = chain.entries_in_state.saturating_sub(moved.len() as u64);
    txn.put::<AuditChain>(&(), &chain)?;
    Ok(txn.put::<AuditFiles>(first, file)?)
}
