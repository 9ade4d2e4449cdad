//! The leader's control loop and background tasks.
//!
//! This module holds the heartbeat data ([`Observed`]), runs the planner, places uploads and concatenations, notifies
//! nodes of new orders, sends notifications and fires schedules. Decisions are made in the core, and a proposal only
//! takes effect once the log has committed it.

pub(crate) mod accounts;
mod availability;
mod clocks;
mod founding;
mod joining;
pub(crate) mod messages;
mod placing;
mod prompt;
pub(crate) mod protocol;
pub(crate) mod recovery;
pub(crate) mod schedules;

pub(crate) use joining::NewJoin;
pub(crate) use placing::{Created, NewMaterial};

use crate::{
    Config,
    core::{
        command::{Command, Life, Outcome},
        observed::{Observed, Timing},
        plan::{Agenda, Knobs, plan},
        present::Scene,
        tables::Meta,
        view::{Typed as _, View, ViewError},
    },
    news::Changed,
    raft::Group,
    store::folder::Folder,
};
use availability::AvailabilityLog;
use clocks::Clocks;
use founding::BeforeFounding;
use microtome_proto::{ClusterId, Code, MaterialId, NodeId, Problem, Timestamp, cluster::Healing};
use parking_lot::{Mutex, RwLock};
use prompt::Prompts;
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Arc, atomic::AtomicBool},
    time::{Duration, Instant},
};
use tokio::{
    sync::{Notify, watch},
    time::{MissedTickBehavior, interval, sleep, timeout},
};
use tokio_util::sync::CancellationToken;

/// Minimum delay before planning, so that one round covers several changes.
const GATHER: Duration = Duration::from_millis(15);
/// The delay grows to this multiple of the last round's duration, up to one tick. This keeps planning from starving a
/// burst of writes when the state is large.
const GATHER_ROUNDS: u32 = 4;
/// How long a request for the repair status waits for the planner to see the latest writes.
const FOUND_WITHIN: Duration = Duration::from_secs(2);

/// The leader's observations in one term. Observations from earlier terms are never used.
#[derive(Default)]
struct Heard {
    term: u64,
    observed: Observed,
}

/// Result of the last planning round, which saw the log up to `applied`.
#[derive(Debug, Clone, Default)]
struct Found {
    term: u64,
    applied: u64,
    healing: Healing,
}

/// The leader's in-memory state and control loop.
pub(crate) struct Control {
    group: Arc<Group>,
    folder: Arc<Folder>,
    cluster_name: String,
    heartbeat_ms: u64,
    before_founding: Mutex<BeforeFounding>,
    timing: Timing,
    knobs: Knobs,
    tick: Duration,
    begin: Instant,
    heard: RwLock<Heard>,
    agenda: Mutex<Agenda>,
    availability: Mutex<AvailabilityLog>,
    clocks: Mutex<Clocks>,
    found: watch::Sender<Found>,
    settling: tokio::sync::RwLock<()>,
    wake: Notify,
    prompts: Arc<Prompts>,
    /// Replicas with a changed description that the node has not fetched yet, by node.
    outdated_descriptions: Mutex<BTreeMap<NodeId, BTreeSet<MaterialId>>>,
    /// The cluster's protocol version when this coordinator started.
    protocol_at_start: u32,
    /// See [`Control::request_inventories_once`].
    has_recounted: AtomicBool,
}

impl Control {
    pub(crate) fn new(group: Arc<Group>, folder: Arc<Folder>, config: &Config) -> Self {
        let prompts = Prompts::new(Arc::clone(group.peers()));
        let protocol_at_start = group.protocol();
        Self {
            group,
            folder,
            cluster_name: config.cluster_name.clone(),
            heartbeat_ms: config.heartbeat_ms,
            before_founding: Mutex::default(),
            timing: Timing {
                unreachable_after_ms: config.unreachable_after_ms,
                down_after_ms: config.down_after_ms,
                repair_after_ms: config.repair_after_ms,
            },
            knobs: Knobs {
                copies_max: config.copies_max,
                copies_per_node_max: config.copies_per_node_max,
                runs_per_user_max: config.runs_per_user_max,
                ..Knobs::default()
            },
            tick: Duration::from_millis((config.heartbeat_ms / 2).max(1)),
            begin: Instant::now(),
            heard: RwLock::default(),
            agenda: Mutex::default(),
            availability: Mutex::default(),
            clocks: Mutex::default(),
            found: watch::Sender::default(),
            settling: tokio::sync::RwLock::default(),
            wake: Notify::new(),
            prompts,
            outdated_descriptions: Mutex::default(),
            protocol_at_start,
            has_recounted: AtomicBool::new(false),
        }
    }

    /// Returns the heartbeat timeouts.
    pub(crate) fn timing(&self) -> &Timing {
        &self.timing
    }

    /// Monotonic time for heartbeat timeouts, in milliseconds.
    pub(crate) fn now_ms(&self) -> u64 {
        u64::try_from(self.begin.elapsed().as_millis()).unwrap_or(u64::MAX)
    }

    /// Updates the leader's observations for the current term.
    pub(crate) fn hear<T>(&self, add: impl FnOnce(&mut Observed) -> T) -> T {
        let mut heard = self.heard.write();
        if let Some(term) = self.group.leads_in_term()
            && term != heard.term
        {
            *heard = Heard { term, observed: Observed::new(self.now_ms()) };
        }
        add(&mut heard.observed)
    }

    /// Calls `read` with the cluster state and the leader's observations.
    pub(crate) fn scene<T>(&self, look: impl FnOnce(Scene<'_>) -> T) -> T {
        if self.group.leads_in_term().is_some_and(|term| term != self.heard.read().term) {
            self.hear(|_| ());
        }
        let heard = self.heard.read();
        let (observed, now_ms, timing) = (&heard.observed, self.now_ms(), &self.timing);
        self.group.read(|view| look(Scene { view, observed, now_ms, timing }))
    }

    /// Returns a guard that keeps replica reports out while an inventory page is reconciled.
    pub(crate) async fn settling(&self) -> impl Drop + '_ {
        self.settling.write().await
    }

    /// Records a replica report, which makes inventory pages that the node listed earlier stale.
    pub(crate) async fn overtake(&self, node: &NodeId) {
        let _settling = self.settling.read().await;
        self.hear(|observed| observed.replica_reported(node));
    }

    /// Triggers a planning round without waiting for the next tick.
    pub(crate) fn wake(&self) {
        self.wake.notify_one();
    }

    /// Plans and proposes while this coordinator leads, and compares clocks, until `stop`.
    pub(crate) async fn run(self: Arc<Self>, stop: CancellationToken) {
        tokio::join!(stop.run_until_cancelled(self.compare_clocks()), self.plan_rounds(&stop));
    }

    async fn plan_rounds(self: &Arc<Self>, stop: &CancellationToken) {
        let mut applied = self.group.applied();
        let mut tick = interval(self.tick);
        tick.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let mut gather = GATHER;
        loop {
            tokio::select! {
                () = stop.cancelled() => return,
                _ = tick.tick() => {}
                () = self.wake.notified() => sleep(gather).await,
                () = self.group.changed() => {}
                Ok(()) = applied.changed() => sleep(gather).await,
            }
            if self.group.peers().cluster().is_none() {
                self.learn_cluster();
            }
            if self.group.leads_in_term().is_some() {
                let began = Instant::now();
                self.round().await;
                gather = GATHER.max(self.tick.min(began.elapsed() * GATHER_ROUNDS));
            }
        }
    }

    /// Persists the cluster id once it appears in the cluster state.
    fn learn_cluster(&self) {
        match self.group.read(cluster) {
            Ok(Some(cluster)) => {
                self.group.peers().belong_to(&cluster);
                if let Err(error) = self.folder.belong_to(&cluster) {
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
            Ok(None) => Ok(self.found_cluster().into_iter().collect()),
            Err(error) => Err(error),
        };
        match commands {
            Ok(commands) if commands.is_empty() => {}
            Ok(commands) => self.carry_out(commands).await,
            Err(error) => tracing::error!(%error, "cannot plan: the state cannot be read"),
        }
    }

    /// Proposes the planned commands and notifies the nodes that must act on them.
    async fn carry_out(&self, commands: Vec<Command>) {
        let doers: Vec<_> = commands.iter().map(|command| command.doer().cloned()).collect();
        match self.group.propose_all(commands).await {
            Ok(outcomes) => {
                outcomes.iter().for_each(tell_refusal);
                let all = doers.iter().zip(&outcomes);
                let accepted = all.filter(|(_, outcome)| !matches!(outcome, Outcome::Refused { .. }));
                self.prompt(accepted.filter_map(|(doer, _)| doer.as_ref()));
            }
            Err(error) => tracing::debug!(%error, "cannot commit the planned commands"),
        }
    }

    async fn plan(self: &Arc<Self>) -> Result<Vec<Command>, ViewError> {
        self.recount_once()?;
        let (term, applied) = (self.group.leads_in_term().unwrap_or(0), *self.group.applied().borrow());
        let now_ms = self.now_ms();
        self.hear(|observed| observed.tick(now_ms, &self.timing, self.knobs.failure_pause_ms));
        let control = Arc::clone(self);
        let planned = self.study(move |scene| {
            let Scene { view, observed, now_ms, timing } = scene;
            let mut agenda = control.agenda.lock();
            agenda.note(control.group.take_touched());
            let mut planned = plan(view, &mut agenda, observed, (now_ms, Timestamp::now()), timing, &control.knobs);
            if let (Ok(planned), true) = (&mut planned, control.expiry_paused().is_some()) {
                planned.retain(|command| !matches!(command, Command::Life(Life::End { .. })));
            }
            if planned.is_err() {
                // The cache may be partially updated.
                *agenda = Agenda::default();
            } else {
                let healing = agenda.healing();
                let changed = control.availability.lock().update(term, &scene, &healing)?;
                control.group.news().tell(changed.into_iter().map(Changed::Node));
                control.found.send_replace(Found { term, applied, healing });
            }
            planned
        });
        planned.await
    }

    /// Returns the repair status including all applied writes, or the last known status if the planner lags.
    ///
    /// # Errors
    /// Fails until the first planning round of this term has finished.
    pub(crate) async fn healing(&self) -> Result<Healing, Problem> {
        let (term, applied) = (self.group.leads_in_term(), *self.group.applied().borrow());
        let is_latest = |found: &Found| Some(found.term) == term && found.applied >= applied;
        let mut rounds = self.found.subscribe();
        // On timeout, fall back to the last result.
        let _ = timeout(FOUND_WITHIN, rounds.wait_for(is_latest)).await;
        let begins = || Problem::new(Code::NotReady, "this coordinator has only just become the leader");
        self.healing_found().ok_or_else(begins)
    }

    /// Returns the last repair status of this term, if any, without waiting.
    pub(crate) fn healing_found(&self) -> Option<Healing> {
        let found = self.found.borrow();
        (Some(found.term) == self.group.leads_in_term()).then(|| found.healing.clone())
    }

    /// Runs an expensive read on a blocking thread, without holding up heartbeats.
    pub(crate) async fn study<T: Send + 'static>(
        self: &Arc<Self>,
        look: impl FnOnce(Scene<'_>) -> Result<T, ViewError> + Send + 'static,
    ) -> Result<T, ViewError> {
        let control = Arc::clone(self);
        let studied = tokio::task::spawn_blocking(move || {
            let (observed, now_ms, timing) =
                (&control.hear(|observed| observed.clone()), control.now_ms(), &control.timing);
            control.group.read(|view| look(Scene { view, observed, now_ms, timing }))
        });
        studied.await.unwrap_or_else(|error| Err(ViewError::Store(error.to_string())))
    }
}

/// Returns the cluster id, or `None` before the cluster is initialised.
pub(crate) fn cluster(view: &dyn View) -> Result<Option<ClusterId>, ViewError> {
    Ok(view.get_record::<Meta>(&())?.and_then(|meta| meta.cluster))
}

/// Logs a state read error in full and returns a short problem for the caller.
pub(crate) fn unreadable(error: &ViewError) -> Problem {
    tracing::error!(%error, "cannot read the state");
    Problem::new(Code::Internal, "the coordinator cannot read its state")
}

/// Logs a command that was rejected because the state changed after planning. The next round sees the new state.
fn tell_refusal(outcome: &Outcome) {
    if let Outcome::Refused { code, detail } = outcome {
        tracing::debug!(%code, detail, "a planned command was rejected");
    }
}
