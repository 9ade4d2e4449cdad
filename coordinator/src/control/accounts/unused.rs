//! Reports each unused account to the administrators once, and removes it if so configured.

use super::{
    super::{Control, messages},
    Upkeep,
};
use crate::{
    core::{
        command::{AccountCommand, Command, Outcome, PeopleCommand},
        present::UnusedAccounts,
        tables::{Meta, Users},
        view::{Typed as _, View, ViewError},
    },
    login::Unused,
    raft::Group,
};
use microtome_proto::{Timestamp, UserId, protocol};
use std::{fmt::Write as _, time::Duration};
use tokio::time::{Instant, MissedTickBehavior, interval};
use tokio_util::sync::CancellationToken;

/// Interval between leadership checks.
const TICK: Duration = Duration::from_secs(2);
/// Interval between scans for unused accounts.
const LOOK_EVERY: Duration = Duration::from_secs(600);
/// Maximum number of accounts reported or removed per scan.
const TOLD_MAX: usize = 1_000;

pub(super) async fn report(control: &Control, group: &Group, upkeep: &Upkeep, stop: &CancellationToken) {
    let mut tick = interval(TICK);
    tick.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let mut looked_at: Option<Instant> = None;
    loop {
        tokio::select! {
            () = stop.cancelled() => return,
            _ = tick.tick() => {}
        }
        if group.leads_in_term().is_none() || group.protocol() < protocol::RECOVERY {
            continue;
        }
        match group.read(is_followed) {
            Ok(true) => {}
            Ok(false) => {
                propose(group, PeopleCommand::FollowActivity).await;
                continue;
            }
            Err(error) => {
                tracing::error!(%error, "cannot read the state");
                continue;
            }
        }
        let Some(after) = upkeep.accounts.unused_after else { continue };
        // A wrong clock could make every account look unused.
        if looked_at.is_some_and(|at| at.elapsed() < LOOK_EVERY) || control.expiry_paused().is_some() {
            continue;
        }
        looked_at = Some(Instant::now());
        let after_ms = u64::try_from(after.as_millis()).unwrap_or(u64::MAX);
        match control.scene(|scene| scene.unused_accounts(Timestamp::now(), after_ms)) {
            Ok(unused) => act(group, upkeep, unused).await,
            Err(error) => tracing::error!(%error, "cannot read the state"),
        }
    }
}

fn is_followed(view: &dyn View) -> Result<bool, ViewError> {
    Ok(view.get_record::<Meta>(&())?.is_none_or(|meta| meta.activity_followed_since.is_some()))
}

async fn act(group: &Group, upkeep: &Upkeep, unused: UnusedAccounts) {
    let UnusedAccounts { mut to_report, to_remove } = unused;
    to_report.truncate(TOLD_MAX);
    if !to_report.is_empty() {
        tell(group, upkeep, &to_report);
        let users = to_report.into_iter().map(|(id, ..)| id).collect();
        propose(group, PeopleCommand::ReportedUnused { users }).await;
    }
    if upkeep.accounts.unused == Unused::Report {
        return;
    }
    for user in to_remove.into_iter().take(TOLD_MAX) {
        let command = match upkeep.accounts.unused {
            Unused::RemoveWithMaterials => {
                AccountCommand::People(PeopleCommand::RemoveWithMaterials { user: user.clone() })
            }
            Unused::Report | Unused::Remove => AccountCommand::DeleteUser { user: user.clone() },
        };
        match group.propose(Command::Account(command)).await {
            Ok(Outcome::Refused { detail, .. }) => tracing::warn!(%user, detail, "an unused account cannot be removed"),
            Ok(_) => tracing::info!(target: "audit", %user, "an unused account was removed"),
            Err(error) => return tracing::debug!(%error, "cannot remove unused accounts; will retry"),
        }
    }
}

/// Sends the report to all administrators who have an address.
fn tell(group: &Group, upkeep: &Upkeep, unused: &[(UserId, String, Timestamp)]) {
    let mut text = "These accounts have not been used for a long time:\n\n".to_owned();
    for (id, name, since) in unused {
        let _ = writeln!(text, "{name} ({id}), since {since}");
        tracing::info!(target: "audit", user = %id, name, %since, "an account is unused");
    }
    text.push_str(match upkeep.accounts.unused {
        Unused::Report => {
            "\nRemove an account with 'microtome users rm NAME'. Add --with-materials to delete its files as well.\n"
        }
        Unused::Remove => "\nThey will be removed in a week unless they are used before then. Their files will be kept.\n",
        Unused::RemoveWithMaterials => {
            "\nThey will be removed in a week with all their files, unless they are used before then.\n"
        }
    });
    let administrators = group.read(|view| {
        let all = view.scan_records::<Users>(&[], None).map(|entry| entry.map(|(_, user)| user));
        let addresses = all.map(|user| user.map(|user| user.email.filter(|_| user.administrator && !user.disabled)));
        addresses.filter_map(Result::transpose).collect::<Result<Vec<String>, ViewError>>()
    });
    for address in administrators.unwrap_or_default() {
        if messages::check(&[format!("mailto:{address}")], upkeep.letters.settings()).is_ok() {
            upkeep.letters.post(&address, "Unused accounts", text.clone());
        }
    }
}

async fn propose(group: &Group, command: PeopleCommand) {
    if let Err(error) = group.propose(Command::Account(AccountCommand::People(command))).await {
        tracing::debug!(%error, "cannot record unused accounts; will retry");
    }
}
