//! Background tasks for accounts: creating the first user, purging expired records, and passing revoked tokens to the
//! authentication middleware.
//!
//! The first password is durable in the leader's folder before it is proposed, so the leader may fail at any time. The
//! file is removed if another leader created the user first, and once the password has changed.

mod removal;
mod unused_account_reports;

use super::{Control, notifications::AccountMailer};
use crate::{
    Config,
    control::leader_timer::LeaderTimer,
    core::{
        data::{
            commands::{accounts::AccountCommand, command::Command, outcome::Outcome},
            encoding::stored_records::StateError,
            records::{
                accounts::{Invitations, Revoked, SessionsByExpiry, Users},
                background::Job,
                cluster::Meta,
                shares::Shares,
            },
            state::reader::{StateReader, TableReader as _},
        },
        people::accounts::users::{free_name, lacks_first_administrator},
    },
    login::{AccountSettings, Passwords},
    raft::RaftGroup,
    store::folder::DataFolder,
};
use microtome_data_folders::durable_fs;
use microtome_incoming_http::{Auth, auth::ISSUED_BEFORE};
use microtome_proto::{
    Timestamp, UserId, internal::timer::Timer, limits::PASSWORD_LEN_MIN, protocol::ENDED_LINKS_GO, token::Secret,
};
use std::{fs, io, path::Path, sync::Arc, time::Duration};
use tokio::time::{MissedTickBehavior, interval, sleep};
use tokio_util::sync::CancellationToken;

/// Polling interval for the first user and for revoked tokens.
const POLL_INTERVAL: Duration = Duration::from_millis(250);
/// Interval between checks for expired records.
const CLEANUP_INTERVAL: Timer = Timer::from_secs(30).in_tests_of("cleanup", 1);
/// The first user's name.
const FIRST_USER_NAME: &str = "admin";
/// Letters and digits that are hard to confuse.
const PASSWORD_ALPHABET: &[u8] = b"23456789abcdefghjkmnpqrstuvwxyz";
/// 24 characters from an alphabet of 31 give 118 bits.
const PASSWORD_LEN: usize = 24;

/// Creates the first administrator if authentication is on and the cluster has none. The current leader retries
/// until it succeeds, and saves the password in its data folder before proposing it.
pub(crate) async fn ensure_first_user(
    group: Arc<RaftGroup>,
    folder: Arc<DataFolder>,
    configured: Option<Secret>,
    auth: Auth,
    passwords: Arc<Passwords>,
    stop: CancellationToken,
) {
    if !auth.is_on() {
        return;
    }
    let path = folder.first_password();
    let mut tick = interval(POLL_INTERVAL);
    tick.set_missed_tick_behavior(MissedTickBehavior::Delay);
    loop {
        tokio::select! {
            () = stop.cancelled() => return,
            _ = tick.tick() => {}
        }
        match group.read(lacks_first_administrator) {
            Ok(false) => break,
            Ok(true) if group.leads_in_term().is_some() && group.is_migrated() => {
                if let Err(error) = create_first_user(&group, &path, configured.as_ref(), &passwords).await {
                    tracing::warn!(error, "cannot create the first user yet");
                    sleep(POLL_INTERVAL).await;
                }
            }
            Ok(true) => {}
            Err(error) => tracing::error!(%error, "cannot read the state"),
        }
    }
    if configured.is_none() {
        stop.run_until_cancelled(remove_password_file_once_stale(&group, &path, &passwords)).await;
    }
}

async fn create_first_user(
    group: &RaftGroup,
    path: &Path,
    configured: Option<&Secret>,
    passwords: &Passwords,
) -> Result<(), String> {
    // Ensures that a user created by the previous leader has been applied here.
    group.linearize().await.map_err(|error| error.to_string())?;
    if !group.read(lacks_first_administrator).map_err(|error| error.to_string())? {
        return Ok(());
    }
    let password = match configured {
        Some(configured) => configured.as_str().to_owned(),
        None => {
            let path = path.to_owned();
            let saved = tokio::task::spawn_blocking(move || load_or_generate_password(&path)).await;
            saved.map_err(|error| error.to_string())?.map_err(|error| error.to_string())?
        }
    };
    let password = passwords.hash(&password).await.map_err(|problem| problem.to_string())?;
    let name = group.read(|view| free_name(view, FIRST_USER_NAME)).map_err(|error| error.to_string())?;
    let command = Command::Account(AccountCommand::FirstUser { name: name.clone(), password });
    match group.propose(command).await.map_err(|error| error.to_string())? {
        Outcome::Rejected { detail, .. } => Err(detail),
        _ if configured.is_some() => {
            tracing::info!(user = name, "created the first user with the password in 'first_password_file'");
            Ok(())
        }
        _ => {
            tracing::info!(user = name, password_in = %path.display(), "created the first user");
            Ok(())
        }
    }
}

/// Reads the password file, or creates it with a random password.
fn load_or_generate_password(path: &Path) -> io::Result<String> {
    if let Some(saved) = read_password(path)? {
        return Ok(saved);
    }
    let letter = |_| char::from(PASSWORD_ALPHABET[rand::random_range(0..PASSWORD_ALPHABET.len())]);
    let password: String = (0..PASSWORD_LEN).map(letter).collect();
    durable_fs::write_private(path, format!("{password}\n").as_bytes())?;
    Ok(password)
}

fn read_password(path: &Path) -> io::Result<Option<String>> {
    match fs::read_to_string(path) {
        Ok(text) => Ok(Some(text.trim().to_owned()).filter(|text| text.len() >= PASSWORD_LEN_MIN)),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(error) => Err(error),
    }
}

/// Removes the password file once it is stale, because another leader created the user or the password has changed.
async fn remove_password_file_once_stale(group: &RaftGroup, path: &Path, passwords: &Passwords) {
    let saved = match read_password(path) {
        Ok(Some(saved)) => saved,
        Ok(None) => return,
        Err(error) => return tracing::warn!(%error, path = %path.display(), "the first password cannot be read"),
    };
    let Ok(Some(user)) = group.read(first_administrator) else { return };
    let mut matching_hash = None;
    loop {
        let Ok(record) = group.read(|view| view.get_record::<Users>(&user)) else { return };
        let Some(hash) = record.and_then(|record| record.password) else { break };
        if matching_hash.as_ref() != Some(&hash)
            && let Ok(verdict) = passwords.check(&saved, Some(&hash)).await
        {
            if !verdict.is_correct {
                break;
            }
            matching_hash = Some(hash);
        }
        sleep(POLL_INTERVAL).await;
    }
    match durable_fs::remove(path) {
        Ok(()) => tracing::info!(path = %path.display(), "removed the first password's file, which is out of date"),
        Err(error) if error.kind() == io::ErrorKind::NotFound => {}
        Err(error) => tracing::warn!(%error, "cannot remove the stale password file"),
    }
}

fn first_administrator(view: &dyn StateReader) -> Result<Option<UserId>, StateError> {
    let mut administrators = view.scan_records::<Users>(&[], None).collect::<Result<Vec<_>, _>>()?;
    administrators.retain(|(_, user)| user.administrator && !user.service);
    Ok(administrators.into_iter().min_by_key(|(_, user)| user.created_at).map(|(id, _)| id))
}

/// Settings for the removal of unused accounts, and the mail that reports them.
pub(crate) struct AccountCleanup {
    accounts: AccountSettings,
    mailer: AccountMailer,
}

impl AccountCleanup {
    pub(crate) fn new(config: &Config, control: &Control) -> Self {
        Self { accounts: config.accounts.clone(), mailer: AccountMailer::new(&config.messages, control) }
    }
}

/// Purges expired records, deletes users together with their files, and reports unused accounts.
pub(crate) async fn clean_up(
    control: Arc<Control>,
    group: Arc<RaftGroup>,
    cleanup: AccountCleanup,
    stop: CancellationToken,
) {
    tokio::join!(
        purge_expired(&control, &group, &stop),
        removal::remove(&control, &stop),
        unused_account_reports::report(&control, &group, &cleanup, &stop)
    );
}

/// Purges expired sessions, links and tokens. Pauses while the clocks disagree, because a revoked token could become valid
/// again.
async fn purge_expired(control: &Control, group: &RaftGroup, stop: &CancellationToken) {
    let mut timer = LeaderTimer::every(CLEANUP_INTERVAL.get(), control, Job::upkeep("Removing expired sessions"));
    while timer.tick(stop).await {
        let can_expire = control.expiry_paused().is_none();
        if !can_expire || !group.read(has_expired_records).unwrap_or(false) {
            continue;
        }
        timer.check(group.propose(Command::Account(AccountCommand::PruneExpired)).await);
    }
}

fn has_expired_records(view: &dyn StateReader) -> Result<bool, StateError> {
    let now = Timestamp::now();
    if let Some(first) = view.scan_keys::<SessionsByExpiry>(&[], None).next().transpose()?
        && first.0 <= now
    {
        return Ok(true);
    }
    for entry in view.scan_records::<Invitations>(&[], None) {
        if entry?.1.ends_at <= now {
            return Ok(true);
        }
    }
    if view.get_record::<Meta>(&())?.unwrap_or_default().protocol() >= ENDED_LINKS_GO {
        for entry in view.scan_records::<Shares>(&[], None) {
            if entry?.1.expires_at <= now {
                return Ok(true);
            }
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
pub(crate) async fn follow_revoked(group: Arc<RaftGroup>, auth: Auth, stop: CancellationToken) {
    if !auth.is_on() {
        return;
    }
    let mut applied = group.applied();
    loop {
        sync_revoked(&group, &auth);
        tokio::select! {
            () = stop.cancelled() => return,
            changed = applied.changed() => if changed.is_err() { return },
        }
        tokio::select! {
            () = stop.cancelled() => return,
            () = sleep(POLL_INTERVAL) => {}
        }
    }
}

/// Passes the current revoked tokens to the authentication middleware.
pub(crate) fn sync_revoked(group: &RaftGroup, auth: &Auth) {
    let known = auth.revoked_version();
    match group.read(|view| revoked_since(view, known)) {
        Ok(Some((version, tokens))) => auth.revoke(version, tokens),
        Ok(None) => {}
        Err(error) => tracing::error!(%error, "cannot read the state"),
    }
}

/// Returns the version and contents of the revocation list, unless its version is `known`.
pub(crate) fn revoked_since(view: &dyn StateReader, known: u64) -> Result<Option<(u64, Vec<String>)>, StateError> {
    let meta = view.get_record::<Meta>(&())?.unwrap_or_default();
    let version = meta.revoked_version;
    if version == known {
        return Ok(None);
    }
    let earlier = meta.credentials_from().map(|at| Ok(format!("{ISSUED_BEFORE}{}", at.as_millis() / 1_000)));
    let tokens = view.scan_keys::<Revoked>(&[], None).chain(earlier).collect::<Result<_, _>>()?;
    Ok(Some((version, tokens)))
}
