//! The part of [`crate::safekeeping::audit::command_events`] for users, sessions, teams and cases.

#![deny(clippy::wildcard_enum_match_arm, clippy::match_wildcard_for_single_variants)]

use super::events::{
    AuditEvent,
    Coverage::{self, Entry, Exempt, OldEntry, OldEntryWithNewDetail},
    creation, field, join,
};
use crate::data::commands::{
    accounts::{AccountCommand, CaseChanges, NewCase},
    command::Command,
    outcome::Outcome,
    registration_and_removal::UserLifecycleCommand,
};

pub(super) fn of_account(command: &AccountCommand, outcome: &Outcome) -> Coverage<'static> {
    match command {
        AccountCommand::FirstUser { name, .. } => creation("create_user", outcome, name),
        AccountCommand::CreateUser { name, service, administrator, .. } => {
            creation("create_user", outcome, format!("{name}{}", kind_and_rank(*service, *administrator)))
        }
        AccountCommand::UpdateUser { user, name, password, administrator, disabled } => {
            OldEntry(AuditEvent::new("update_user", user).with(join([
                field("name", name.as_ref()),
                password.as_ref().map(|_| "password".to_owned()),
                field("administrator", *administrator),
                field("disabled", *disabled),
            ])))
        }
        AccountCommand::ChangePassword { user, .. } => OldEntry(AuditEvent::new("change_password", user)),
        AccountCommand::DeleteUser { user } => OldEntry(AuditEvent::new("delete_user", user)),
        AccountCommand::StartSession { session, .. } => OldEntry(AuditEvent::new("login", session)),
        AccountCommand::StartTokenSession { session, user, label, .. } => {
            OldEntry(AuditEvent::new("create_token", user).with(format!("{label}, {session}")))
        }
        AccountCommand::RefreshSession { session, .. } => {
            let Outcome::RefreshTokenReused { user } = outcome else {
                return Entry(AuditEvent::new("refresh_session", session));
            };
            let detail = format!("{session}: its refresh token came a second time, and may be stolen");
            OldEntry(AuditEvent::new("end_session", user).with(detail))
        }
        AccountCommand::EndSession { user, session } => {
            OldEntry(AuditEvent::new("end_session", user).with(session.as_str()))
        }
        AccountCommand::RevokeToken { bearer, .. } => OldEntry(AuditEvent::new("revoke_token", bearer)),
        AccountCommand::Audit { act: action, object } => OldEntry(AuditEvent::new(action.clone(), object)),
        AccountCommand::PruneExpired => {
            Exempt("removes sessions, invitations, links and tokens that have already ended")
        }
        AccountCommand::CreateTeam { name, .. } => creation("create_team", outcome, name),
        AccountCommand::UpdateTeam { team, name } => {
            OldEntryWithNewDetail(AuditEvent::new("update_team", team).with(join([field("name", name.as_ref())])))
        }
        AccountCommand::DeleteTeam { team } => OldEntry(AuditEvent::new("delete_team", team)),
        AccountCommand::SetMember { team, user, role } => {
            OldEntry(AuditEvent::new("set_member", team).with(format!("{user}: {role}")))
        }
        AccountCommand::RemoveMember { team, user } => {
            OldEntry(AuditEvent::new("remove_member", team).with(user.as_str()))
        }
        AccountCommand::CreateCase(NewCase { team, name, .. }) => {
            creation("create_case", outcome, format!("{name}, {team}"))
        }
        AccountCommand::UpdateCase(CaseChanges { case, name, description, expires_in_s, idle_expires_in_s }) => {
            OldEntryWithNewDetail(AuditEvent::new("update_case", case).with(join([
                field("name", name.as_ref()),
                // It may have a diagnosis, and the log outlives the case.
                description.as_ref().map(|_| "description".to_owned()),
                field("expires_in_s", *expires_in_s),
                field("idle_expires_in_s", *idle_expires_in_s),
            ])))
        }
        AccountCommand::DeleteCase { case } => OldEntry(AuditEvent::new("delete_case", case)),
        AccountCommand::Lifecycle(command) => of_lifecycle(command, outcome),
    }
}

fn kind_and_rank(service: bool, administrator: bool) -> String {
    let kind = if service { ", service account" } else { "" };
    let rank = if administrator { ", administrator" } else { "" };
    format!("{kind}{rank}")
}

/// Returns the end of a detail that earlier versions leave out of their hash chain.
pub(super) fn rank_of_new_user(command: &Command) -> Option<String> {
    if let Command::Once { command, .. } = command {
        return rank_of_new_user(command);
    }
    let Command::Account(AccountCommand::Lifecycle(UserLifecycleCommand::Add(user))) = command else { return None };
    Some(kind_and_rank(user.service, user.administrator))
}

fn of_lifecycle(command: &UserLifecycleCommand, outcome: &Outcome) -> Coverage<'static> {
    match command {
        UserLifecycleCommand::Add(new_user) => {
            let via = match (&new_user.invitation, new_user.by_mail) {
                (Some(pass), _) => format!(", by {}", pass.invitation),
                (None, true) => ", by e-mail".to_owned(),
                (None, false) => String::new(),
            };
            creation("create_user", outcome, format!("{}{via}", new_user.name))
        }
        UserLifecycleCommand::UpdateProfile { user, display_name, email } => {
            let detail = join([field("display name", display_name.as_ref()), field("e-mail", email.as_ref())]);
            OldEntryWithNewDetail(AuditEvent::new("update_user", user).with(detail))
        }
        UserLifecycleCommand::SyncProviderUser(known) => {
            Entry(AuditEvent::new("sync_user", &known.user).with(format!("{} at {}", known.subject, known.issuer)))
        }
        UserLifecycleCommand::ResetPassword { user, .. } => OldEntry(AuditEvent::new("reset_password", user)),
        UserLifecycleCommand::Invite { invitation, team, email, .. } => {
            let to = join([team.as_ref().map(ToString::to_string), email.clone()]);
            OldEntry(AuditEvent::new("invite", invitation).with(to))
        }
        UserLifecycleCommand::Uninvite { invitation } => OldEntry(AuditEvent::new("delete_invitation", invitation)),
        UserLifecycleCommand::Accept { pass, user } => {
            OldEntry(AuditEvent::new("accept_invitation", &pass.invitation).with(user.as_str()))
        }
        UserLifecycleCommand::RemoveWithMaterials { user } => {
            OldEntry(AuditEvent::new("delete_user", user).with("with all files"))
        }
        UserLifecycleCommand::Active { .. }
        | UserLifecycleCommand::TrackActivity
        | UserLifecycleCommand::ReportedUnused { .. } => Exempt("keeps track of unused accounts"),
    }
}
