//! Creates, revokes, accepts and expires single-use invitations.

use super::{
    super::{Applied, Stop, refuse},
    sessions::TIDIED_MAX,
    teams, users,
};
use crate::core::{
    access::Principal,
    command::{InvitationPass, Outcome, PeopleCommand},
    draft::Draft,
    tables::{InvitationRecord, Invitations, TeamRole},
    view::{Typed as _, ViewError},
};
use microtome_proto::{
    Code, InvitationId, Timestamp, UserId,
    account::{INVITATIONS_MAX, is_email},
};

/// Maximum number of open invitations per inviter.
const INVITATIONS_OF_ONE_MAX: usize = 200;

pub(super) fn invite(draft: &mut Draft<'_>, at: Timestamp, command: &PeopleCommand) -> Applied {
    let PeopleCommand::Invite { invitation, token, team, role, email, invited_by, ends_at } = command else {
        return refuse(Code::Internal, "expected an invite command");
    };
    if let Some(team) = team {
        teams::known(draft, team)?;
    }
    if email.as_ref().is_some_and(|email| !is_email(email)) {
        return refuse(Code::BadRequest, "the e-mail address is not of the form ada@lab.example");
    }
    if draft.get_record::<Invitations>(invitation)?.is_some() {
        return refuse(Code::Conflict, format!("invitation {invitation} already exists"));
    }
    if draft.scan_keys::<Invitations>(&[], None).nth(INVITATIONS_MAX - 1).transpose()?.is_some() {
        let detail = format!("the limit of {INVITATIONS_MAX} open invitations is reached: revoke those that are not needed");
        return refuse(Code::Conflict, detail);
    }
    let mut own = 0;
    for entry in draft.scan_records::<Invitations>(&[], None) {
        own += usize::from(entry?.1.invited_by == *invited_by);
    }
    if own >= INVITATIONS_OF_ONE_MAX && invited_by.is_some() {
        let detail = format!("you have {own} open invitations: revoke those that are not needed");
        return refuse(Code::Conflict, detail);
    }
    let record = InvitationRecord {
        team: team.clone(),
        role: *role,
        email: email.clone(),
        invited_by: invited_by.clone(),
        token: token.clone(),
        created_at: at,
        ends_at: *ends_at,
    };
    draft.put::<Invitations>(invitation, &record)?;
    Ok(Outcome::Done)
}

pub(super) fn take_back(draft: &mut Draft<'_>, invitation: &InvitationId) -> Applied {
    match draft.get_record::<Invitations>(invitation)? {
        Some(_) => {
            draft.remove::<Invitations>(invitation);
            Ok(Outcome::Done)
        }
        None => refuse(Code::NotFound, format!("there is no invitation {invitation}")),
    }
}

/// Accepts a team invitation for an existing user.
pub(super) fn accept(draft: &mut Draft<'_>, at: Timestamp, pass: &InvitationPass, user: &UserId) -> Applied {
    users::enabled(draft, user)?;
    if let Some(record) = draft.get_record::<Invitations>(&pass.invitation)?
        && record.token == pass.token
        && record.team.is_none()
    {
        return refuse(Code::Conflict, "this invitation only creates an account, and you already have one");
    }
    enter(draft, at, pass, user)?;
    Ok(Outcome::User { user: user.clone() })
}

/// Consumes an invitation and adds the user to its team.
pub(super) fn enter(draft: &mut Draft<'_>, at: Timestamp, pass: &InvitationPass, user: &UserId) -> Result<(), Stop> {
    let found = draft.get_record::<Invitations>(&pass.invitation)?;
    let Some(record) = found.filter(|record| record.token == pass.token && record.ends_at > at) else {
        return ended();
    };
    if !may_still_invite(draft, &record)? {
        return ended();
    }
    draft.remove::<Invitations>(&pass.invitation);
    let Some(id) = &record.team else { return Ok(()) };
    let team = teams::known(draft, id)?;
    // Never demote an existing member.
    let role = team.members.get(user).copied().unwrap_or(TeamRole::Member).max(record.role);
    teams::join(draft, id, team, user, role)
}

/// An invitation is valid only while the inviter has permission to invite.
fn may_still_invite(draft: &Draft<'_>, record: &InvitationRecord) -> Result<bool, ViewError> {
    let Some(user) = &record.invited_by else { return Ok(true) };
    let inviter = Principal::User(user.clone());
    match &record.team {
        Some(team) => Ok(inviter.role_in(draft, team)? == Some(TeamRole::Administrator)),
        None => inviter.is_administrator(draft),
    }
}

fn ended<T>() -> Result<T, Stop> {
    refuse(Code::NotFound, "the invitation has expired, was already accepted or was revoked: ask for a new one")
}

/// Removes expired invitations.
pub(super) fn tidy(draft: &mut Draft<'_>, at: Timestamp) -> Result<(), Stop> {
    let mut ended = Vec::new();
    for entry in draft.scan_records::<Invitations>(&[], None) {
        let (id, record) = entry?;
        if record.ends_at <= at {
            ended.push(id);
        }
    }
    for id in ended.iter().take(TIDIED_MAX) {
        draft.remove::<Invitations>(id);
    }
    Ok(())
}
