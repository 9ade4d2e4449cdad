//! Looks up what a subject is in a team, a case or a space.

use super::Subject;
use crate::{
    data::{
        encoding::{key_encoding, stored_records::StateError},
        records::{
            accounts::{Teams, TeamsOfUser},
            cases::Cases,
        },
        state::reader::{StateReader, TableReader as _},
    },
    storage::{cluster::lookup::awaits_review, spaces::lookup::space_or_default},
};
use microtome_proto::{
    CaseId, TeamId,
    account::TeamRole,
    redaction::Redaction,
    space::{Member, PUBLIC, SpaceRole, Visibility},
};

/// The sum of a subject's roles in a space, and the policies there.
pub(super) struct SpaceRoles {
    /// A reader, writer or manager.
    pub(super) is_reading_member: bool,
    /// As a member or by the space's visibility, perhaps only under a policy.
    pub(super) is_reader: bool,
    pub(super) uploads: bool,
    /// Uploads, and is more than a dropper.
    pub(super) writes: bool,
    pub(super) manages: bool,
    /// The policy that applies to the subject.
    pub(super) hidden: Redaction,
    /// The policy for the links that the subject makes.
    pub(super) link_policy: Redaction,
}

pub(super) fn in_space(view: &dyn StateReader, subject: &Subject, name: &str) -> Result<SpaceRoles, StateError> {
    let settings = space_or_default(view, name)?.settings;
    let is_subject = |member: &Member| match member {
        Member::User(id) => Ok(subject.user() == Some(id)),
        Member::Team(team) => in_team(view, subject, team).map(|role| role.is_some()),
    };
    let mut roles = Vec::from_iter(subject.is_administrator.then_some(SpaceRole::Manager));
    roles.extend(subject.token_space().filter(|own| *own == name || name == PUBLIC).map(|_| SpaceRole::Writer));
    for (member, role) in &settings.members {
        roles.extend(is_subject(member)?.then_some(*role));
    }
    let is_reading_member = roles.iter().any(|role| *role != SpaceRole::Dropper);
    let (uploads, manages) = (roles.iter().any(|role| *role != SpaceRole::Reader), roles.contains(&SpaceRole::Manager));
    let is_visible = match settings.visibility {
        Visibility::Anonymous => !subject.is_anonymous() || !awaits_review(view)?,
        Visibility::Public => !subject.is_anonymous(),
        Visibility::Private => false,
    };
    let writes = uploads && is_reading_member;
    let mut hidden = if writes { Redaction::Nothing } else { settings.hide };
    for (member, hide) in &settings.hide_from {
        if !manages && is_subject(member)? {
            hidden = hidden.max(*hide);
        }
    }
    let (is_reader, link_policy) = (is_reading_member || is_visible, hidden.max(settings.hide));
    Ok(SpaceRoles { is_reading_member, is_reader, uploads, writes, manages, hidden, link_policy })
}

/// An administrator of the cluster is one of every team.
pub(super) fn in_team(
    view: &dyn StateReader,
    subject: &Subject,
    team: &TeamId,
) -> Result<Option<TeamRole>, StateError> {
    match subject.user() {
        _ if subject.is_administrator => Ok(view.get_record::<Teams>(team)?.map(|_| TeamRole::Administrator)),
        Some(user) => view.get_record::<TeamsOfUser>(&(user.clone(), team.clone())),
        None => Ok(None),
    }
}

pub(super) fn administers_a_team(view: &dyn StateReader, subject: &Subject) -> Result<bool, StateError> {
    let Some(user) = subject.user() else { return Ok(false) };
    view.scan_records::<TeamsOfUser>(&key_encoding::numbered(user.as_str()), None)
        .try_fold(false, |found, entry| Ok(found || entry?.1 == TeamRole::Administrator))
}

/// Each includes those before it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum CaseRole {
    Outsider,
    Member,
    Creator,
    TeamAdministrator,
}

pub(super) fn in_case(view: &dyn StateReader, subject: &Subject, id: &CaseId) -> Result<CaseRole, StateError> {
    let Some(case) = view.get_record::<Cases>(id)?.filter(|case| case.deleted_at.is_none()) else {
        return Ok(CaseRole::Outsider);
    };
    Ok(match in_team(view, subject, &case.team)? {
        Some(TeamRole::Administrator) => CaseRole::TeamAdministrator,
        Some(TeamRole::Member) if subject.is_account(&case.created_by) => CaseRole::Creator,
        Some(TeamRole::Member) => CaseRole::Member,
        None => CaseRole::Outsider,
    })
}
