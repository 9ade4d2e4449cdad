//! Mirrors users, teams and credentials.

use super::{Mirrored, forget_request, mirror_as_stored, release};
use crate::{
    changes::{
        set_aside::Import,
        standby::merge::{Versions, name_for},
    },
    data::{
        commands::apply_error::ApplyError,
        encoding::{key_encoding, stored_records::StateError},
        records::{
            accounts::{
                Revoked, SessionRecord, Sessions, TeamRecord, Teams, TeamsOfUser, UserRecord, Users, UsersByEmail,
                UsersByName, UsersByOwner,
            },
            spaces::owner_text,
        },
        state::{
            reader::{StateReader, TableReader as _},
            transaction::StateTransaction,
        },
    },
    people::accounts::{
        preconditions::require_team, provider_login::first_team_named, revoked_tokens, sessions, users,
    },
    storage::cluster::id_allocation::next_counter,
};
use microtome_proto::{SessionId, TeamId, Timestamp, UserId, account::TeamRole};

mirror_as_stored!(Invitations, |id| "The invitation {id}");
mirror_as_stored!(Shares, |id| "The link or key pair {id}");

impl Mirrored for Revoked {
    type Portable = Timestamp;
    const ONLY_GROWS: bool = true;

    fn export(_: &dyn StateReader, token: &String, until: Timestamp) -> Result<Option<Timestamp>, StateError> {
        // Each site revokes sessions, users and nodes by itself, when their records change.
        Ok(if token.contains('-') { None } else { Some(until) })
    }

    fn import(
        txn: &mut StateTransaction<'_>,
        _: &Import,
        token: &String,
        after: Option<Timestamp>,
    ) -> Result<(), ApplyError> {
        txn.set::<Self>(token, after.as_ref())?;
        revoked_tokens::bump_version(txn)
    }

    fn title(_: &dyn StateReader, _: &String, _: &Timestamp) -> String {
        "A revoked token".to_owned()
    }
}

impl Mirrored for Users {
    type Portable = UserRecord;

    fn export(_: &dyn StateReader, _: &UserId, user: UserRecord) -> Result<Option<UserRecord>, StateError> {
        Ok(Some(UserRecord { request: None, ..user }))
    }

    fn import(
        txn: &mut StateTransaction<'_>,
        import: &Import,
        id: &UserId,
        after: Option<UserRecord>,
    ) -> Result<(), ApplyError> {
        let before = txn.get_record::<Self>(id)?;
        if let Some(before) = &before {
            release::<UsersByName>(txn, &before.name.to_lowercase(), id)?;
            users::unindex_user(txn, id, before)?;
            forget_request(txn, before.request.as_ref());
            end_lost_access(txn, import.at, id, before, after.as_ref())?;
        }
        txn.set::<Self>(id, after.as_ref())?;
        let Some(user) = after else { return Ok(()) };
        if !user.disabled && before.is_none_or(|before| before.disabled) {
            revoked_tokens::readmit_user(txn, id)?;
        }
        txn.put::<UsersByName>(&user.name.to_lowercase(), id)?;
        if let Some(email) = &user.email {
            txn.put::<UsersByEmail>(&(email.to_lowercase(), id.clone()), &())?;
        }
        if let Some(owner) = user.identity.and_then(|identity| identity.owner) {
            txn.put::<UsersByOwner>(&owner_text(&owner), id)?;
        }
        if user.removing_since.is_some() {
            next_counter(txn, |meta| &mut meta.users_removing)?;
        }
        Ok(())
    }

    fn title(_: &dyn StateReader, id: &UserId, user: &UserRecord) -> String {
        format!("The user {} [{id}]", user.name)
    }

    fn merge(
        txn: &mut StateTransaction<'_>,
        _: &Import,
        id: &UserId,
        versions: &mut Versions<UserRecord>,
    ) -> Result<Option<UserRecord>, ApplyError> {
        if let Some(ours) = &versions.ours
            && let Some(theirs) = &mut versions.theirs
        {
            // A provider's user has the same id wherever they log in first.
            theirs.created_at = ours.created_at;
        }
        let merged = versions.merged(txn);
        if versions.ours.as_ref().is_some_and(administers)
            && !merged.as_ref().is_some_and(administers)
            && !has_other_administrator(txn, id)?
        {
            let advice = "If none is left, appoint one with a token from 'microtome cluster token'";
            versions.remarks.push(format!("the first site has removed the standby's last administrator. {advice}"));
        }
        let Some(mut user) = merged else {
            for (_, team) in txn
                .scan_keys::<TeamsOfUser>(&key_encoding::numbered(id.as_str()), None)
                .collect::<Result<Vec<_>, _>>()?
            {
                let mut record = require_team(txn, &team)?;
                record.members.remove(id);
                versions.remarks.extend(lack_of_administrator(&record));
                txn.put::<Teams>(&team, &record)?;
                txn.remove::<TeamsOfUser>(&(id.clone(), team));
            }
            return Ok(None);
        };
        if txn.get_record::<UsersByName>(&user.name.to_lowercase())?.is_some_and(|other| other != *id) {
            user.name = format!("{}~{id}", user.name);
            versions
                .remarks
                .push(format!("both sites gave that name to a user. This one now logs in as '{}'", user.name));
        }
        Ok(Some(user))
    }
}

fn administers(user: &UserRecord) -> bool {
    user.administrator && !user.disabled && !user.service
}

fn has_other_administrator(view: &dyn StateReader, id: &UserId) -> Result<bool, StateError> {
    for entry in view.scan_records::<Users>(&[], None) {
        let (other, user) = entry?;
        if other != *id && administers(&user) {
            return Ok(true);
        }
    }
    Ok(false)
}

fn end_lost_access(
    txn: &mut StateTransaction<'_>,
    at: Timestamp,
    id: &UserId,
    before: &UserRecord,
    after: Option<&UserRecord>,
) -> Result<(), ApplyError> {
    let is_shut_out = !before.disabled && after.is_none_or(|after| after.disabled);
    if is_shut_out {
        revoked_tokens::revoke_user(txn, at, id)?;
    }
    if is_shut_out
        || after.is_some_and(|after| after.password != before.password || after.created_at != before.created_at)
    {
        sessions::revoke_all_sessions(txn, at, id)?;
    }
    Ok(())
}

impl Mirrored for Sessions {
    type Portable = SessionRecord;

    fn export(_: &dyn StateReader, _: &SessionId, session: SessionRecord) -> Result<Option<SessionRecord>, StateError> {
        // A login that is refreshed at two sites would look stolen.
        Ok(if session.refresh.is_some() { None } else { Some(session) })
    }

    fn import(
        txn: &mut StateTransaction<'_>,
        import: &Import,
        id: &SessionId,
        after: Option<SessionRecord>,
    ) -> Result<(), ApplyError> {
        let before = txn.get_record::<Self>(id)?;
        if let Some(before) = &before
            && after.is_none()
        {
            sessions::revoke_tokens(txn, import.at, id, before)?;
        }
        Ok(sessions::store(txn, id, before.as_ref(), after.as_ref())?)
    }

    fn title(view: &dyn StateReader, id: &SessionId, session: &SessionRecord) -> String {
        format!("The token {id} of {}", name_for(view, session.user.as_str()))
    }

    fn merge(
        txn: &mut StateTransaction<'_>,
        _: &Import,
        _: &SessionId,
        versions: &mut Versions<SessionRecord>,
    ) -> Result<Option<SessionRecord>, ApplyError> {
        let Some(session) = versions.merged(txn) else { return Ok(None) };
        let is_enabled = txn.get_record::<Users>(&session.user)?.is_some_and(|user| !user.disabled);
        Ok(if is_enabled { Some(session) } else { None })
    }
}

impl Mirrored for Teams {
    type Portable = TeamRecord;

    fn export(view: &dyn StateReader, id: &TeamId, team: TeamRecord) -> Result<Option<TeamRecord>, StateError> {
        Ok(Some(TeamRecord { identity: Some(team.identity(view, id)?), request: None, ..team }))
    }

    fn import(
        txn: &mut StateTransaction<'_>,
        _: &Import,
        id: &TeamId,
        after: Option<TeamRecord>,
    ) -> Result<(), ApplyError> {
        if let Some(before) = txn.get_record::<Self>(id)? {
            forget_request(txn, before.request.as_ref());
            for user in before.members.into_keys() {
                txn.remove::<TeamsOfUser>(&(user, id.clone()));
            }
        }
        for (user, role) in after.iter().flat_map(|team| &team.members) {
            txn.put::<TeamsOfUser>(&(user.clone(), id.clone()), role)?;
        }
        Ok(txn.set::<Self>(id, after.as_ref())?)
    }

    fn title(_: &dyn StateReader, id: &TeamId, team: &TeamRecord) -> String {
        format!("The team {} [{id}]", team.name)
    }

    fn merge(
        txn: &mut StateTransaction<'_>,
        _: &Import,
        _: &TeamId,
        versions: &mut Versions<TeamRecord>,
    ) -> Result<Option<TeamRecord>, ApplyError> {
        let Some(mut team) = versions.merged_without_deletion(txn) else { return Ok(None) };
        for user in team.members.keys().cloned().collect::<Vec<_>>() {
            if txn.get_record::<Users>(&user)?.is_none() {
                team.members.remove(&user);
            }
        }
        versions.remarks.extend(lack_of_administrator(&team));
        if versions.ours.is_none() && first_team_named(txn, &team.name)?.is_some() {
            versions.remarks.push("both sites made a team of that name, and they stay two".to_owned());
        }
        Ok(Some(team))
    }
}

fn lack_of_administrator(team: &TeamRecord) -> Option<String> {
    if team.members.values().any(|role| *role == TeamRole::Administrator) {
        return None;
    }
    Some(format!("the team {} may have no administrator now: name one", team.name))
}
