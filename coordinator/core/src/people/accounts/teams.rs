//! Teams and their members. A team always has at least one administrator.

use super::preconditions::{self, check_text, require_team};
use crate::{
    data::{
        commands::{
            apply_error::{ApplyError, ApplyResult, reject},
            outcome::Outcome,
        },
        encoding::{key_encoding, stored_records::StateError},
        records::{
            accounts::{TeamRecord, Teams, TeamsOfUser},
            requests::{RequestRecord, Requests},
        },
        state::{reader::TableReader as _, since, transaction::StateTransaction},
    },
    storage::{
        cluster::id_allocation::{meta, next_counter},
        idempotency::{key_reused, previous_request},
    },
};
use microtome_proto::{
    Code, TeamId, Timestamp, UserId,
    account::TeamRole,
    limits::{TEAM_MEMBERS_MAX, TEAM_NAMES_MAX, TEAMS_OF_USER_MAX},
};
use std::collections::BTreeMap;

pub(crate) fn create(
    txn: &mut StateTransaction<'_>,
    at: Timestamp,
    request: Option<&str>,
    name: &str,
    administrator: &UserId,
) -> ApplyResult {
    if let Some(earlier) = previous_request(txn, request)? {
        let RequestRecord::Team(team) = earlier else { return key_reused() };
        let record = require_team(txn, &team)?;
        let is_same = record.name == name && record.members.contains_key(administrator);
        return if is_same { Ok(Outcome::Team { team }) } else { key_reused() };
    }
    check_text("name", name)?;
    let team = TeamId::from_counter(next_counter(txn, |meta| &mut meta.team_last)?);
    let record = TeamRecord {
        identity: None,
        name: name.to_owned(),
        names: BTreeMap::new(),
        members: BTreeMap::new(),
        request: request.map(str::to_owned),
        created_at: at,
    };
    add_member(txn, &team, record, administrator, TeamRole::Administrator)?;
    if let Some(request) = request {
        txn.put::<Requests>(&request.to_owned(), &RequestRecord::Team(team.clone()))?;
    }
    Ok(Outcome::Team { team })
}

pub(crate) fn update(txn: &mut StateTransaction<'_>, at: Timestamp, team: &TeamId, name: Option<&str>) -> ApplyResult {
    let mut record = require_team(txn, team)?;
    if let Some(name) = name {
        check_text("name", name)?;
        if meta(txn)?.protocol() >= since::FORMER_TEAM_NAMES {
            record.names.entry(record.name.to_lowercase()).or_insert(record.created_at);
            record.names.entry(name.to_lowercase()).or_insert(at);
            if record.names.len() > TEAM_NAMES_MAX {
                let detail = format!(
                    "'{}' ({team}) has had {TEAM_NAMES_MAX} names, which is the limit: choose one of those",
                    record.name
                );
                return reject(Code::Conflict, detail);
            }
        }
        name.clone_into(&mut record.name);
    }
    txn.put::<Teams>(team, &record)?;
    Ok(Outcome::Team { team: team.clone() })
}

pub(crate) fn set_member(txn: &mut StateTransaction<'_>, team: &TeamId, user: &UserId, role: TeamRole) -> ApplyResult {
    let record = require_team(txn, team)?;
    if role == TeamRole::Member && is_last_admin(&record, user) {
        return reject_last_admin(team, &record, user);
    }
    add_member(txn, team, record, user, role)?;
    Ok(Outcome::Team { team: team.clone() })
}

pub(crate) fn remove_member(txn: &mut StateTransaction<'_>, team: &TeamId, user: &UserId) -> ApplyResult {
    let mut record = require_team(txn, team)?;
    if !record.members.contains_key(user) {
        return reject(Code::NotFound, format!("{user} does not belong to '{}' ({team})", record.name));
    }
    if is_last_admin(&record, user) {
        return reject_last_admin(team, &record, user);
    }
    record.members.remove(user);
    txn.put::<Teams>(team, &record)?;
    txn.remove::<TeamsOfUser>(&(user.clone(), team.clone()));
    Ok(Outcome::Team { team: team.clone() })
}

/// Removes a user from all teams.
pub(crate) fn leave_all(txn: &mut StateTransaction<'_>, user: &UserId) -> Result<(), ApplyError> {
    let mut left = Vec::new();
    let mut sole_admin_of = Vec::new();
    for team in of_user(txn, user)? {
        let mut record = require_team(txn, &team)?;
        if is_last_admin(&record, user) {
            sole_admin_of.push(format!("'{}' ({team})", record.name));
        }
        record.members.remove(user);
        left.push((team, record));
    }
    if !sole_admin_of.is_empty() {
        let detail = format!(
            "{user} is the only administrator of {}: make another member administrator there first",
            sole_admin_of.join(", ")
        );
        return reject(Code::Conflict, detail);
    }
    for (team, record) in left {
        txn.put::<Teams>(&team, &record)?;
        txn.remove::<TeamsOfUser>(&(user.clone(), team));
    }
    Ok(())
}

pub(crate) fn add_member(
    txn: &mut StateTransaction<'_>,
    team: &TeamId,
    mut record: TeamRecord,
    user: &UserId,
    role: TeamRole,
) -> Result<(), ApplyError> {
    preconditions::require_user(txn, user)?;
    if record.members.insert(user.clone(), role).is_none() {
        if record.members.len() > TEAM_MEMBERS_MAX {
            let detail = format!("'{}' ({team}) already has the maximum of {TEAM_MEMBERS_MAX} members", record.name);
            return reject(Code::Conflict, detail);
        }
        if of_user(txn, user)?.len() >= TEAMS_OF_USER_MAX {
            return reject(
                Code::Conflict,
                format!("{user} already belongs to the maximum of {TEAMS_OF_USER_MAX} teams"),
            );
        }
    }
    txn.put::<Teams>(team, &record)?;
    Ok(txn.put::<TeamsOfUser>(&(user.clone(), team.clone()), &role)?)
}

fn of_user(txn: &StateTransaction<'_>, user: &UserId) -> Result<Vec<TeamId>, StateError> {
    txn.scan_keys::<TeamsOfUser>(&key_encoding::numbered(user.as_str()), None)
        .map(|key| key.map(|(_, team)| team))
        .collect()
}

fn is_last_admin(record: &TeamRecord, user: &UserId) -> bool {
    let mut admins = record.members.iter().filter(|(_, role)| **role == TeamRole::Administrator);
    record.members.get(user) == Some(&TeamRole::Administrator) && admins.all(|(admin, _)| admin == user)
}

fn reject_last_admin(team: &TeamId, record: &TeamRecord, user: &UserId) -> ApplyResult {
    let detail = format!(
        "{user} is the only administrator of '{}' ({team}): make another member administrator first",
        record.name
    );
    reject(Code::Conflict, detail)
}
