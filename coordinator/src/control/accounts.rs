//! Background tasks for accounts: creating the first user, purging expired records, and passing revoked tokens to the
//! authentication middleware.

mod removal;
mod unused;

use super::{Control, messages::Letters};
use crate::{
    Config,
    core::{
        command::{AccountCommand, Command, Outcome},
        founding::{founding, had_users},
        tables::{Invitations, Meta, Revoked, SessionsByEnd, Users},
        view::{Typed as _, View, ViewError},
    },
    login::{Accounts, Passwords},
    raft::Group,
    store::folder::Folder,
};
use microtome_proto::{Timestamp, UserId, limits::PASSWORD_LEN_MIN, protocol, token::Secret};
use microtome_server::{Auth, durable};
use std::{fs, io, path::Path, sync::Arc, time::Duration};
use tokio::time::{MissedTickBehavior, interval, sleep};
use tokio_util::sync::CancellationToken;

/// Polling interval for the first user and for revoked tokens.
const LOOK_EVERY: Duration = Duration::from_millis(250);
/// Interval between checks for expired records.
const TIDY_EVERY: Duration = Duration::from_secs(30);
/// The first user's name.
const FIRST: &str = "admin";
/// Letters and digits that are hard to confuse.
const LETTERS: &[u8] = b"23456789abcdefghjkmnpqrstuvwxyz";
/// 24 characters from an alphabet of 31 give 118 bits.
const LETTERS_LEN: usize = 24;

/// Creates the first administrator if authentication is on and the cluster never had a user. The current leader retries
/// until it succeeds, and saves the password in its data folder before proposing it.
pub(crate) async fn first_user(
    group: Arc<Group>,
    folder: Arc<Folder>,
    given: Option<Secret>,
    auth: Auth,
    passwords: Arc<Passwords>,
    stop: CancellationToken,
) {
    if !auth.is_on() {
        return;
    }
    let path = folder.first_password();
    let mut tick = interval(LOOK_EVERY);
    tick.set_missed_tick_behavior(MissedTickBehavior::Delay);
    loop {
        tokio::select! {
            () = stop.cancelled() => return,
            _ = tick.tick() => {}
        }
        match group.read(had_users) {
            Ok(true) => break,
            Ok(false) if group.leads_in_term().is_some() && group.protocol() >= protocol::BELONGING => {
                if let Err(error) = make_first(&group, &path, given.as_ref(), &passwords).await {
                    tracing::warn!(error, "cannot create the first user yet");
                    sleep(LOOK_EVERY).await;
                }
            }
            Ok(false) => {}
            Err(error) => tracing::error!(%error, "cannot read the state"),
        }
    }
    if given.is_none() {
        forget_if_wrong(&group, &path, &passwords).await;
    }
}

async fn make_first(group: &Group, path: &Path, given: Option<&Secret>, passwords: &Passwords) -> Result<(), String> {
    // Ensures that a user created by the previous leader has been applied here.
    group.linearize().await.map_err(|error| error.to_string())?;
    if group.read(had_users).map_err(|error| error.to_string())? {
        return Ok(());
    }
    let password = match given {
        Some(given) => given.as_str().to_owned(),
        None => {
            let path = path.to_owned();
            let kept = tokio::task::spawn_blocking(move || keep_password(&path)).await;
            kept.map_err(|error| error.to_string())?.map_err(|error| error.to_string())?
        }
    };
    let password = passwords.hash(&password).await.map_err(|problem| problem.to_string())?;
    let command = Command::Account(AccountCommand::FirstUser { name: FIRST.to_owned(), password });
    match group.propose(command).await.map_err(|error| error.to_string())? {
        Outcome::Refused { detail, .. } => Err(detail),
        _ if given.is_some() => {
            tracing::info!(user = FIRST, "created the first user with the password in 'first_password_file'");
            Ok(())
        }
        _ => {
            tracing::info!(user = FIRST, password_in = %path.display(), "created the first user");
            Ok(())
        }
    }
}

/// Reads the password file, or creates it with a random password.
fn keep_password(path: &Path) -> io::Result<String> {
    if let Some(kept) = read_password(path)? {
        return Ok(kept);
    }
    let letter = |_| char::from(LETTERS[rand::random_range(0..LETTERS.len())]);
    let password: String = (0..LETTERS_LEN).map(letter).collect();
    durable::write_private(path, format!("{password}\n").as_bytes())?;
    Ok(password)
}

fn read_password(path: &Path) -> io::Result<Option<String>> {
    match fs::read_to_string(path) {
        Ok(text) => Ok(Some(text.trim().to_owned()).filter(|text| text.len() >= PASSWORD_LEN_MIN)),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(error) => Err(error),
    }
}

/// Removes a password file that is stale because another leader created the user or the password has changed.
async fn forget_if_wrong(group: &Group, path: &Path, passwords: &Passwords) {
    let kept = match read_password(path) {
        Ok(Some(kept)) => kept,
        Ok(None) => return,
        Err(error) => return tracing::warn!(%error, path = %path.display(), "the first password cannot be read"),
    };
    let first = group.read(|view| {
        let first = UserId::from_counter(founding(view)?.users_skipped + 1);
        view.get_record::<Users>(&first)
    });
    let Ok(hash) = first.map(|first| first.and_then(|first| first.password)) else { return };
    if passwords.check(&kept, hash.as_ref()).await.is_ok_and(|verdict| !verdict.is_right) {
        match durable::remove(path) {
            Ok(()) => {
                tracing::info!(path = %path.display(), "removed a password file that does not match the first user's password");
            }
            Err(error) => tracing::warn!(%error, "cannot remove the stale password file"),
        }
    }
}

/// Settings for the removal of unused accounts, and the mail that reports them.
pub(crate) struct Upkeep {
    accounts: Accounts,
    letters: Letters,
}

impl Upkeep {
    pub(crate) fn new(config: &Config) -> Self {
        Self { accounts: config.accounts.clone(), letters: Letters::new(&config.messages) }
    }
}

/// Purges expired records, deletes users together with their files, and reports unused accounts.
pub(crate) async fn tidy(control: Arc<Control>, group: Arc<Group>, upkeep: Upkeep, stop: CancellationToken) {
    tokio::join!(
        forget_ended(&control, &group, &stop),
        removal::remove(&group, &stop),
        unused::report(&control, &group, &upkeep, &stop)
    );
}

/// Purges expired sessions and tokens. Pauses while the clocks disagree, because a revoked token could become valid
/// again.
async fn forget_ended(control: &Control, group: &Group, stop: &CancellationToken) {
    let mut tick = interval(TIDY_EVERY);
    tick.set_missed_tick_behavior(MissedTickBehavior::Delay);
    loop {
        tokio::select! {
            () = stop.cancelled() => return,
            _ = tick.tick() => {}
        }
        let may_end = group.leads_in_term().is_some() && control.expiry_paused().is_none();
        if !may_end || !group.read(has_ended).unwrap_or(false) {
            continue;
        }
        if let Err(error) = group.propose(Command::Account(AccountCommand::Tidy)).await {
            tracing::debug!(%error, "cannot purge expired records; will retry");
        }
    }
}

fn has_ended(view: &dyn View) -> Result<bool, ViewError> {
    let now = Timestamp::now();
    if let Some(first) = view.scan_keys::<SessionsByEnd>(&[], None).next().transpose()?
        && first.0 <= now
    {
        return Ok(true);
    }
    for entry in view.scan_records::<Invitations>(&[], None) {
        if entry?.1.ends_at <= now {
            return Ok(true);
        }
    }
    for entry in view.scan_records::<Revoked>(&[], None) {
        if entry?.1 <= now {
            return Ok(true);
        }
    }
    Ok(false)
}

/// Keeps the authentication middleware's revoked tokens in sync with the cluster state.
pub(crate) async fn follow_revoked(group: Arc<Group>, auth: Auth, stop: CancellationToken) {
    if !auth.is_on() {
        return;
    }
    let mut applied = group.applied();
    loop {
        tell_revoked(&group, &auth);
        tokio::select! {
            () = stop.cancelled() => return,
            changed = applied.changed() => if changed.is_err() { return },
        }
        tokio::select! {
            () = stop.cancelled() => return,
            () = sleep(LOOK_EVERY) => {}
        }
    }
}

/// Passes the current revoked tokens to the authentication middleware.
pub(crate) fn tell_revoked(group: &Group, auth: &Auth) {
    let known = auth.revoked_version();
    match group.read(|view| revoked_since(view, known)) {
        Ok(Some((version, tokens))) => auth.revoke(version, tokens),
        Ok(None) => {}
        Err(error) => tracing::error!(%error, "cannot read the state"),
    }
}

/// Returns the version and contents of the revocation list, unless its version is `known`.
pub(crate) fn revoked_since(view: &dyn View, known: u64) -> Result<Option<(u64, Vec<String>)>, ViewError> {
    let version = view.get_record::<Meta>(&())?.map_or(0, |meta| meta.revoked_version);
    if version == known {
        return Ok(None);
    }
    let tokens = view.scan_keys::<Revoked>(&[], None).collect::<Result<_, _>>()?;
    Ok(Some((version, tokens)))
}
