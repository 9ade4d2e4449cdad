//! What a user has made that still works, and what needs a successor once they are disabled.

use super::{list, made_by};
use crate::{
    data::{
        encoding::stored_records::StateError,
        records::{
            accounts::{Invitations, Teams, Users},
            cases::Cases,
            schedules::Schedules,
            shares::Shares,
            spaces::Spaces,
        },
        state::reader::{StateReader, TableReader as _},
        wording::time_in_words::time,
    },
    people::{accounts::shutout::maker_of, owners::user_of},
};
use microtome_proto::{
    Timestamp, UserId,
    account::{CaseState, TeamRole},
    grant::{GrantKind, Leftover},
    space::{Member, SpaceRole},
    worklist::CasePriority,
};

pub fn list(view: &dyn StateReader, user: &UserId, at: Timestamp) -> Result<Vec<Leftover>, StateError> {
    let is_disabled = !is_enabled(view, user)?;
    let mut all = links(view, user, at)?;
    all.extend(made_by::list(view, user, at)?);
    if is_disabled {
        all.extend(cases(view, user)?);
        all.extend(teams(view, user)?);
        all.extend(spaces(view, user)?);
    } else {
        all.extend(invitations(view, user, at)?);
        if let Some(address) = view.get_record::<Users>(user)?.and_then(|user| user.email) {
            let text =
                format!("Links for resetting the password go to {address}: check that this is the user's address");
            all.push(Leftover::new(user, text));
        }
    }
    all.extend(schedules(view, user, is_disabled)?);
    Ok(all)
}

fn is_enabled(view: &dyn StateReader, user: &UserId) -> Result<bool, StateError> {
    Ok(view.get_record::<Users>(user)?.is_some_and(|user| !user.disabled))
}

fn links(view: &dyn StateReader, user: &UserId, at: Timestamp) -> Result<Vec<Leftover>, StateError> {
    let mut all = Vec::new();
    for entry in view.scan_records::<Shares>(&[], None) {
        let (id, share) = entry?;
        if share.expires_at <= at || maker_of(view, &share)?.as_ref() != Some(user) {
            continue;
        }
        let grant = list::of_share(view, &id, share, at)?;
        let kind = if grant.kind == GrantKind::S3Key { "key pair" } else { "link" };
        let label = grant.label.map(|label| format!(" for '{label}'")).unwrap_or_default();
        let state = match grant.suspended {
            Some(_) => "has stopped, but has not ended".to_owned(),
            None => format!("from {} still works, until {}", time(grant.created_at), time(grant.expires_at)),
        };
        let mut leftover = Leftover::new(&id, format!("The {kind} {id}{label} ({}) {state}", grant.scope));
        leftover.gives_access = grant.suspended.is_none();
        all.push(leftover);
    }
    Ok(all)
}

fn invitations(view: &dyn StateReader, user: &UserId, at: Timestamp) -> Result<Vec<Leftover>, StateError> {
    let mut all = Vec::new();
    for entry in view.scan_records::<Invitations>(&[], None) {
        let (id, invitation) = entry?;
        if at < invitation.ends_at && invitation.invited_by.as_ref() == Some(user) {
            let mut leftover =
                Leftover::new(&id, format!("The invitation {id} still works, until {}", time(invitation.ends_at)));
            leftover.gives_access = true;
            all.push(leftover);
        }
    }
    Ok(all)
}

fn cases(view: &dyn StateReader, user: &UserId) -> Result<Vec<Leftover>, StateError> {
    let mut all = Vec::new();
    for entry in view.scan_records::<Cases>(&[], None) {
        let (id, case) = entry?;
        if case.assignee.as_ref() == Some(user) && case.state != CaseState::Closed && case.deleted_at.is_none() {
            let kind = if case.priority == CasePriority::Urgent { "urgent case" } else { "case" };
            all.push(Leftover::new(&id, format!("The {kind} {} is still assigned to the user", case.name)));
        }
    }
    Ok(all)
}

fn teams(view: &dyn StateReader, user: &UserId) -> Result<Vec<Leftover>, StateError> {
    let mut all = Vec::new();
    for entry in view.scan_records::<Teams>(&[], None) {
        let (id, team) = entry?;
        let leaders: Vec<_> = team.members.iter().filter(|(_, role)| **role == TeamRole::Administrator).collect();
        if leaders.iter().any(|(leader, _)| *leader == user) && !any_enabled(view, leaders.iter().map(|(id, _)| *id))? {
            all.push(Leftover::new(&id, format!("The team {} has no other administrator", team.name)));
        }
    }
    Ok(all)
}

fn spaces(view: &dyn StateReader, user: &UserId) -> Result<Vec<Leftover>, StateError> {
    let mut all = Vec::new();
    for entry in view.scan_records::<Spaces>(&[], None) {
        let (name, space) = entry?;
        let mut managers = Vec::new();
        let mut has_team = false;
        for (member, _) in space.settings.members.iter().filter(|(_, role)| **role == SpaceRole::Manager) {
            match member {
                Member::User(manager) => managers.push(manager),
                Member::Team(_) => has_team = true,
            }
        }
        if managers.contains(&user) && !has_team && !any_enabled(view, managers)? {
            all.push(Leftover::new(&name, format!("The space '{name}' has no other manager")));
        }
    }
    Ok(all)
}

fn any_enabled<'a>(view: &dyn StateReader, users: impl IntoIterator<Item = &'a UserId>) -> Result<bool, StateError> {
    for user in users {
        if is_enabled(view, user)? {
            return Ok(true);
        }
    }
    Ok(false)
}

fn schedules(view: &dyn StateReader, user: &UserId, is_disabled: bool) -> Result<Vec<Leftover>, StateError> {
    let mut all = Vec::new();
    for entry in view.scan_records::<Schedules>(&[], None) {
        let (id, schedule) = entry?;
        let owner = schedule.owner.as_ref().map_or(Ok(None), |owner| user_of(view, owner))?;
        if !schedule.disabled && owner.or(schedule.parent.account).as_ref() == Some(user) {
            let state = if is_disabled { "no longer runs" } else { "still runs" };
            all.push(Leftover::new(&id, format!("The schedule {id} ('{}') {state}", schedule.definition.name)));
        }
    }
    Ok(all)
}
