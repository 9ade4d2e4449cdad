//! Creates and removes shares.

use super::{
    commands::ShareCommand,
    records::{ShareRecord, Shares},
};
use crate::{
    access::Subject,
    apply_error::{ApplyResult, reject},
    cluster::id_allocation::meta,
    materials::records::MaterialRecord,
    outcome::Outcome,
    results::dependents::Dependents,
    spaces::{first_use, records::Spaces},
    state::{
        reader::{StateError, TableReader as _},
        transaction::StateTransaction,
    },
};
use microtome_proto::{
    Code, MaterialId, Timestamp,
    limits::{SHARES_MAX, SHARES_PER_USER_MAX},
    protocol::ENDED_LINKS_GO,
    share::ShareTarget,
};

pub(crate) fn apply(txn: &mut StateTransaction<'_>, at: Timestamp, command: &ShareCommand) -> ApplyResult {
    match command {
        ShareCommand::Create { share, record } => {
            let others = remove_where(txn, |other| other.expires_at <= at)?;
            let own = others.iter().filter(|other| other.created_by == record.created_by).count();
            if own >= SHARES_PER_USER_MAX || others.len() >= SHARES_MAX {
                let limits = format!("{SHARES_PER_USER_MAX} for each user and {SHARES_MAX} in all");
                return reject(Code::Conflict, format!("the limit of shares is reached ({limits}): revoke some"));
            }
            txn.put::<Shares>(share, record)?;
            if let ShareTarget::Space(space) = &record.target {
                first_use::record(txn, space)?;
            }
        }
        ShareCommand::Revoke { share } => txn.remove::<Shares>(share),
        ShareCommand::RecordUse { share } => {
            if let Some(record) = txn.get_record::<Shares>(share)? {
                txn.put::<Shares>(share, &ShareRecord { used_at: Some(at), ..record })?;
            }
        }
    }
    Ok(Outcome::Done)
}

/// Removes the shares that have ended, because a clock that is set back would let them work again.
pub(crate) fn prune(txn: &mut StateTransaction<'_>, at: Timestamp) -> Result<(), StateError> {
    if meta(txn)?.protocol() >= ENDED_LINKS_GO {
        remove_where(txn, |record| record.expires_at <= at)?;
    }
    Ok(())
}

/// Revokes the shares of a deleted space, because another space may get its name.
pub(crate) fn revoke_space(txn: &mut StateTransaction<'_>, name: &str) -> Result<(), StateError> {
    remove_where(txn, |record| matches!(&record.target, ShareTarget::Space(space) if space == name)).map(drop)
}

/// Returns the shares that remain.
pub(crate) fn remove_where(
    txn: &mut StateTransaction<'_>,
    is_removed: impl Fn(&ShareRecord) -> bool,
) -> Result<Vec<ShareRecord>, StateError> {
    let mut kept = Vec::new();
    for (id, record) in txn.scan_records::<Shares>(&[], None).collect::<Result<Vec<_>, _>>()? {
        if is_removed(&record) { txn.remove::<Shares>(&id) } else { kept.push(record) }
    }
    Ok(kept)
}

/// Has the links to a file that is about to leave its space, and to its results, go on hiding what they hide now.
pub(crate) fn keep_policies(
    txn: &mut StateTransaction<'_>,
    id: &MaterialId,
    file: &MaterialRecord,
) -> Result<(), StateError> {
    let Some(space) = &file.spec.terms.space else { return Ok(()) };
    let Some(space) = txn.get_record::<Spaces>(space)? else { return Ok(()) };
    if space.settings.hide.is_nothing() && space.settings.hide_from.is_empty() {
        return Ok(());
    }
    let results = Dependents::of(txn, id, file)?.files;
    for (share, mut record) in txn.scan_records::<Shares>(&[], None).collect::<Result<Vec<_>, _>>()? {
        if !record.is_guest_link
            && matches!(&record.target, ShareTarget::Material(target) if target == id || results.contains_key(target))
        {
            let creator = Subject::of_owner(txn, record.owner.as_ref())?;
            // A link whose creator lacks the right to it now may work again after the move.
            record.hide = super::views::policy(txn, &creator, &record)?.unwrap_or(record.hide.max(space.settings.hide));
            txn.put::<Shares>(&share, &record)?;
        }
    }
    Ok(())
}
