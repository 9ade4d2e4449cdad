//! Handle to the raft group: proposals, reads and incoming RPCs. Leader tracking is in `leader`.

use super::{
    Leader, RaftSettings,
    catch_up::CatchUp,
    group_startup::OpenStore,
    heartbeat_answers::Confirmed,
    leader_failure::LEASE,
    log::RaftLog,
    network::Peers,
    peer_calls::PeerCalls,
    silence_detector::SilenceDetector,
    state_machine::StateMachine,
    types::{TypeConfig, Vote},
};
use crate::{
    change_broadcast::ChangeBroadcast,
    core::{
        data::{
            commands::{
                command::{Command, Proposal},
                outcome::Outcome,
            },
            records::{actor::Actor, cluster::Meta},
            state::reader::{StateReader, TableReader as _},
        },
        safekeeping::audit::{command_events::describe, events::AuditEvent},
        storage::{cluster::create_or_restore::founding, replicas::survey::ChangedMaterials},
    },
    old_data::migration::Migration,
    store::{
        StoreError, folder::DataFolder, log::Log, snapshot_folder::Snapshots, snapshot_format::Snapshot, state::State,
    },
};
use futures_util::StreamExt as _;
use microtome_incoming_http::{metrics::duration_histogram, traces::SPANS};
use microtome_proto::{Code, CoordinatorId, Problem, Timestamp};
use openraft::{
    LinearizerOption, ReadPolicy,
    async_runtime::watch::WatchReceiver as _,
    errors::{ClientWriteError, Fatal, RaftError},
    raft::{
        AppendEntriesRequest, AppendEntriesResponse, SnapshotResponse, TransferLeaderRequest, TransferLeaderResponse,
        VoteRequest, VoteResponse,
    },
};
use parking_lot::Mutex;
use prometheus_client::metrics::histogram::Histogram;
use std::{
    io, mem,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::{Duration, Instant},
};
use tokio::{
    sync::{Notify, watch},
    time::timeout,
};
use tokio_util::sync::CancellationToken;

type Raft = openraft::Raft<TypeConfig, StateMachine>;
/// Result of an incoming RPC. Fails if raft has stopped.
type RpcResult<T> = Result<T, RaftUnavailable>;

/// How long a proposal may take to be applied.
const WRITE_TIMEOUT: Duration = Duration::from_secs(10);
/// Timeout for confirming leadership with a quorum.
const READ_TIMEOUT: Duration = Duration::from_secs(3);

/// The group cannot serve requests at the moment.
#[derive(Debug, thiserror::Error)]
pub(crate) enum RaftUnavailable {
    #[error("this coordinator is not the leader")]
    NotLeader,
    /// This coordinator is the leader but has no quorum.
    #[error("{0}")]
    NoMajority(String),
    /// The write may have been committed, or may still be.
    #[error("the write was not confirmed in time: it may or may not have taken effect")]
    Unconfirmed,
    /// A candidate or a former leader lacks committed entries.
    #[error("a coordinator that lacks committed entries cannot lead")]
    Behind,
    #[error("the network cuts coordinator {0} from most others, so it cannot lead")]
    Uncallable(CoordinatorId),
    /// The state is of an older version, and has not been migrated.
    #[error("{0}")]
    NotMigrated(String),
    /// Raft has stopped.
    #[error("this coordinator has stopped: {0}")]
    Stopped(String),
}

impl From<RaftUnavailable> for Problem {
    fn from(error: RaftUnavailable) -> Self {
        let code = match error {
            RaftUnavailable::Stopped(_) | RaftUnavailable::NotMigrated(_) => Code::NotReady,
            _ => Code::NoLeader,
        };
        Self::new(code, error.to_string())
    }
}

/// This coordinator's handle to the raft group.
pub(crate) struct RaftGroup {
    raft: Raft,
    pub(super) folder: Arc<DataFolder>,
    pub(super) log: Log,
    pub(super) raft_log: RaftLog,
    pub(super) catch_up: Mutex<CatchUp>,
    state: Arc<State>,
    snapshots: Arc<Snapshots>,
    peers: Arc<Peers>,
    applied: watch::Receiver<u64>,
    touched: Arc<Mutex<ChangedMaterials>>,
    changes: ChangeBroadcast,
    /// False until bootstrap finishes. A coordinator that has lost its data must neither vote nor follow.
    is_participating: AtomicBool,
    /// The reason why the cluster still uses an older protocol than this coordinator.
    pub(super) upgrade_blocker: Mutex<String>,
    pub(crate) migration: Migration,
    /// Time of the last message from a leader.
    last_leader_contact: Mutex<Option<Instant>>,
    pub(super) confirmed: Mutex<Option<Confirmed>>,
    pub(super) silence: Mutex<SilenceDetector>,
    pub(super) peer_calls: Mutex<PeerCalls>,
    /// Signalled when the leader may have failed.
    pub(super) leader_suspected: Notify,
    pub(super) settings: RaftSettings,
    stopped: CancellationToken,
    commit_seconds: Histogram,
}

impl RaftGroup {
    pub(super) fn new(
        raft: Raft,
        folder: Arc<DataFolder>,
        OpenStore { log, raft_log, state, snapshots, .. }: OpenStore,
        peers: Arc<Peers>,
        (applied, touched, changes): (watch::Receiver<u64>, Arc<Mutex<ChangedMaterials>>, ChangeBroadcast),
        settings: RaftSettings,
    ) -> Self {
        Self {
            raft,
            folder,
            log,
            raft_log,
            catch_up: Mutex::default(),
            state,
            snapshots,
            peers,
            applied,
            touched,
            changes,
            is_participating: AtomicBool::new(false),
            upgrade_blocker: Mutex::default(),
            migration: Migration::default(),
            last_leader_contact: Mutex::default(),
            leader_suspected: Notify::new(),
            confirmed: Mutex::default(),
            silence: Mutex::default(),
            peer_calls: Mutex::default(),
            settings,
            stopped: CancellationToken::new(),
            commit_seconds: duration_histogram(),
        }
    }

    pub(crate) fn id(&self) -> CoordinatorId {
        self.peers.id
    }

    /// Durations of single proposals.
    pub(crate) fn commit_seconds(&self) -> &Histogram {
        &self.commit_seconds
    }

    pub(crate) fn peers(&self) -> &Arc<Peers> {
        &self.peers
    }

    /// Subscribes to the last applied index.
    pub(crate) fn applied(&self) -> watch::Receiver<u64> {
        self.applied.clone()
    }

    /// Returns the changes since the last call. At the start of a read, they match exactly the state being read.
    pub(crate) fn take_touched(&self) -> ChangedMaterials {
        mem::take(&mut *self.touched.lock())
    }

    pub(crate) fn changes(&self) -> &ChangeBroadcast {
        &self.changes
    }

    /// Reads a consistent view of the applied state.
    pub(crate) fn read<T>(&self, read: impl FnOnce(&dyn StateReader) -> T) -> T {
        self.state.read(read)
    }

    /// Replicates a command. On return it is durable on a majority and applied here. Commands that not all coordinators
    /// support yet are rejected.
    pub(crate) async fn propose(&self, command: Command) -> Result<Outcome, RaftUnavailable> {
        self.propose_by(None, command).await
    }

    /// Like [`RaftGroup::propose`], and records the actor in the audit log and the server log.
    pub(crate) async fn propose_by(&self, by: Option<Actor>, command: Command) -> Result<Outcome, RaftUnavailable> {
        self.require_migrated().await?;
        if let Some(rejection) = self.reject_unsupported(&command) {
            return Ok(rejection);
        }
        let audited = by.clone().map(|by| (by, command.clone()));
        let proposal = Proposal { at: Timestamp::now(), by, command };
        let outcome = self.write(proposal).await?;
        if let Some((by, command)) = audited {
            log_act(&by, &command, &outcome);
        }
        Ok(outcome)
    }

    /// Replicates a proposal without asking whether the state and all coordinators are ready for it.
    pub(crate) async fn write(&self, proposal: Proposal) -> Result<Outcome, RaftUnavailable> {
        let (_span, start) = (tracing::info_span!(target: SPANS, "raft commit"), Instant::now());
        let written = timeout(WRITE_TIMEOUT, self.raft.client_write(proposal)).await;
        self.commit_seconds.observe(start.elapsed().as_secs_f64());
        match written.map_err(|_| RaftUnavailable::Unconfirmed)? {
            Ok(response) => Ok(response.data),
            Err(RaftError::APIError(error)) => Err(write_error(&error)),
            Err(RaftError::Fatal(fatal)) => Err(stopped(&fatal)),
        }
    }

    /// Replicates a batch of commands. Returns the outcomes in the same order.
    pub(crate) async fn propose_all(&self, commands: Vec<Command>) -> Result<Vec<Outcome>, RaftUnavailable> {
        self.propose_all_by(None, &commands).await
    }

    /// Like [`RaftGroup::propose_all`], with an actor as in [`RaftGroup::propose_by`].
    pub(crate) async fn propose_all_by(
        &self,
        by: Option<&Actor>,
        commands: &[Command],
    ) -> Result<Vec<Outcome>, RaftUnavailable> {
        self.require_migrated().await?;
        let proposal = |command: &Command| Proposal { at: Timestamp::now(), by: by.cloned(), command: command.clone() };
        let write = async {
            let proposals: Vec<Proposal> = commands.iter().map(proposal).collect();
            let mut results = self.raft.client_write_many(proposals).await.map_err(|fatal| stopped(&fatal))?;
            let mut outcomes = Vec::new();
            while let Some(result) = results.next().await {
                let written = result.map_err(|fatal| stopped(&fatal))?;
                outcomes.push(written.map_err(|error| write_error(&error))?.response);
            }
            Ok::<_, RaftUnavailable>(outcomes)
        };
        let outcomes = timeout(WRITE_TIMEOUT, write).await.unwrap_or(Err(RaftUnavailable::Unconfirmed))?;
        if let Some(by) = by {
            commands.iter().zip(&outcomes).for_each(|(command, outcome)| log_act(by, command, outcome));
        }
        Ok(outcomes)
    }

    /// Confirms leadership with a quorum, so that subsequent reads see all acknowledged writes. Does not depend on
    /// clocks.
    pub(crate) async fn linearize(&self) -> Result<(), RaftUnavailable> {
        self.require_migrated().await?;
        self.confirm_lead().await
    }

    /// Like [`RaftGroup::linearize`], also while the state is of an older version.
    pub(crate) async fn confirm_lead(&self) -> Result<(), RaftUnavailable> {
        self.ensure(ReadPolicy::ReadIndex.into()).await
    }

    /// Like [`RaftGroup::linearize`], but relies on the leader lease. For frequent reads that tolerate staleness caused
    /// by clock drift.
    pub(crate) async fn linearize_by_lease(&self) -> Result<(), RaftUnavailable> {
        self.require_migrated().await?;
        self.ensure(LinearizerOption::new(self.settings.is_adaptive.then_some(LEASE), true)).await
    }

    async fn ensure(&self, option: LinearizerOption) -> Result<(), RaftUnavailable> {
        let ensured =
            timeout(READ_TIMEOUT, self.raft.ensure_linearizable(option.with_wait_timeout(READ_TIMEOUT))).await;
        let no_majority =
            || RaftUnavailable::NoMajority(self.with_calls("a majority of the coordinators cannot be reached"));
        match ensured.map_err(|_| no_majority())? {
            Ok(_) => Ok(()),
            Err(RaftError::APIError(openraft::errors::LinearizableReadError::QuorumNotEnough(_))) => Err(no_majority()),
            Err(RaftError::APIError(_)) => Err(RaftUnavailable::NotLeader),
            Err(RaftError::Fatal(fatal)) => Err(stopped(&fatal)),
        }
    }

    /// Waits until raft stops unexpectedly and returns the cause.
    pub(crate) async fn failed(&self) -> RaftUnavailable {
        // Unlike the other metrics, these do not change with each write. They end with raft.
        let mut server = self.raft.server_metrics();
        while server.changed().await.is_ok() {}
        match &self.raft.metrics().borrow_watched().running_state {
            Err(fatal) => stopped(fatal),
            Ok(()) => RaftUnavailable::Stopped("raft has ended".to_owned()),
        }
    }

    /// Cancelled by [`RaftGroup::stop`].
    pub(crate) fn stopped(&self) -> CancellationToken {
        self.stopped.clone()
    }

    /// Takes the storage error of a failed read or write of the log.
    pub(crate) fn fault(&self) -> Option<StoreError> {
        self.log.take_fault()
    }

    /// Returns the state's lineage: `None` without a state, and `Some(None)` if it was never restored.
    pub(crate) fn lineage(&self) -> Option<Option<String>> {
        if self.peers.lineage().is_none() {
            let lineage = self.read(|view| {
                let has_state = view.get_record::<Meta>(&())?.is_some_and(|meta| meta.cluster.is_some());
                if has_state { founding(view).map(|founding| Some(founding.lineage)) } else { Ok(None) }
            });
            if let Ok(Some(lineage)) = lineage {
                self.peers.set_lineage(lineage);
            }
        }
        self.peers.lineage().cloned()
    }

    /// Whether this coordinator participates in raft. See [`super::bootstrap`].
    pub(crate) fn is_participating(&self) -> bool {
        self.is_participating.load(Ordering::Acquire)
    }

    pub(super) fn start_participating(&self) {
        self.is_participating.store(true, Ordering::Release);
        self.update_candidacy();
    }

    pub(super) fn raft(&self) -> &Raft {
        &self.raft
    }

    /// Handles an `AppendEntries` request.
    pub(crate) async fn append(
        &self,
        message: AppendEntriesRequest<TypeConfig>,
    ) -> RpcResult<AppendEntriesResponse<TypeConfig>> {
        self.check_callable(&message.vote)?;
        self.check_leader(&message)?;
        *self.last_leader_contact.lock() = Some(Instant::now());
        self.silence.lock().message(message.vote.leader_id.term);
        let response =
            self.answer_append(message).await.map_err(|error| RaftUnavailable::Stopped(error.to_string()))?;
        if matches!(response, AppendEntriesResponse::Conflict) || self.is_behind() {
            self.update_candidacy();
        }
        Ok(response)
    }

    /// Time without contact after which the leader counts as lost. Includes slack for busy machines.
    pub(super) fn contact_timeout(&self) -> Duration {
        Duration::from_millis(2 * self.settings.election_ms_max)
    }

    /// Time since the last message from a leader.
    pub(super) fn leader_silence(&self) -> Option<Duration> {
        self.last_leader_contact.lock().map(|at| at.elapsed())
    }

    /// Handles a vote request.
    pub(crate) async fn vote(&self, message: VoteRequest<TypeConfig>) -> RpcResult<VoteResponse<TypeConfig>> {
        self.check_callable(&message.vote)?;
        self.check_candidate_log(message.last_log_id)?;
        self.raft.vote(message).await.map_err(|error| RaftUnavailable::Stopped(error.to_string()))
    }

    /// Handles a pre-vote request.
    pub(crate) async fn pre_vote(&self, message: VoteRequest<TypeConfig>) -> RpcResult<VoteResponse<TypeConfig>> {
        self.release_failed_leader().await;
        self.check_callable(&message.vote)?;
        self.check_candidate_log(message.last_log_id)?;
        self.raft.pre_vote(message).await.map_err(|error| RaftUnavailable::Stopped(error.to_string()))
    }

    /// Handles a leadership transfer.
    pub(crate) async fn transfer(
        &self,
        message: TransferLeaderRequest<TypeConfig>,
    ) -> RpcResult<TransferLeaderResponse<TypeConfig>> {
        if self.is_behind() && *message.to_node_id() == self.id() {
            return Err(RaftUnavailable::Behind);
        }
        self.raft.handle_transfer_leader(message).await.map_err(|fatal| stopped(&fatal))
    }

    /// Returns the reason if this coordinator currently sees no quorum.
    pub(crate) fn no_quorum_reason(&self) -> Option<&'static str> {
        match self.leader() {
            Leader::Unknown => {
                Some("there is no leader: more than half of the coordinators must run and reach each other")
            }
            Leader::Local if self.is_confirmed(self.contact_timeout()) => None,
            Leader::Local => Some("this coordinator is the leader, but cannot reach a majority of the coordinators"),
            Leader::Other(..) if self.leader_silence().is_some_and(|silence| silence < self.contact_timeout()) => None,
            Leader::Other(..) => {
                Some("lost contact with the leader: more than half of the coordinators must run and reach each other")
            }
        }
    }

    /// Installs a snapshot received from the leader.
    pub(crate) async fn install(&self, vote: Vote, snapshot: Snapshot) -> io::Result<SnapshotResponse<TypeConfig>> {
        let snapshot = super::state_machine::with_meta(snapshot)?;
        self.raft.install_full_snapshot(vote, snapshot).await.map_err(|fatal| io::Error::other(fatal.to_string()))
    }

    /// The applied state, for long reads.
    pub(crate) fn state(&self) -> &Arc<State> {
        &self.state
    }

    pub(crate) fn snapshots(&self) -> &Arc<Snapshots> {
        &self.snapshots
    }

    /// Transfers leadership to the most up-to-date follower, stops raft and closes the store.
    pub(crate) async fn stop(&self) {
        self.transfer_leadership().await;
        if let Err(error) = self.raft.shutdown().await {
            tracing::warn!(%error, "raft did not shut down cleanly");
        }
        self.stopped.cancel();
        self.close_store().await;
    }
}

fn log_act(Actor { name, user, address }: &Actor, command: &Command, outcome: &Outcome) {
    if let Some(AuditEvent { action: act, object, detail }) = describe(command, outcome) {
        tracing::info!(target: "audit", by = name, user, address, act = %act, object, detail, "done");
    }
}

fn write_error(error: &ClientWriteError<TypeConfig>) -> RaftUnavailable {
    match error {
        ClientWriteError::LogEntryDiscarded(_) => RaftUnavailable::Unconfirmed,
        _ => RaftUnavailable::NotLeader,
    }
}

fn stopped(fatal: &Fatal<TypeConfig>) -> RaftUnavailable {
    RaftUnavailable::Stopped(fatal.to_string())
}
