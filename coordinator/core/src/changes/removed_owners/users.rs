//! Deletes a user with their grants and schedules.

use crate::{
    compute::schedules,
    data::{
        commands::{apply_error::ApplyResult, outcome::Outcome},
        records::{
            accounts::{Users, UsersByName},
            requests::Requests,
        },
        state::transaction::StateTransaction,
    },
    people::accounts::{
        grant_ending,
        preconditions::require_user,
        revoked_tokens, sessions, teams,
        users::{check_not_last_admin, unindex_user},
    },
};
use microtome_proto::{Timestamp, UserId};

pub(crate) fn delete(txn: &mut StateTransaction<'_>, at: Timestamp, user: &UserId) -> ApplyResult {
    let record = require_user(txn, user)?;
    check_not_last_admin(txn, user, &record)?;
    schedules::apply::disable_all_of(txn, user)?;
    grant_ending::end_children(txn, |parent| parent.account.as_ref() == Some(user))?;
    unindex_user(txn, user, &record)?;
    teams::leave_all(txn, user)?;
    sessions::revoke_all_sessions(txn, at, user)?;
    revoked_tokens::revoke_user(txn, at, user)?;
    txn.remove::<UsersByName>(&record.name.to_lowercase());
    if let Some(request) = &record.request {
        txn.remove::<Requests>(request);
    }
    txn.remove::<Users>(user);
    Ok(Outcome::Done)
}
