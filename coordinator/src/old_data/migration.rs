//! Raises the state to the oldest supported protocol. Until then a coordinator neither reads nor writes for anybody, so
//! that no other code has to ask for an older one.
//!
//! An older coordinator would apply the later entries by its own rules, and keep a state that differs. So the leader
//! waits until each member has said that it is upgraded. The empty state of a new cluster is raised in the same way, by
//! the first command of its log.

use crate::{
    core::data::commands::command::{Command, Proposal},
    raft::{RaftGroup, RaftUnavailable},
};
use microtome_proto::{
    CoordinatorId, Timestamp,
    protocol::{self, OLDEST_SUPPORTED},
};
use parking_lot::Mutex;
use std::{
    convert::Infallible,
    sync::atomic::{AtomicBool, Ordering},
    time::Duration,
};
use tokio::time::{Instant, sleep};

const POLL_INTERVAL: Duration = Duration::from_millis(25);
/// Between two rounds of calls to the other coordinators.
const RETRY_PAUSE: Duration = Duration::from_millis(250);
/// How long a request waits for the migration.
const REQUEST_PATIENCE: Duration = Duration::from_secs(2);

#[derive(Debug, Default)]
pub(crate) struct Migration {
    /// Spares each request a read of the state, whose protocol never falls.
    is_done: AtomicBool,
    obstacle: Mutex<Option<String>>,
}

impl RaftGroup {
    pub(crate) fn is_migrated(&self) -> bool {
        if self.migration.is_done.load(Ordering::Acquire) {
            return true;
        }
        let is_done = self.protocol() >= OLDEST_SUPPORTED;
        if is_done {
            self.migration.is_done.store(true, Ordering::Release);
        }
        is_done
    }

    /// Says which coordinator the migration waits for, and what to do.
    pub(crate) fn migration_obstacle(&self) -> Option<String> {
        if self.is_migrated() { None } else { self.migration.obstacle.lock().clone() }
    }

    /// Fails unless the state is migrated, or will be in a moment.
    pub(crate) async fn require_migrated(&self) -> Result<(), RaftUnavailable> {
        if self.is_migrated() {
            return Ok(());
        }
        // Boxed, because each request would otherwise carry this future.
        Box::pin(self.wait_until_migrated()).await
    }

    async fn wait_until_migrated(&self) -> Result<(), RaftUnavailable> {
        // A new leader may only have to apply the rest of its log.
        self.confirm_lead().await?;
        let deadline = Instant::now() + REQUEST_PATIENCE;
        while !self.is_migrated() {
            if Instant::now() >= deadline {
                let under_way = || "the cluster state of an older version is being migrated".to_owned();
                return Err(RaftUnavailable::NotMigrated(self.migration_obstacle().unwrap_or_else(under_way)));
            }
            sleep(POLL_INTERVAL).await;
        }
        Ok(())
    }

    /// Stays out of a group whose other coordinators are too old. If this one led them, their cluster would stop.
    pub(crate) async fn wait_until_old_coordinators_stop(&self) {
        while !self.is_migrated() {
            let statuses = self.fetch_statuses(false).await;
            let protocols: Vec<_> = statuses.iter().map(|(id, status)| (*id, Some(status.protocol))).collect();
            if !self.note_obstacle(too_old(&protocols)) {
                return;
            }
            sleep(RETRY_PAUSE).await;
        }
    }

    /// Raises the protocol when this coordinator leads and nothing stands in the way.
    pub(crate) async fn migrate(&self) -> Infallible {
        while !self.is_migrated() {
            if self.leads_in_term().is_none() {
                self.note_obstacle(None);
                sleep(POLL_INTERVAL).await;
            } else if let Err(error) = self.try_to_raise().await {
                tracing::debug!(%error, "the protocol was not raised");
                sleep(RETRY_PAUSE).await;
            }
        }
        std::future::pending().await
    }

    async fn try_to_raise(&self) -> Result<(), RaftUnavailable> {
        // Only the whole log shows the protocol and the members.
        self.confirm_lead().await?;
        if self.is_migrated() {
            return Ok(());
        }
        let protocols = self.protocols_of_others().await;
        let mut obstacle = too_old(&protocols);
        // A new cluster need not wait: no older version has ever been its member.
        if obstacle.is_none() && self.lineage().is_some() {
            obstacle = absent(&protocols);
        }
        if self.note_obstacle(obstacle.clone()) {
            return Err(RaftUnavailable::NotMigrated(obstacle.unwrap_or_default()));
        }
        let command = Command::RaiseProtocol { protocol: OLDEST_SUPPORTED };
        self.write(Proposal { at: Timestamp::now(), by: None, command }).await?;
        tracing::info!(protocol = OLDEST_SUPPORTED, "raised the protocol version");
        Ok(())
    }

    /// Logs an obstacle that is new. Returns whether there is one.
    fn note_obstacle(&self, obstacle: Option<String>) -> bool {
        let mut noted = self.migration.obstacle.lock();
        if let Some(new) = &obstacle
            && *noted != obstacle
        {
            tracing::error!("{new}");
        }
        *noted = obstacle;
        noted.is_some()
    }
}

fn too_old(protocols: &[(CoordinatorId, Option<u32>)]) -> Option<String> {
    protocols.iter().find_map(|(id, protocol)| match protocol {
        Some(theirs @ ..OLDEST_SUPPORTED) => protocol::refusal(&format!("coordinator {id}"), *theirs, OLDEST_SUPPORTED),
        _ => None,
    })
}

fn absent(protocols: &[(CoordinatorId, Option<u32>)]) -> Option<String> {
    let (id, _) = protocols.iter().find(|(_, protocol)| protocol.is_none())?;
    Some(format!(
        "the cluster state is of a version before 0.9.0, and is migrated once all coordinators run the new one, but \
         coordinator {id} does not answer: start it. If its data is lost, start it with an empty data folder"
    ))
}
