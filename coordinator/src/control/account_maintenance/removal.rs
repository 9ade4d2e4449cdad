//! Deletes users together with their files: first the files in batches, then the user.
//!
//! Files in a case belong to its team and are kept. So are files on hold.

use crate::{
    control::{Control, leader_timer::LeaderTimer},
    core::data::{
        commands::{accounts::AccountCommand, command::Command},
        encoding::{key_encoding, stored_records::StateError},
        records::{
            accounts::{UserRecord, Users},
            background::Job,
            cluster::Meta,
            listing::{InScope, ListScope, ScopesBuilt},
            materials::Materials,
        },
        state::reader::{StateReader, TableReader as _},
    },
    raft::RaftGroup,
};
use microtome_proto::{MaterialId, Problem, Timestamp, UserId};
use std::time::Duration;
use tokio_util::sync::CancellationToken;

const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// Number of files deleted per batch.
const BATCH_LEN: usize = 100;

pub(super) async fn remove(control: &Control, stop: &CancellationToken) {
    let group = &control.group;
    let mut timer = LeaderTimer::every(POLL_INTERVAL, control, Job::upkeep("Removing users"));
    // Users take turns, so that one who cannot be removed does not hold up the others.
    let mut previous = None;
    while timer.tick_in_charge(stop).await {
        if let Some(Some((user, materials))) =
            timer.check(group.read(|view| next_batch(view, previous.take().as_ref())))
        {
            previous = Some(user.clone());
            timer.check(delete(group, user, materials).await);
        }
    }
}

async fn delete(group: &RaftGroup, user: UserId, materials: Vec<MaterialId>) -> Result<(), Problem> {
    if materials.is_empty() {
        group.propose(Command::Account(AccountCommand::DeleteUser { user: user.clone() })).await?.into_result()?;
        tracing::info!(%user, "a user was removed with all files");
    } else {
        group.propose_all(materials.into_iter().map(|material| Command::DeleteMaterial { material }).collect()).await?;
    }
    Ok(())
}

/// Returns a user who is being removed and the next batch of their files.
fn next_batch(view: &dyn StateReader, after: Option<&UserId>) -> Result<Option<(UserId, Vec<MaterialId>)>, StateError> {
    let Some(meta) = view.get_record::<Meta>(&())? else { return Ok(None) };
    if meta.users_removing == 0 || meta.awaits_review() || meta.scopes_built != ScopesBuilt::Everything {
        return Ok(None);
    }
    for entry in view.scan_records::<Users>(&[], after).chain(view.scan_records::<Users>(&[], None)) {
        let (id, user) = entry?;
        if user.removing_since.is_some() {
            let materials = materials_of(view, &id, &user)?;
            return Ok(Some((id, materials)));
        }
    }
    Ok(None)
}

fn materials_of(view: &dyn StateReader, id: &UserId, user: &UserRecord) -> Result<Vec<MaterialId>, StateError> {
    let mut found = Vec::new();
    for owner in user.owners(id) {
        let scope = key_encoding::text(&ListScope::MaterialsOf(&owner).text());
        for entry in view.scan_records::<InScope>(&scope, None) {
            let Ok(material) = entry?.1.parse::<MaterialId>() else { continue };
            let record = view.get_record::<Materials>(&material)?;
            let record = record.filter(|record| record.hold_reason(Timestamp::now()).is_none());
            // An installed pipeline keeps its package.
            if record.is_some_and(|record| !record.is_deleted() && record.package_of.is_none()) {
                found.push(material);
            }
            if found.len() == BATCH_LEN {
                return Ok(found);
            }
        }
    }
    Ok(found)
}
