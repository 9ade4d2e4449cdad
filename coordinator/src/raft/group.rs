//! Handle to the raft group: proposals, reads and incoming RPCs. Leader tracking is in `leader`.

use super::{
    Leader,
    machine::Machine,
    network::Peers,
    types::{TypeConfig, Vote},
};
use crate::{
    core::{
        audit::{Deed, describe},
        command::{Actor, Command, Outcome, Proposal},
        founding::founding,
        plan::Touched,
        tables::Meta,
        view::{Typed as _, View},
    },
    news::News,
    store::{StoreError, log::Log, snapshot::Snapshot, snapshots::Snapshots, state::State},
};
use futures_util::StreamExt as _;
use microtome_proto::{Code, CoordinatorId, Problem, Timestamp, protocol};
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
use std::{
    io, mem,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::{Duration, Instant},
};
use tokio::{sync::watch, time::timeout};

type Raft = openraft::Raft<TypeConfig, Machine>;
/// Result of an incoming RPC. Fails if raft has stopped.
type Answered<T> = Result<T, Unavailable>;

/// How long a proposal may take to be applied.
const WRITE_WITHIN: Duration = Duration::from_secs(10);
/// Timeout for confirming leadership with a quorum.
const READ_WITHIN: Duration = Duration::from_secs(3);

/// The group cannot serve requests at the moment.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Unavailable {
    #[error("this coordinator is not the leader")]
    NotLeader,
    /// This coordinator is the leader but has no quorum.
    #[error("a majority of the coordinators cannot be reached")]
    NoMajority,
    /// The write may have been committed, or may still be.
    #[error("the write was not confirmed in time: it may or may not have taken effect")]
    Unconfirmed,
    /// Raft has stopped.
    #[error("this coordinator has stopped: {0}")]
    Stopped(String),
}

impl From<Unavailable> for Problem {
    fn from(error: Unavailable) -> Self {
        let code = match error {
            Unavailable::Stopped(_) => Code::NotReady,
            _ => Code::NoLeader,
        };
        Self::new(code, error.to_string())
    }
}

/// This coordinator's handle to the raft group.
pub(crate) struct Group {
    raft: Raft,
    log: Log,
    state: Arc<State>,
    snapshots: Arc<Snapshots>,
    peers: Arc<Peers>,
    applied: watch::Receiver<u64>,
    touched: Arc<Mutex<Touched>>,
    news: News,
    /// False until bootstrap finishes. A coordinator that has lost its data must neither vote nor follow.
    takes_part: AtomicBool,
    /// The reason why the cluster still uses an older protocol than this coordinator.
    pub(super) held_back: Mutex<String>,
    /// Time of the last message from a leader.
    heard: Mutex<Option<Instant>>,
    /// Time without contact after which the leader counts as lost. Includes slack for busy machines.
    silence_max: Duration,
}

impl Group {
    pub(super) fn new(
        raft: Raft,
        log: Log,
        state: Arc<State>,
        snapshots: Arc<Snapshots>,
        peers: Arc<Peers>,
        (applied, touched, news): (watch::Receiver<u64>, Arc<Mutex<Touched>>, News),
        silence_max: Duration,
    ) -> Self {
        Self {
            raft,
            log,
            state,
            snapshots,
            peers,
            applied,
            touched,
            news,
            takes_part: AtomicBool::new(false),
            held_back: Mutex::default(),
            heard: Mutex::default(),
            silence_max,
        }
    }

    pub(crate) fn id(&self) -> CoordinatorId {
        self.peers.id
    }

    pub(crate) fn peers(&self) -> &Arc<Peers> {
        &self.peers
    }

    /// Subscribes to the last applied index.
    pub(crate) fn applied(&self) -> watch::Receiver<u64> {
        self.applied.clone()
    }

    /// Returns the changes since the last call. Inside [`RaftGroup::read`], they match exactly the state being read.
    pub(crate) fn take_touched(&self) -> Touched {
        mem::take(&mut *self.touched.lock())
    }

    pub(crate) fn news(&self) -> &News {
        &self.news
    }

    /// Reads a consistent view of the applied state.
    pub(crate) fn read<T>(&self, read: impl FnOnce(&dyn View) -> T) -> T {
        self.state.read(read)
    }

    /// Replicates a command. On return it is durable on a majority and applied here. Commands that not all coordinators
    /// support yet are rejected.
    pub(crate) async fn propose(&self, command: Command) -> Result<Outcome, Unavailable> {
        self.propose_by(None, command).await
    }

    /// Like [`RaftGroup::propose`], and records the actor in the audit log and the server log.
    pub(crate) async fn propose_by(&self, by: Option<Actor>, command: Command) -> Result<Outcome, Unavailable> {
        if let Some(refused) = self.not_understood(&command) {
            return Ok(refused);
        }
        let told = by.clone().map(|by| (by, command.clone()));
        let by = by.filter(|_| self.protocol() >= protocol::BELONGING);
        let proposal = Proposal { at: Timestamp::now(), by, command };
        let outcome = self.write(proposal).await?;
        if let Some((by, command)) = told
            && let Some(deed) = describe(&command, &outcome)
        {
            let Actor { name, address } = by;
            let Deed { act, object, detail } = deed;
            tracing::info!(target: "audit", by = name, address, act = %act, object, detail, "done");
        }
        Ok(outcome)
    }

    async fn write(&self, proposal: Proposal) -> Result<Outcome, Unavailable> {
        let written = timeout(WRITE_WITHIN, self.raft.client_write(proposal)).await;
        match written.map_err(|_| Unavailable::Unconfirmed)? {
            Ok(response) => Ok(response.data),
            Err(RaftError::APIError(error)) => Err(refused(&error)),
            Err(RaftError::Fatal(fatal)) => Err(stopped(&fatal)),
        }
    }

    /// Replicates a batch of commands. Returns the outcomes in the same order.
    pub(crate) async fn propose_all(&self, commands: Vec<Command>) -> Result<Vec<Outcome>, Unavailable> {
        let write = async {
            let proposals: Vec<Proposal> = commands.into_iter().map(proposal).collect();
            let mut answers = self.raft.client_write_many(proposals).await.map_err(|fatal| stopped(&fatal))?;
            let mut outcomes = Vec::new();
            while let Some(answer) = answers.next().await {
                let written = answer.map_err(|fatal| stopped(&fatal))?;
                outcomes.push(written.map_err(|error| refused(&error))?.response);
            }
            Ok::<_, Unavailable>(outcomes)
        };
        timeout(WRITE_WITHIN, write).await.unwrap_or(Err(Unavailable::Unconfirmed))
    }

    /// Confirms leadership with a quorum, so that subsequent reads see all acknowledged writes. Does not depend on
    /// clocks.
    pub(crate) async fn linearize(&self) -> Result<(), Unavailable> {
        self.ensure(ReadPolicy::ReadIndex.into()).await
    }

    /// Like [`RaftGroup::linearize`], but relies on the leader lease. For frequent reads that tolerate staleness caused
    /// by clock drift.
    pub(crate) async fn linearize_by_lease(&self) -> Result<(), Unavailable> {
        self.ensure(LinearizerOption::new(None, true)).await
    }

    async fn ensure(&self, option: LinearizerOption) -> Result<(), Unavailable> {
        let ensured = timeout(READ_WITHIN, self.raft.ensure_linearizable(option.with_wait_timeout(READ_WITHIN))).await;
        match ensured.map_err(|_| Unavailable::NoMajority)? {
            Ok(_) => Ok(()),
            Err(RaftError::APIError(openraft::errors::LinearizableReadError::QuorumNotEnough(_))) => {
                Err(Unavailable::NoMajority)
            }
            Err(RaftError::APIError(_)) => Err(Unavailable::NotLeader),
            Err(RaftError::Fatal(fatal)) => Err(stopped(&fatal)),
        }
    }

    /// Waits until raft stops unexpectedly and returns the cause.
    pub(crate) async fn failed(&self) -> Unavailable {
        let mut metrics = self.raft.metrics();
        loop {
            if let Err(fatal) = &metrics.borrow_watched().running_state {
                return stopped(fatal);
            }
            if metrics.changed().await.is_err() {
                return Unavailable::Stopped("raft has ended".to_owned());
            }
        }
    }

    /// Takes the storage error of a failed log write.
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
                self.peers.keep_lineage(lineage);
            }
        }
        self.peers.lineage().cloned()
    }

    /// Whether this coordinator participates in raft. See [`super::bootstrap`].
    pub(crate) fn takes_part(&self) -> bool {
        self.takes_part.load(Ordering::Acquire)
    }

    pub(super) fn take_part(&self) {
        self.takes_part.store(true, Ordering::Release);
    }

    pub(super) fn raft(&self) -> &Raft {
        &self.raft
    }

    /// Handles an `AppendEntries` request.
    pub(crate) async fn append(
        &self,
        message: AppendEntriesRequest<TypeConfig>,
    ) -> Answered<AppendEntriesResponse<TypeConfig>> {
        *self.heard.lock() = Some(Instant::now());
        self.raft.append_entries(message).await.map_err(|error| Unavailable::Stopped(error.to_string()))
    }

    /// Handles a vote request.
    pub(crate) async fn vote(&self, message: VoteRequest<TypeConfig>) -> Answered<VoteResponse<TypeConfig>> {
        self.raft.vote(message).await.map_err(|error| Unavailable::Stopped(error.to_string()))
    }

    /// Handles a pre-vote request.
    pub(crate) async fn pre_vote(&self, message: VoteRequest<TypeConfig>) -> Answered<VoteResponse<TypeConfig>> {
        self.raft.pre_vote(message).await.map_err(|error| Unavailable::Stopped(error.to_string()))
    }

    /// Handles a leadership transfer.
    pub(crate) async fn transfer(
        &self,
        message: TransferLeaderRequest<TypeConfig>,
    ) -> Answered<TransferLeaderResponse<TypeConfig>> {
        self.raft.handle_transfer_leader(message).await.map_err(|fatal| stopped(&fatal))
    }

    /// Returns the reason if this coordinator currently sees no quorum.
    pub(crate) fn without_majority(&self) -> Option<&'static str> {
        let is_recent = |at: Option<Instant>| at.is_some_and(|at| at.elapsed() < self.silence_max);
        match self.leader() {
            Leader::Unknown => Some("there is no leader: more than half of the coordinators must be running"),
            Leader::Own if self.is_confirmed(self.silence_max) => None,
            Leader::Own => Some("this coordinator is the leader, but cannot reach a majority of the coordinators"),
            Leader::Other(..) if is_recent(*self.heard.lock()) => None,
            Leader::Other(..) => Some("lost contact with the leader: more than half of the coordinators must be running"),
        }
    }

    /// Installs a snapshot received from the leader.
    pub(crate) async fn install(&self, vote: Vote, snapshot: Snapshot) -> io::Result<SnapshotResponse<TypeConfig>> {
        let snapshot = super::machine::with_meta(snapshot)?;
        self.raft.install_full_snapshot(vote, snapshot).await.map_err(|fatal| io::Error::other(fatal.to_string()))
    }

    /// The applied state, for backups.
    pub(crate) fn state(&self) -> &Arc<State> {
        &self.state
    }

    pub(crate) fn snapshots(&self) -> &Arc<Snapshots> {
        &self.snapshots
    }

    /// Transfers leadership to the most up-to-date follower, stops raft and flushes the state.
    pub(crate) async fn stop(&self) {
        self.give_way().await;
        if let Err(error) = self.raft.shutdown().await {
            tracing::warn!(%error, "raft did not shut down cleanly");
        }
        if let Err(error) = self.state.flush() {
            tracing::warn!(%error, "cannot flush the state; it will be rebuilt from the log");
        }
    }
}

fn proposal(command: Command) -> Proposal {
    Proposal { at: Timestamp::now(), by: None, command }
}

fn refused(error: &ClientWriteError<TypeConfig>) -> Unavailable {
    match error {
        ClientWriteError::LogEntryDiscarded(_) => Unavailable::Unconfirmed,
        _ => Unavailable::NotLeader,
    }
}

fn stopped(fatal: &Fatal<TypeConfig>) -> Unavailable {
    Unavailable::Stopped(fatal.to_string())
}
