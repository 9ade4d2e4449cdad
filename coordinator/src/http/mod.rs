//! The coordinator's HTTP API.
//!
//! This module contains the routes, input validation and error messages. It leaves state and decisions to `control` and
//! `raft`.
//!
//! Any coordinator accepts any request and forwards it to the leader if necessary (see [`leader_forwarding`]).

mod access;
mod compute;
mod credentials;
mod events;
mod joint_changes;
mod json_lines;
mod laboratory;
mod leader_forwarding;
mod metrics;
mod openapi;
mod people;
mod public_urls;
mod repeatable_request;
mod response_url_rewriting;
mod router;
mod safekeeping;
mod spool;
mod storage;
mod validate;

pub(crate) use router::router;

use crate::{
    Config,
    control::{Control, alerts::AlertMonitor, unreadable},
    core::{
        changes::standby::kinds::MIRRORED_TABLES,
        data::{
            encoding::stored_records::StateError,
            state::{journal::Journal, pagination::PresentError, reader::StateReader},
        },
        storage::nodes::snapshot::ClusterSnapshot,
    },
    login::{AttemptLimiter, Passwords},
    raft::RaftGroup,
};
use laboratory::shares;
use microtome_incoming_http::{Auth, Tls, tls::TlsError};
use microtome_proto::{Code, Problem, internal::RecentAccesses};
use parking_lot::Mutex;
use people::{accounts::registration, users::activity_and_provider_accounts};
use safekeeping::audit;
use std::sync::Arc;
use storage::{materials::idempotency_locks, relay};

/// State shared by all handlers.
pub(crate) struct App {
    group: Arc<RaftGroup>,
    control: Arc<Control>,
    auth: Auth,
    tls: Tls,
    config: Config,
    key_locks: idempotency_locks::KeyLocks,
    passwords: Arc<Passwords>,
    attempts: Mutex<AttemptLimiter>,
    rotated_tokens: crate::login::rotated_tokens::RotatedTokens,
    registrations: registration::Registrations,
    activity_writes: activity_and_provider_accounts::ActivityWrites,
    public_urls: public_urls::PublicUrls,
    alerts: Arc<AlertMonitor>,
    relay: relay::Relay,
    spool: spool::Spool,
    link_nodes: shares::follower_redirects::LinkNodes,
    /// Several nodes report the same viewing. Locked while a report is committed.
    recent_accesses: tokio::sync::Mutex<RecentAccesses>,
    reads: audit::read_log::ReadLog,
    surveys: audit::surveys::Surveys,
    /// Locked from the decision on a maintenance until it is applied.
    maintenance_turn: tokio::sync::Mutex<()>,
}

/// Extractor for [`App`].
type Shared = axum::extract::State<Arc<App>>;

impl App {
    pub(crate) fn new(
        group: Arc<RaftGroup>,
        control: Arc<Control>,
        auth: Auth,
        tls: Tls,
        config: Config,
        passwords: Arc<Passwords>,
        alerts: Arc<AlertMonitor>,
    ) -> Result<Self, TlsError> {
        let relay = relay::Relay::new(&tls, &config.proxy)?;
        let registrations = registration::Registrations::new(&config, &control);
        let attempts = Mutex::new(AttemptLimiter::for_failures(&config.accounts.shared_addresses));
        Ok(Self {
            rotated_tokens: Default::default(),
            group,
            control,
            auth,
            tls,
            config,
            key_locks: idempotency_locks::KeyLocks::default(),
            passwords,
            attempts,
            registrations,
            activity_writes: activity_and_provider_accounts::ActivityWrites::default(),
            public_urls: public_urls::PublicUrls::default(),
            alerts,
            relay,
            spool: Default::default(),
            link_nodes: Default::default(),
            recent_accesses: tokio::sync::Mutex::default(),
            reads: Default::default(),
            surveys: Default::default(),
            maintenance_turn: tokio::sync::Mutex::default(),
        })
    }

    /// Performs a linearizable read, which sees every write acknowledged before the call.
    async fn read<T, E: Into<PresentError>>(
        &self,
        read: impl FnOnce(ClusterSnapshot<'_>) -> Result<T, E>,
    ) -> Result<T, Problem> {
        self.group.linearize().await?;
        self.read_local(read)
    }

    /// Performs an expensive linearizable read on a blocking thread.
    async fn scan<T: Send + 'static>(
        &self,
        read: impl FnOnce(ClusterSnapshot<'_>) -> Result<T, StateError> + Send + 'static,
    ) -> Result<T, Problem> {
        self.group.linearize().await?;
        self.control.scan(read).await.map_err(|error| unreadable(&error))
    }

    /// Reads the state and the journal of what travels to other sites, on a blocking thread.
    async fn read_with_journal<T: Send + 'static>(
        &self,
        read: impl FnOnce(&dyn StateReader, &Journal) -> Result<T, StateError> + Send + 'static,
    ) -> Result<T, Problem> {
        let state = Arc::clone(self.group.state());
        let task = tokio::task::spawn_blocking(move || state.read_with_journal(MIRRORED_TABLES, read));
        task.await.unwrap_or_else(|error| Err(StateError::Store(error.to_string()))).map_err(|error| unreadable(&error))
    }

    /// Reads the locally applied state, which may be stale.
    fn read_local<T, E: Into<PresentError>>(
        &self,
        read: impl FnOnce(ClusterSnapshot<'_>) -> Result<T, E>,
    ) -> Result<T, Problem> {
        self.control.with_snapshot(read).map_err(|error| list_problem(error.into()))
    }

    /// Explains why the cluster does not exist yet.
    fn uninitialised_reason(&self) -> String {
        self.control.init_blocker().unwrap_or_else(|| "the cluster is being initialised".to_owned())
    }

    fn ready(&self) -> Result<(), String> {
        if let Some(obstacle) = self.group.migration_obstacle() {
            return Err(obstacle);
        }
        if !self.group.is_participating() {
            return Err("waiting for the other coordinators to start".to_owned());
        }
        let catching_up = self.group.is_behind().then_some("this coordinator is catching up with the others");
        if let Some(reason) = self.group.no_quorum_reason().or(catching_up) {
            return Err(reason.to_owned());
        }
        match self.group.peers().cluster() {
            Some(_) if self.group.is_migrated() => Ok(()),
            Some(_) => Err("the cluster state is not up to date yet".to_owned()),
            None => Err(self.uninitialised_reason()),
        }
    }
}

fn list_problem(error: PresentError) -> Problem {
    match error {
        PresentError::State(error) => unreadable(&error),
        PresentError::Query(problem) => *problem,
    }
}

/// Does long work outside the threads that serve requests.
async fn on_other_thread<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, Problem> + Send + 'static,
) -> Result<T, Problem> {
    tokio::task::spawn_blocking(work)
        .await
        .map_err(|error| Problem::new(Code::Internal, format!("a computation has failed: {error}")))?
}
