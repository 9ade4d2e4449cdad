//! Records user activity and creates accounts for users of identity providers. Both are triggered by requests, at most
//! once per hour and user.

use crate::{
    core::data::{
        commands::{
            accounts::AccountCommand,
            command::Command,
            registration_and_removal::{ProviderUser, UserLifecycleCommand},
        },
        records::accounts::{ProviderRights, UserRecord, Users},
        state::reader::TableReader as _,
    },
    http::App,
};
use microtome_incoming_http::auth::Caller;
use microtome_proto::{
    Problem, Timestamp, UserId,
    account::is_email,
    token::{Bearer, Person, Role},
};
use parking_lot::Mutex;
use std::{collections::HashSet, sync::Arc};

/// Resolution of the last-activity time, in milliseconds.
const RESOLUTION_MS: i64 = 3_600_000;
/// Maximum number of concurrent activity writes.
const WRITING_MAX: usize = 64;

/// Users whose activity is being written.
#[derive(Default)]
pub(crate) struct ActivityWrites(Arc<Mutex<HashSet<UserId>>>);

impl App {
    /// Records that a user is active. Users of an identity provider get an account on their first request.
    ///
    /// # Errors
    /// Fails if the account cannot be created.
    pub(crate) async fn record_activity(&self, caller: &Caller) -> Result<(), Problem> {
        let Some(bearer) = caller.bearer() else { return Ok(()) };
        let user = match (&bearer.person, bearer.role) {
            (Some(person), _) => person.user.clone(),
            (None, Role::User) => match bearer.name.parse() {
                Ok(user) => user,
                Err(_) => return Ok(()),
            },
            _ => return Ok(()),
        };
        let record = self.read_state(|view| view.get_record::<Users>(&user))?;
        let Some(person) = &bearer.person else {
            if record.is_some_and(|record| is_activity_stale(&record)) {
                self.propose_in_background(user.clone(), UserLifecycleCommand::Active { user });
            }
            return Ok(());
        };
        let stored = record.as_ref().and_then(|record| record.identity.as_ref()?.rights.as_ref());
        let rights = newest_rights(bearer, stored);
        let has_new_rights =
            stored.is_none_or(|old| old.administrator != rights.administrator || old.space != rights.space);
        let command = || UserLifecycleCommand::SyncProviderUser(Box::new(provider_user(bearer, person, rights)));
        match record {
            Some(record) if record.disabled => {}
            Some(_) if has_new_rights => drop(self.propose_for_people(None, command()).await?),
            Some(record) if is_activity_stale(&record) || differs(&record, person) => {
                self.propose_in_background(user, command());
            }
            Some(_) => {}
            None => drop(self.propose_for_people(None, command()).await?),
        }
        Ok(())
    }

    /// Records that one of a user's S3 key pairs is in use.
    pub(in crate::http) fn record_key_activity(&self, user: &UserId) -> Result<(), Problem> {
        // The grants of a provider's user end when their activity does, so a key pair must not keep itself alive.
        if let Some(record) = self.read_state(|view| view.get_record::<Users>(user))?
            && record.identity.is_none()
            && is_activity_stale(&record)
        {
            self.propose_in_background(user.clone(), UserLifecycleCommand::Active { user: user.clone() });
        }
        Ok(())
    }

    /// Proposes the command without delaying the request.
    fn propose_in_background(&self, user: UserId, command: UserLifecycleCommand) {
        let writing = Arc::clone(&self.activity_writes.0);
        {
            let mut writing = writing.lock();
            if writing.len() >= WRITING_MAX || !writing.insert(user.clone()) {
                return;
            }
        }
        let group = Arc::clone(&self.group);
        tokio::spawn(async move {
            if let Err(error) = group.propose(Command::Account(AccountCommand::Lifecycle(command))).await {
                tracing::debug!(%error, "cannot record user activity; will retry");
            }
            writing.lock().remove(&user);
        });
    }
}

fn is_activity_stale(record: &UserRecord) -> bool {
    let now = Timestamp::now().as_millis();
    record.last_active_at.is_none_or(|at| now - at.as_millis() >= RESOLUTION_MS)
}

/// Whether the token has a new display name or e-mail address.
fn differs(record: &UserRecord, person: &Person) -> bool {
    let is_other = |claimed: &Option<String>, stored: &Option<String>| claimed.is_some() && claimed != stored;
    is_other(&person.display_name, &record.display_name) || is_other(&person.email, &record.email)
}

/// An older token that is still in use does not bring back what the provider has taken away.
fn newest_rights(bearer: &Bearer, stored: Option<&ProviderRights>) -> ProviderRights {
    let (administrator, issued_s) = (bearer.role == Role::Administrator, bearer.validity.from_s);
    let newer = stored.filter(|stored| stored.issued_s > issued_s).cloned();
    newer.unwrap_or_else(|| ProviderRights { administrator, space: bearer.space.clone(), issued_s })
}

fn provider_user(bearer: &Bearer, person: &Person, rights: ProviderRights) -> ProviderUser {
    ProviderUser {
        rights: Some(rights),
        user: person.user.clone(),
        issuer: person.issuer.clone(),
        subject: person.subject.clone(),
        name: person.name.clone(),
        display_name: person.display_name.clone(),
        email: person.email.clone().filter(|email| is_email(email)),
        owner: bearer.owner().filter(|_| bearer.role == Role::Member && bearer.space.is_some()),
    }
}
