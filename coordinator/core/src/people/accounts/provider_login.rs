//! Brings an account in line with its groups at the identity provider.

use super::preconditions;
use super::{registration_and_removal::sync_provider_user, sessions, teams};
use crate::data::{
    commands::{
        accounts::ProviderLogin,
        apply_error::{ApplyResult, reject},
        registration_and_removal::ProviderUser,
    },
    encoding::stored_records::StateError,
    records::accounts::{ProviderRights, Teams, TeamsOfUser, UserRecord, Users},
    state::{
        reader::{StateReader, TableReader as _},
        transaction::StateTransaction,
    },
};
use microtome_proto::{Code, TeamId, Timestamp};

/// Returns the team with this id, or the first that has had this name. A rename does not cut it off from its groups, and
/// nobody draws a group's members into their own team by taking the name.
pub fn first_team_named(view: &dyn StateReader, name: &str) -> Result<Option<TeamId>, StateError> {
    let mut named = Vec::new();
    for entry in view.scan_records::<Teams>(&[], None) {
        let (id, team) = entry?;
        if id.as_str() == name {
            return Ok(Some(id));
        }
        if let Some(since) = team.first_named(name) {
            named.push((since, id));
        }
    }
    Ok(named.into_iter().min_by_key(|(since, _)| *since).map(|(_, id)| id))
}

pub(crate) fn apply(txn: &mut StateTransaction<'_>, at: Timestamp, login: &ProviderLogin) -> ApplyResult {
    let (user, before) = (&login.person.user, txn.get_record::<Users>(&login.person.user)?.unwrap_or_default());
    if before.disabled {
        return reject(Code::Forbidden, "the account is disabled: ask an administrator of the cluster");
    }
    // With rights on record, the user's grants pause when they stay away.
    let rights = before.identity.and_then(|identity| identity.rights).or(Some(ProviderRights {
        administrator: false,
        space: None,
        issued_s: 0,
    }));
    let outcome = sync_provider_user(txn, at, &ProviderUser { rights, ..login.person.clone() })?;
    if let Some(administrator) = login.administrator {
        txn.put::<Users>(user, &UserRecord { administrator, ..preconditions::require_user(txn, user)? })?;
    }
    for (team, role) in &login.teams {
        let Some(mut record) =
            txn.get_record::<Teams>(team)?.filter(|record| record.members.get(user) != role.as_ref())
        else {
            continue;
        };
        // Even a team's last administrator leaves it. Those of the cluster can name another.
        if let Some(role) = role {
            teams::add_member(txn, team, record, user, *role)?;
        } else {
            record.members.remove(user);
            txn.put::<Teams>(team, &record)?;
            txn.remove::<TeamsOfUser>(&(user.clone(), team.clone()));
        }
    }
    match &login.session {
        Some((session, refresh, ends_at)) => sessions::open(txn, at, session, user, *ends_at, refresh),
        None => Ok(outcome),
    }
}
