//! Creates and removes shares.

use crate::{
    data::{
        commands::{
            apply_error::{ApplyResult, reject},
            outcome::Outcome,
            shares::ShareCommand,
        },
        encoding::stored_records::StateError,
        records::shares::{ShareRecord, Shares},
        state::{reader::TableReader as _, transaction::StateTransaction},
    },
    laboratory::listing::first_use_of_space,
    people::accounts::grant_ending::remove_where,
    storage::cluster::id_allocation::meta,
};
use microtome_proto::{
    Code, Timestamp,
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
                first_use_of_space::record(txn, space)?;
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
