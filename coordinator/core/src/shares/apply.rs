//! Creates and removes shares.

use super::{
    commands::ShareCommand,
    records::{ShareRecord, Shares},
};
use crate::{
    apply_error::{ApplyResult, reject},
    outcome::Outcome,
    state::{
        reader::{StateError, TableReader as _},
        transaction::StateTransaction,
    },
};
use microtome_proto::{
    Code, Timestamp,
    limits::{SHARES_MAX, SHARES_PER_USER_MAX},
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
