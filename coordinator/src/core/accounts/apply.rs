//! Applies commands for users, sessions, teams and cases.

use super::{
    cases, commands::AccountCommand, invitations, registration_and_removal, revoked_tokens, sessions, teams, users,
};
use crate::core::{apply_error::ApplyResult, outcome::Outcome, state::transaction::StateTransaction};
use microtome_proto::Timestamp;

pub(crate) fn dispatch(txn: &mut StateTransaction<'_>, at: Timestamp, command: &AccountCommand) -> ApplyResult {
    match command {
        AccountCommand::FirstUser { name, password } => users::create_first(txn, at, name, password),
        AccountCommand::CreateUser { request, name, service, administrator, password } => {
            let params = users::CreateUserParams {
                request: request.as_deref(),
                name,
                service: *service,
                administrator: *administrator,
                password: password.as_ref(),
            };
            users::create(txn, at, &params)
        }
        AccountCommand::UpdateUser { user, name, password, administrator, disabled } => {
            let changes = users::UserChanges {
                name: name.as_deref(),
                password: password.as_ref(),
                administrator: *administrator,
                disabled: *disabled,
            };
            users::update(txn, at, user, &changes)
        }
        AccountCommand::ChangePassword { user, expected_password_digest, password, keep } => {
            users::change_password(txn, user, expected_password_digest, password, keep.as_ref())
        }
        AccountCommand::DeleteUser { user } => users::delete(txn, at, user),
        AccountCommand::StartSession { session, user, expected_password_digest, refresh, ends_at, rehashed } => {
            let login = sessions::LoginParams { expected_password_digest, refresh, rehashed: rehashed.as_ref() };
            sessions::start(txn, at, session, user, *ends_at, &login)
        }
        AccountCommand::StartTokenSession { session, user, label, ends_at } => {
            sessions::start_token(txn, at, session, user, *ends_at, label)
        }
        AccountCommand::RefreshSession { session, old, new, ends_at } => {
            sessions::refresh(txn, at, session, old, new, *ends_at)
        }
        AccountCommand::EndSession { user, session } => sessions::end(txn, at, user, session),
        AccountCommand::RevokeToken { token, until, .. } => revoked_tokens::revoke(txn, at, token, *until),
        AccountCommand::Audit { .. } => Ok(Outcome::Done),
        AccountCommand::PruneExpired => {
            sessions::prune(txn, at)?;
            invitations::prune(txn, at)?;
            revoked_tokens::prune(txn, at)
        }
        AccountCommand::CreateTeam { request, name, administrator } => {
            teams::create(txn, at, request.as_deref(), name, administrator)
        }
        AccountCommand::UpdateTeam { team, name } => teams::update(txn, team, name.as_deref()),
        AccountCommand::DeleteTeam { team } => teams::delete(txn, team),
        AccountCommand::SetMember { team, user, role } => teams::set_member(txn, team, user, *role),
        AccountCommand::RemoveMember { team, user } => teams::remove_member(txn, team, user),
        AccountCommand::CreateCase {
            request,
            team,
            name,
            description,
            created_by,
            expires_in_s,
            idle_expires_in_s,
        } => {
            let params = cases::CreateCaseParams {
                request: request.as_deref(),
                team,
                name,
                description,
                created_by,
                lifetimes: (*expires_in_s, *idle_expires_in_s),
            };
            cases::create(txn, at, &params)
        }
        AccountCommand::UpdateCase { case, name, description, expires_in_s, idle_expires_in_s } => {
            let texts = (name.as_deref(), description.as_deref());
            cases::update(txn, case, texts, (*expires_in_s, *idle_expires_in_s))
        }
        AccountCommand::DeleteCase { case } => cases::delete(txn, at, case),
        AccountCommand::Lifecycle(command) => registration_and_removal::apply(txn, at, command),
    }
}
