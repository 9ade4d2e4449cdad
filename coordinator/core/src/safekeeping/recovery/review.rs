//! The review after a restore: notices that the state has gone back, and ends the review.

use crate::{
    data::{
        commands::{apply_error::ApplyResult, outcome::Outcome},
        encoding::stored_records::StateError,
        records::{
            audit::Audit,
            cluster::{Meta, MetaRecord, ReviewStage},
            recovery::ChangedSinceBackup,
        },
        state::{
            reader::{StateReader, TableReader as _},
            transaction::StateTransaction,
        },
    },
    people::accounts::grant_ending::remove_where,
    safekeeping::audit::{events::AuditEvent, log::append_automatic},
    storage::cluster::{id_allocation::meta, lookup::awaits_review},
};
use microtome_proto::{MaterialId, Timestamp, internal::ChangeMark, review::RestoreState};

pub(crate) const LISTED_MAX: usize = 1_000;

pub fn last_change(view: &dyn StateReader) -> Result<Option<ChangeMark>, StateError> {
    Ok(view.scan_records::<Audit>(&[], None).next().transpose()?.map(|(sequence, record)| (sequence, record.at)))
}

/// Whether a node has heard of a change that this state lacks, and that no known restore explains.
pub fn has_gone_back(
    view: &dyn StateReader,
    meta: &MetaRecord,
    (sequence, at): ChangeMark,
) -> Result<bool, StateError> {
    let is_lacking =
        sequence > meta.audit_last || view.get_record::<Audit>(&sequence)?.is_some_and(|entry| entry.at != at);
    Ok(is_lacking && Some(at) > meta.restored_at)
}

pub(crate) fn record_change(
    txn: &mut StateTransaction<'_>,
    at: Timestamp,
    id: &MaterialId,
    changes: &[String],
) -> Result<(), StateError> {
    if changes.is_empty() {
        return Ok(());
    }
    if awaits_review(txn)? && txn.scan_keys::<ChangedSinceBackup>(&[], None).nth(LISTED_MAX - 1).is_none() {
        let earlier = txn.get_record::<ChangedSinceBackup>(id)?.unwrap_or_default();
        txn.put::<ChangedSinceBackup>(id, &[&earlier, changes].concat())?;
    }
    append_automatic(txn, at, AuditEvent::new("recover_description", id).with(changes.join("; ")))
}

pub(crate) fn end(txn: &mut StateTransaction<'_>, revoke: bool) -> ApplyResult {
    let mut meta = meta(txn)?;
    if !meta.awaits_review() {
        return Ok(Outcome::Done);
    }
    if revoke {
        meta.revoked_before = meta.restored_at;
        remove_where(txn, |share| Some(share.created_at) < meta.restored_at)?;
    }
    meta.review = ReviewStage::Ended;
    meta.revoked_version += 1;
    txn.put::<Meta>(&(), &meta)?;
    for id in txn.scan_keys::<ChangedSinceBackup>(&[], None).collect::<Result<Vec<_>, _>>()? {
        txn.remove::<ChangedSinceBackup>(&id);
    }
    Ok(Outcome::Done)
}

pub fn restore_state(view: &dyn StateReader) -> Result<RestoreState, StateError> {
    let meta = view.get_record::<Meta>(&())?.unwrap_or_default();
    Ok(RestoreState { restored_at: meta.restored_at, awaits_review: meta.awaits_review() })
}
