//! Reports each unused account to the administrators once, and removes it if so configured.

use super::{
    super::{Control, notifications},
    AccountCleanup,
};
use crate::{
    control::leader_timer::LeaderTimer,
    core::{
        answers::users::{UnusedAccounts, administrator_addresses},
        data::{
            commands::{
                accounts::AccountCommand, command::Command, outcome::Outcome,
                registration_and_removal::UserLifecycleCommand,
            },
            encoding::stored_records::StateError,
            records::{
                background::{Failure, Job},
                cluster::Meta,
            },
            state::reader::{StateReader, TableReader as _},
        },
    },
    login::UnusedAccountPolicy,
    raft::RaftGroup,
};
use microtome_proto::{Timestamp, UserId};
use std::{fmt::Write as _, time::Duration};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

/// Interval between leadership checks.
const TICK: Duration = Duration::from_secs(2);
/// Interval between scans for unused accounts.
const SCAN_INTERVAL: Duration = Duration::from_secs(600);
/// Maximum number of accounts reported or removed per scan.
const BATCH_LEN: usize = 1_000;

pub(super) async fn report(control: &Control, group: &RaftGroup, cleanup: &AccountCleanup, stop: &CancellationToken) {
    let mut timer = LeaderTimer::every(TICK, control, Job::upkeep("Looking for unused accounts"));
    let mut scanned_at: Option<Instant> = None;
    while timer.tick_in_charge(stop).await {
        match group.read(is_activity_tracked) {
            Ok(true) => {}
            Ok(false) => {
                propose(group, UserLifecycleCommand::TrackActivity).await;
                continue;
            }
            Err(error) => {
                timer.fail(Failure::fault(error));
                continue;
            }
        }
        let Some(after) = cleanup.accounts.unused_after else { continue };
        // A wrong clock could make every account look unused.
        if scanned_at.is_some_and(|at| at.elapsed() < SCAN_INTERVAL) || control.expiry_paused().is_some() {
            continue;
        }
        scanned_at = Some(Instant::now());
        let after_ms = u64::try_from(after.as_millis()).unwrap_or(u64::MAX);
        match control.with_snapshot(|snapshot| snapshot.unused_accounts(Timestamp::now(), after_ms)) {
            Ok(unused) => report_and_remove(group, cleanup, unused).await,
            Err(error) => timer.fail(Failure::fault(error)),
        }
    }
}

fn is_activity_tracked(view: &dyn StateReader) -> Result<bool, StateError> {
    Ok(view.get_record::<Meta>(&())?.is_none_or(|meta| meta.activity_followed_since.is_some()))
}

async fn report_and_remove(group: &RaftGroup, cleanup: &AccountCleanup, unused: UnusedAccounts) {
    let UnusedAccounts { mut to_report, to_remove } = unused;
    to_report.truncate(BATCH_LEN);
    if !to_report.is_empty() {
        send_report(group, cleanup, &to_report);
        let users = to_report.into_iter().map(|(id, ..)| id).collect();
        propose(group, UserLifecycleCommand::ReportedUnused { users }).await;
    }
    if cleanup.accounts.unused == UnusedAccountPolicy::Report {
        return;
    }
    for user in to_remove.into_iter().take(BATCH_LEN) {
        let command = match cleanup.accounts.unused {
            UnusedAccountPolicy::RemoveWithMaterials => {
                AccountCommand::Lifecycle(UserLifecycleCommand::RemoveWithMaterials { user: user.clone() })
            }
            UnusedAccountPolicy::Report | UnusedAccountPolicy::Remove => {
                AccountCommand::DeleteUser { user: user.clone() }
            }
        };
        match group.propose(Command::Account(command)).await {
            Ok(Outcome::Rejected { detail, .. }) => {
                tracing::warn!(%user, detail, "an unused account cannot be removed");
            }
            Ok(_) => tracing::info!(target: "audit", %user, "an unused account was removed"),
            Err(error) => return tracing::debug!(%error, "cannot remove unused accounts; will retry"),
        }
    }
}

/// Sends the report to all administrators who have an address.
fn send_report(group: &RaftGroup, cleanup: &AccountCleanup, unused: &[(UserId, String, Timestamp)]) {
    let mut text = "These accounts have not been used for a long time:\n\n".to_owned();
    for (id, name, since) in unused {
        let _ = writeln!(text, "{name} ({id}), since {since}");
        tracing::info!(target: "audit", user = %id, name, %since, "an account is unused");
    }
    text.push_str(match cleanup.accounts.unused {
        UnusedAccountPolicy::Report => {
            "\nRemove an account with 'microtome users rm NAME'. Add --with-materials to delete its files as well.\n"
        }
        UnusedAccountPolicy::Remove => {
            "\nThey will be removed in a week unless they are used before then. Their files will be kept.\n"
        }
        UnusedAccountPolicy::RemoveWithMaterials => {
            "\nThey will be removed in a week with all their files, unless they are used before then.\n"
        }
    });
    for address in group.read(administrator_addresses).unwrap_or_default() {
        if notifications::check(&[format!("mailto:{address}")], cleanup.mailer.settings()).is_ok() {
            cleanup.mailer.send(&address, "Unused accounts", text.clone());
        }
    }
}

async fn propose(group: &RaftGroup, command: UserLifecycleCommand) {
    if let Err(error) = group.propose(Command::Account(AccountCommand::Lifecycle(command))).await {
        tracing::debug!(%error, "cannot record unused accounts; will retry");
    }
}
