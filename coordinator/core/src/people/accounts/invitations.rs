//! Creates, revokes, accepts and expires single-use invitations.

use super::{preconditions, teams};
use crate::{
    data::{
        commands::{
            apply_error::{ApplyError, ApplyResult, reject},
            outcome::Outcome,
            registration_and_removal::{InvitationPass, UserLifecycleCommand},
        },
        encoding::stored_records::StateError,
        records::accounts::{InvitationRecord, Invitations, PRUNED_MAX},
        state::{
            reader::{StateReader, TableReader as _},
            since,
            transaction::StateTransaction,
        },
    },
    people::{
        access::{Action, Decision, Resource, Subject, decide},
        owners::owner_of,
    },
    storage::cluster::{id_allocation::meta, lookup::is_from_before_restore},
};
use microtome_proto::{
    Code, InvitationId, TeamId, Timestamp, UserId,
    account::{INVITATIONS_MAX, TeamRole},
};

/// Maximum number of open invitations per inviter.
const INVITATIONS_PER_USER_MAX: usize = 200;
/// Why a pass is refused.
pub const INVALID: &str = "the invitation has expired, was already accepted or was revoked: ask for a new one";

pub(crate) fn invite(txn: &mut StateTransaction<'_>, at: Timestamp, command: &UserLifecycleCommand) -> ApplyResult {
    let UserLifecycleCommand::Invite { invitation, token, team, role, email, invited_by, ends_at } = command else {
        return reject(Code::Internal, "expected an invite command");
    };
    if let Some(team) = team {
        preconditions::require_team(txn, team)?;
    }
    if let Some(email) = &email
        && !since::is_storable_email(meta(txn)?.protocol(), email)
    {
        return reject(Code::BadRequest, "the e-mail address is not of the form ada@lab.example");
    }
    if txn.get_record::<Invitations>(invitation)?.is_some() {
        return reject(Code::Conflict, format!("invitation {invitation} already exists"));
    }
    if txn.scan_keys::<Invitations>(&[], None).nth(INVITATIONS_MAX - 1).transpose()?.is_some() {
        let detail =
            format!("the limit of {INVITATIONS_MAX} open invitations is reached: revoke those that are not needed");
        return reject(Code::Conflict, detail);
    }
    let mut own = 0;
    for entry in txn.scan_records::<Invitations>(&[], None) {
        own += usize::from(entry?.1.invited_by == *invited_by);
    }
    if own >= INVITATIONS_PER_USER_MAX && invited_by.is_some() {
        let detail = format!("you have {own} open invitations: revoke those that are not needed");
        return reject(Code::Conflict, detail);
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
    txn.put::<Invitations>(invitation, &record)?;
    Ok(Outcome::Done)
}

pub(crate) fn revoke(txn: &mut StateTransaction<'_>, invitation: &InvitationId) -> ApplyResult {
    match txn.get_record::<Invitations>(invitation)? {
        Some(_) => {
            txn.remove::<Invitations>(invitation);
            Ok(Outcome::Done)
        }
        None => reject(Code::NotFound, format!("there is no invitation {invitation}")),
    }
}

/// Accepts a team invitation for an existing user.
pub(crate) fn accept(
    txn: &mut StateTransaction<'_>,
    at: Timestamp,
    pass: &InvitationPass,
    user: &UserId,
) -> ApplyResult {
    preconditions::require_enabled_user(txn, user)?;
    if let Some(record) = txn.get_record::<Invitations>(&pass.invitation)?
        && record.token == pass.token
        && record.team.is_none()
    {
        return reject(Code::Conflict, "this invitation only creates an account, and you already have one");
    }
    redeem(txn, at, pass, user)?;
    Ok(Outcome::User { user: user.clone() })
}

/// Consumes an invitation and adds the user to its team.
pub(crate) fn redeem(
    txn: &mut StateTransaction<'_>,
    at: Timestamp,
    pass: &InvitationPass,
    user: &UserId,
) -> Result<(), ApplyError> {
    let Some(record) = find_valid(txn, at, pass)? else { return reject(Code::NotFound, INVALID) };
    txn.remove::<Invitations>(&pass.invitation);
    let Some(id) = &record.team else { return Ok(()) };
    let team = preconditions::require_team(txn, id)?;
    // Never demote an existing member.
    let role = team.members.get(user).copied().unwrap_or(TeamRole::Member).max(record.role);
    teams::add_member(txn, id, team, user, role)
}

/// Returns the invitation that a pass lets somebody use, if any.
pub fn find_valid(
    view: &dyn StateReader,
    at: Timestamp,
    pass: &InvitationPass,
) -> Result<Option<InvitationRecord>, StateError> {
    let Some(record) = view.get_record::<Invitations>(&pass.invitation)? else { return Ok(None) };
    if record.token != pass.token || record.ends_at <= at {
        return Ok(None);
    }
    if !may_still_invite(view, &record)? || is_from_before_restore(view, record.created_at)? {
        return Ok(None);
    }
    Ok(Some(record))
}

/// An invitation is valid only while the inviter has permission to invite.
fn may_still_invite(view: &dyn StateReader, record: &InvitationRecord) -> Result<bool, StateError> {
    let Some(user) = &record.invited_by else { return Ok(true) };
    Ok(may_invite(view, &Subject::of_owner(view, Some(&owner_of(user)))?, record.team.as_ref())?.is_ok())
}

/// Asks about making, seeing and revoking the invitations to a team, or those that only create an account.
pub fn may_invite(view: &dyn StateReader, subject: &Subject, team: Option<&TeamId>) -> Result<Decision, StateError> {
    match team {
        Some(team) => decide(view, subject, Action::Manage, Resource::Team(team)),
        None => decide(view, subject, Action::Administer, Resource::Cluster),
    }
}

/// Removes expired invitations.
pub(crate) fn prune(txn: &mut StateTransaction<'_>, at: Timestamp) -> Result<(), ApplyError> {
    let mut expired = Vec::new();
    for entry in txn.scan_records::<Invitations>(&[], None) {
        let (id, record) = entry?;
        if record.ends_at <= at {
            expired.push(id);
        }
    }
    for id in expired.iter().take(PRUNED_MAX) {
        txn.remove::<Invitations>(id);
    }
    Ok(())
}
