//! Records user activity and creates accounts for users of identity providers. Both are triggered by requests, at most
//! once per hour and user.

use crate::{
    core::{
        accounts::{
            commands::AccountCommand,
            records::{UserRecord, Users},
            registration_and_removal_commands::{ProviderUser, UserLifecycleCommand},
        },
        command::Command,
        state::reader::TableReader as _,
    },
    http::{App, access::account_disabled},
};
use microtome_proto::{
    Problem, Timestamp, UserId, protocol,
    token::{Bearer, Person, Role},
};
use microtome_server::auth::Caller;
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
    /// Fails if the account cannot be created or is disabled.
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
        if self.group.protocol() < protocol::RECOVERY {
            return Ok(());
        }
        let record = self.read_state(|view| view.get_record::<Users>(&user))?;
        let Some(person) = &bearer.person else {
            if record.is_some_and(|record| is_activity_stale(&record)) {
                self.propose_in_background(user.clone(), UserLifecycleCommand::Active { user });
            }
            return Ok(());
        };
        let command = || UserLifecycleCommand::SyncProviderUser(Box::new(provider_user(bearer, person)));
        match record {
            Some(record) if record.disabled => return Err(account_disabled()),
            Some(record) if is_activity_stale(&record) || differs(&record, person) => {
                self.propose_in_background(user, command());
            }
            Some(_) => {}
            None => drop(self.propose_for_people(None, command()).await?),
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

fn provider_user(bearer: &Bearer, person: &Person) -> ProviderUser {
    ProviderUser {
        user: person.user.clone(),
        issuer: person.issuer.clone(),
        subject: person.subject.clone(),
        name: person.name.clone(),
        display_name: person.display_name.clone(),
        email: person.email.clone(),
        owner: bearer.owner().filter(|_| bearer.role == Role::Member && bearer.space.is_some()),
    }
}
