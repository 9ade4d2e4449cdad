//! Ends for good what a user has made to let somebody in, because a thief may have made it.

use crate::{
    data::{
        encoding::stored_records::StateError,
        records::{
            accounts::{Invitations, Users},
            shares::{ShareRecord, Shares},
        },
        state::{
            reader::{StateReader, TableReader as _},
            transaction::StateTransaction,
        },
    },
    people::owners::user_of,
};
use microtome_proto::UserId;

/// Ends a user's links, key pairs, invitations, tickets and reset links.
pub(crate) fn end_grants(txn: &mut StateTransaction<'_>, user: &UserId) -> Result<(), StateError> {
    for (id, share) in txn.scan_records::<Shares>(&[], None).collect::<Result<Vec<_>, _>>()? {
        if maker_of(txn, &share)?.as_ref() == Some(user) {
            txn.remove::<Shares>(&id);
        }
    }
    for (id, invitation) in txn.scan_records::<Invitations>(&[], None).collect::<Result<Vec<_>, _>>()? {
        if invitation.invited_by.as_ref() == Some(user) {
            txn.remove::<Invitations>(&id);
        }
    }
    if let Some(mut record) = txn.get_record::<Users>(user)? {
        record.generation = record.generation.wrapping_add(1);
        txn.put::<Users>(user, &record)?;
    }
    Ok(())
}

/// Earlier versions only suspended the grants of a disabled user.
pub(crate) fn end_grants_of_disabled_users(txn: &mut StateTransaction<'_>) -> Result<(), StateError> {
    for (id, user) in txn.scan_records::<Users>(&[], None).collect::<Result<Vec<_>, _>>()? {
        if user.disabled {
            end_grants(txn, &id)?;
        }
    }
    Ok(())
}

/// Returns the account whose rights a share uses.
pub(crate) fn maker_of(view: &dyn StateReader, share: &ShareRecord) -> Result<Option<UserId>, StateError> {
    match (&share.account, &share.owner) {
        (None, Some(owner)) if owner.space.is_empty() || share.parent.ends_at.is_none() => user_of(view, owner),
        (account, _) => Ok(account.clone()),
    }
}
