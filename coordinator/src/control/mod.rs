//! The leader's control loop and background tasks.
//!
//! This module holds the heartbeat data ([`Observations`]), runs the planner, places uploads and concatenations, notifies
//! nodes of new orders, sends notifications and fires schedules. Decisions are made in the core, and a proposal only
//! takes effect once the log has committed it.

pub(crate) mod account_maintenance;
pub(crate) mod alerts;
pub(crate) mod archives;
pub(crate) mod audit_log;
mod availability_log;
mod call_rounds;
mod clock_skew;
mod cluster_init;
mod concatenation;
pub(crate) mod intake;
mod inventory_turns;
pub(crate) mod job_log;
pub(crate) mod leader_timer;
pub(crate) mod member_changes;
pub(crate) mod node_calls;
pub(crate) mod notifications;
mod notify_nodes;
mod pending_work;
pub(crate) mod placement;
pub(crate) mod protocol_upgrade;
pub(crate) mod provider_checks;
mod refills;
mod repeated_uploads;
mod reservations;
mod room_from_trash;
pub(crate) mod schedules;
pub(crate) mod search_index;
mod second_copies;
mod signed_descriptions;
pub(crate) mod unknown_replicas;
pub(crate) mod upload_inspections;
pub(crate) mod upload_moves;

pub(crate) use concatenation::ConcatenationRequest;
pub(crate) use placement::{CreatedMaterial, NewMaterial};

use crate::{
    Config,
    change_broadcast::ChangedObject,
    core::{
        data::{
            commands::{command::Command, outcome::Outcome, retention::RetentionCommand},
            encoding::stored_records::StateError,
            records::{
                background::{Failure, Job},
                cluster::Meta,
            },
            state::reader::{StateReader, TableReader as _},
        },
        plan::plan,
        storage::{
            nodes::{
                observations::{HeartbeatTimeouts, Observations},
                plan_context::PlannerLimits,
                snapshot::ClusterSnapshot,
            },
            replicas::{planner_cache::PlannerCache, totals::PlacementTotals},
        },
    },
    raft::RaftGroup,
    store::folder::DataFolder,
};
use availability_log::AvailabilityLog;
use clock_skew::Clocks;
use cluster_init::PendingInit;
use microtome_proto::{ClusterId, Code, NodeId, Problem, Timestamp, cluster::Healing};
use notify_nodes::NodeNotifier;
use parking_lot::{Mutex, RwLock};
use std::{
    sync::{Arc, atomic::AtomicBool},
    time::{Duration, Instant},
};
use tokio::{
    sync::{Notify, watch},
    time::{MissedTickBehavior, interval, sleep, timeout},
};
use tokio_util::sync::CancellationToken;

/// Minimum delay between a write and planning, so that one round covers several.
const DEBOUNCE: Duration = Duration::from_millis(15);
/// The delay grows to this multiple of the last round's duration, up to one tick. This keeps planning from starving a
/// burst of writes when the state is large.
const DEBOUNCE_ROUNDS: u32 = 4;
/// How long a request for the repair status waits for the planner to see the latest writes.
const PLANNER_TIMEOUT: Duration = Duration::from_secs(2);

/// The leader's observations in one term. Observations from earlier terms are never used.
#[derive(Default)]
struct TermObservations {
    term: u64,
    observed: Observations,
}

/// Result of the last planning round, which saw the log up to `applied`.
#[derive(Debug, Clone, Default)]
pub(crate) struct PlannerStatus {
    term: u64,
    applied: u64,
    /// How many it has proposed.
    commands: u64,
    unreachable_nodes: u64,
    pub(crate) healing: Healing,
    pub(crate) placement: Arc<PlacementTotals>,
}

/// The leader's in-memory state and control loop.
pub(crate) struct Control {
    pub(crate) jobs: Arc<job_log::JobLog>,
    pub(crate) group: Arc<RaftGroup>,
    folder: Arc<DataFolder>,
    cluster_name: String,
    /// The first one signs. Empty without authentication.
    description_keys: Vec<[u8; 32]>,
    heartbeat_ms: u64,
    pending_init: Mutex<PendingInit>,
    timing: HeartbeatTimeouts,
    limits: PlannerLimits,
    tick: Duration,
    started_at: Instant,
    observations: RwLock<TermObservations>,
    planner_cache: Mutex<PlannerCache>,
    availability: Mutex<AvailabilityLog>,
    clocks: Mutex<Clocks>,
    planner_status: watch::Sender<PlannerStatus>,
    pub(crate) inventory_turns: inventory_turns::InventoryTurns,
    wake: Notify,
    notifier: Arc<NodeNotifier>,
    reserve_combiners: reservations::ReserveCombiners,
    room_queue: room_from_trash::RoomQueue,
    /// See [`Control::request_inventories_once`].
    has_requested_inventories: AtomicBool,
    search_index: Arc<search_index::SharedIndex>,
}

impl Control {
    pub(crate) fn new(group: Arc<RaftGroup>, folder: Arc<DataFolder>, config: &Config) -> Self {
        let notifier = NodeNotifier::new(Arc::clone(group.peers()));
        Self {
            jobs: job_log::JobLog::new(Arc::clone(&group)),
            group,
            folder,
            cluster_name: config.cluster_name.clone(),
            description_keys: signed_descriptions::keys(&config.auth),
            heartbeat_ms: config.heartbeat_ms,
            pending_init: Mutex::default(),
            search_index: Arc::default(),
            timing: HeartbeatTimeouts {
                unreachable_after_ms: config.unreachable_after_ms,
                down_after_ms: config.down_after_ms,
                repair_after_ms: config.repair_after_ms,
            },
            limits: PlannerLimits {
                copies_max: config.copies_max,
                copies_per_node_max: config.copies_per_node_max,
                runs_per_user_max: config.runs_per_user_max,
                keep_deleted_s: config.keep_deleted_s,
                ..PlannerLimits::default()
            },
            tick: Duration::from_millis((config.heartbeat_ms / 2).max(1)),
            started_at: Instant::now(),
            observations: RwLock::default(),
            planner_cache: Mutex::default(),
            availability: Mutex::default(),
            clocks: Mutex::default(),
            planner_status: watch::Sender::default(),
            inventory_turns: Default::default(),
            wake: Notify::new(),
            notifier,
            reserve_combiners: Mutex::default(),
            room_queue: room_from_trash::RoomQueue::default(),
            has_requested_inventories: AtomicBool::new(false),
        }
    }

    /// Returns the heartbeat timeouts.
    pub(crate) fn timing(&self) -> &HeartbeatTimeouts {
        &self.timing
    }

    /// Monotonic time for heartbeat timeouts, in milliseconds.
    pub(crate) fn now_ms(&self) -> u64 {
        u64::try_from(self.started_at.elapsed().as_millis()).unwrap_or(u64::MAX)
    }

    /// Updates the leader's observations for the current term.
    pub(crate) fn observe<T>(&self, add: impl FnOnce(&mut Observations) -> T) -> T {
        let mut observations = self.observations.write();
        if let Some(term) = self.group.leads_in_term()
            && term != observations.term
        {
            *observations = TermObservations { term, observed: Observations::new(self.now_ms()) };
        }
        add(&mut observations.observed)
    }

    /// Calls `read` with the cluster state and the leader's observations.
    pub(crate) fn with_snapshot<T>(&self, read: impl FnOnce(ClusterSnapshot<'_>) -> T) -> T {
        if self.group.leads_in_term().is_some_and(|term| term != self.observations.read().term) {
            self.observe(|_| ());
        }
        let observations = self.observations.read();
        let (observed, now_ms, timing) = (&observations.observed, self.now_ms(), &self.timing);
        self.group
            .read(|view| read(ClusterSnapshot { view, observations: observed, now_ms, timing, limits: &self.limits }))
    }

    /// Returns a guard that keeps the node's replica reports out while a page of its inventory is reconciled.
    pub(crate) async fn lock_inventory(&self, node: &NodeId) -> impl Drop + use<> {
        self.inventory_turns.lock_of(node).write_owned().await
    }

    /// Records a replica report or a reservation, which makes inventory pages that the node listed earlier stale.
    pub(crate) async fn invalidate_inventory(&self, node: &NodeId) {
        let _guard = self.inventory_turns.lock_of(node).read_owned().await;
        self.observe(|observed| observed.replica_reported(node));
    }

    /// Starts a planning round at once, for a change that somebody waits for.
    pub(crate) fn wake(&self) {
        self.wake.notify_one();
    }

    /// Plans and proposes while this coordinator leads, and compares clocks and calls the nodes, until `stop`.
    pub(crate) async fn run(self: Arc<Self>, stop: CancellationToken) {
        tokio::join!(
            stop.run_until_cancelled(self.compare_clocks()),
            stop.run_until_cancelled(self.call_nodes()),
            self.plan_rounds(&stop)
        );
    }

    async fn plan_rounds(self: &Arc<Self>, stop: &CancellationToken) {
        let mut applied = self.group.applied();
        let mut tick = interval(self.tick);
        tick.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let (mut debounce, mut paused_until) = (DEBOUNCE, Instant::now());
        loop {
            let debounced_write = async {
                applied.changed().await?;
                sleep(debounce).await;
                Ok::<_, watch::error::RecvError>(())
            };
            tokio::select! {
                () = stop.cancelled() => return,
                _ = tick.tick() => {}
                () = self.wake.notified() => {}
                () = self.group.changed() => {}
                Ok(()) = debounced_write => {}
            }
            if let Some(pause) = paused_until.checked_duration_since(Instant::now()) {
                sleep(pause).await;
            }
            if self.group.peers().cluster().is_none() {
                self.save_cluster_id();
            }
            if self.group.leads_in_term().is_some() && self.group.is_migrated() {
                let started = Instant::now();
                self.round().await;
                debounce = DEBOUNCE.max(self.tick.min(started.elapsed() * DEBOUNCE_ROUNDS));
                // Rounds that are asked for take at most half of the time.
                paused_until = Instant::now() + self.tick.min(started.elapsed());
            }
        }
    }

    /// Persists the cluster id once it appears in the cluster state.
    fn save_cluster_id(&self) {
        match self.group.read(cluster) {
            Ok(Some(cluster)) => {
                self.group.peers().set_cluster(&cluster);
                if let Err(error) = self.folder.set_cluster(&cluster) {
                    tracing::warn!(%error, "cannot save the cluster id");
                }
            }
            Ok(None) => {}
            Err(error) => tracing::error!(%error, "cannot read the state"),
        }
    }

    async fn round(self: &Arc<Self>) {
        let commands = match self.group.read(cluster) {
            Ok(Some(_)) => self.plan().await,
            Ok(None) => Ok(self.init_command().into_iter().collect()),
            Err(error) => Err(error),
        };
        self.jobs.note(&Job::upkeep("Planning"), commands.as_ref().map(drop).map_err(Failure::fault));
        if let Ok(commands) = commands
            && !commands.is_empty()
        {
            self.propose_planned(commands).await;
        }
    }

    /// Proposes the planned commands and notifies the nodes that must act on them.
    async fn propose_planned(&self, commands: Vec<Command>) {
        let targets: Vec<_> = commands.iter().map(|command| command.target_node().cloned()).collect();
        match self.group.propose_all(commands).await {
            Ok(outcomes) => {
                outcomes.iter().for_each(log_rejection);
                let all = targets.iter().zip(&outcomes);
                let accepted = all.filter(|(_, outcome)| !matches!(outcome, Outcome::Rejected { .. }));
                self.notify_nodes(accepted.filter_map(|(target, _)| target.as_ref()));
            }
            Err(error) => tracing::debug!(%error, "cannot commit the planned commands"),
        }
    }

    async fn plan(self: &Arc<Self>) -> Result<Vec<Command>, StateError> {
        self.request_inventories_once()?;
        let (term, applied) = (self.group.leads_in_term().unwrap_or(0), *self.group.applied().borrow());
        let now_ms = self.now_ms();
        self.observe(|observed| observed.tick(now_ms, &self.timing, self.limits.failure_pause_ms));
        let control = Arc::clone(self);
        let planned = self.scan(move |snapshot| {
            let ClusterSnapshot { view, observations: observed, now_ms, timing, limits } = snapshot;
            let mut planner_cache = control.planner_cache.lock();
            planner_cache.note(control.group.take_touched());
            let mut planned = plan(view, &mut planner_cache, observed, now_ms, Timestamp::now(), timing, limits);
            if let (Ok(planned), true) = (&mut planned, control.expiry_paused().is_some()) {
                planned.retain(|command| !matches!(command, Command::Retention(RetentionCommand::Expire { .. })));
            }
            if planned.is_err() {
                // The cache may be partially updated.
                *planner_cache = PlannerCache::default();
            } else {
                let healing = planner_cache.healing();
                let mut availability = control.availability.lock();
                let changed = availability.update(term, &snapshot, &healing)?;
                control.group.changes().publish(changed.into_iter().map(ChangedObject::Node));
                control.planner_status.send_replace(PlannerStatus {
                    term,
                    applied,
                    commands: planned.as_ref().map_or(0, |commands| commands.len() as u64),
                    unreachable_nodes: availability.unreachable,
                    healing,
                    placement: Arc::new(planner_cache.totals()),
                });
            }
            planned
        });
        planned.await
    }

    /// Returns the planner's status including all applied writes, or the last known status if the planner lags.
    ///
    /// # Errors
    /// Fails until the first planning round of this term has finished.
    pub(crate) async fn planner_status(&self) -> Result<PlannerStatus, Problem> {
        let (term, applied) = (self.group.leads_in_term(), *self.group.applied().borrow());
        let is_latest =
            |planner_status: &PlannerStatus| Some(planner_status.term) == term && planner_status.applied >= applied;
        let mut rounds = self.planner_status.subscribe();
        // On timeout, fall back to the last result.
        let _ = timeout(PLANNER_TIMEOUT, rounds.wait_for(is_latest)).await;
        let not_ready = || Problem::new(Code::NotReady, "this coordinator has only just become the leader");
        self.last_planner_status().ok_or_else(not_ready)
    }

    /// Returns after the next planning round.
    pub(crate) async fn next_round(&self) {
        // The sender lives as long as `self`.
        let _ = self.planner_status.subscribe().changed().await;
    }

    /// Returns the last status of this term, if any, without waiting.
    pub(crate) fn last_planner_status(&self) -> Option<PlannerStatus> {
        let planner_status = self.planner_status.borrow();
        (Some(planner_status.term) == self.group.leads_in_term()).then(|| planner_status.clone())
    }

    /// Runs an expensive read on a blocking thread, without holding up heartbeats or writes.
    pub(crate) async fn scan<T: Send + 'static>(
        self: &Arc<Self>,
        read: impl FnOnce(ClusterSnapshot<'_>) -> Result<T, StateError> + Send + 'static,
    ) -> Result<T, StateError> {
        let control = Arc::clone(self);
        let task = tokio::task::spawn_blocking(move || {
            let (observed, now_ms, timing) =
                (&control.observe(|observed| observed.clone()), control.now_ms(), &control.timing);
            control.group.state().read_long(|view| {
                read(ClusterSnapshot { view, observations: observed, now_ms, timing, limits: &control.limits })
            })
        });
        task.await.unwrap_or_else(|error| Err(StateError::Store(error.to_string())))
    }
}

/// Returns the cluster id, or `None` before the cluster is initialised.
pub(crate) fn cluster(view: &dyn StateReader) -> Result<Option<ClusterId>, StateError> {
    Ok(view.get_record::<Meta>(&())?.and_then(|meta| meta.cluster))
}

/// Logs a state read error in full and returns a short problem for the caller.
pub(crate) fn unreadable(error: &StateError) -> Problem {
    tracing::error!(%error, "cannot read the state");
    Problem::new(Code::Internal, "the coordinator cannot read its state")
}

/// Logs a command that was rejected because the state changed after planning. The next round sees the new state.
fn log_rejection(outcome: &Outcome) {
    if let Outcome::Rejected { code, detail } = outcome {
        tracing::debug!(%code, detail, "a planned command was rejected");
    }
}
