//! Watches the cluster, and begins and ends alerts.

mod attendance;
mod jobs;
mod self_test;
mod server_health;
mod uncommitted;

use super::{
    Control,
    leader_timer::LeaderTimer,
    notifications::{self, NotificationSender},
    provider_checks, unreadable,
};
use crate::{
    Config,
    control::PlannerStatus,
    core::{
        answers::{
            alerts::{
                activity,
                conditions::{AlertInputs, LastHealth, RECENT_MS},
                delays::AlertDelays,
                disk_forecast::due_samples,
            },
            users::administrator_addresses,
        },
        data::{
            commands::{alerts::AlertCommand, command::Command},
            encoding::stored_records::StateError,
            records::{alerts::ActiveAlerts, background::Job, cluster::Meta},
            state::reader::TableReader as _,
        },
    },
};
use microtome_incoming_http::{
    Auth,
    health::{FolderCheck, latency::DiskLatency},
};
use microtome_proto::{Problem, Timestamp, alert::Alerts, evidence::Evidence};
use parking_lot::Mutex;
use std::{
    collections::BTreeMap,
    sync::Arc,
    time::{Duration, Instant},
};
use tokio_util::sync::CancellationToken;

/// Bounds of the interval between checks, which is a sixth of the alerts' delay.
const CHECK_INTERVALS: (Duration, Duration) = (Duration::from_millis(500), Duration::from_secs(10));

const COMMIT_WAIT: Duration = Duration::from_secs(3);

pub(crate) struct AlertMonitor {
    control: Arc<Control>,
    config: Config,
    auth: Auth,
    sender: Arc<NotificationSender>,
    state: Mutex<MonitorState>,
    folder: Arc<FolderCheck>,
    latency: DiskLatency,
    /// When the last round of health requests began. Locked during a round.
    last_round: tokio::sync::Mutex<Instant>,
}

/// The leader's observations in one term.
#[derive(Default)]
struct MonitorState {
    term: Option<u64>,
    delays: AlertDelays,
    /// By server, such as `node n-1`.
    health: BTreeMap<String, LastHealth>,
    /// The last evidence, with its monotonic time in milliseconds.
    evidence: (u64, Vec<Evidence>),
}

impl AlertMonitor {
    pub(crate) fn new(control: Arc<Control>, config: Config, auth: Auth, sender: Arc<NotificationSender>) -> Arc<Self> {
        let data = &control.folder;
        let identity = (data.path().join("coordinator.json"), "id", config.id.into());
        let folder = FolderCheck::new(data.path(), identity, vec![data.log(), data.snapshots()]);
        Arc::new(Self {
            control,
            config,
            auth,
            sender,
            state: Mutex::default(),
            folder,
            latency: DiskLatency::default(),
            last_round: Instant::now().into(),
        })
    }

    pub(crate) async fn run(self: Arc<Self>, stop: CancellationToken) {
        let watch = async {
            tokio::join!(
                self.watch_as_leader(&stop),
                self.watch_for_lost_leader(),
                self.watch_for_hanging_disk(),
                self.time_own_disk(),
                provider_checks::run(&self.control, &self.config, &stop)
            )
        };
        stop.run_until_cancelled(Box::pin(watch)).await;
    }

    fn interval(&self) -> Duration {
        (self.config.alerts.delay / 6).clamp(CHECK_INTERVALS.0, CHECK_INTERVALS.1)
    }

    async fn watch_as_leader(&self, stop: &CancellationToken) {
        let mut timer = LeaderTimer::every(self.interval(), &self.control, Job::upkeep("Checking for alerts"));
        while timer.tick(stop).await {
            match self.check().await {
                // The cluster is between two leaders.
                Err(problem) if problem.status == 503 => {}
                checked => drop(timer.check(checked)),
            }
        }
    }

    /// Gathers fresh evidence, and begins and ends the alerts that are due. Only the leader can.
    pub(crate) async fn check(&self) -> Result<Alerts, Problem> {
        // A leader that has lost its majority hears no heartbeats, and would take all nodes for down.
        self.control.group.linearize_by_lease().await?;
        self.collect_health().await?;
        let (status, mut commands) = self.evaluate().await?;
        let samples = self.control.with_snapshot(|snapshot| due_samples(&snapshot, Timestamp::now()));
        commands.extend(samples.map_err(|error| unreadable(&error))?);
        commands.extend(
            self.control
                .scan(|snapshot| activity::due_record(&snapshot, Timestamp::now()))
                .await
                .map_err(|error| unreadable(&error))?,
        );
        if commands.is_empty() {
            return Ok(status);
        }
        for command in &commands {
            match command {
                AlertCommand::Begin { alert, .. } => tracing::warn!(remedy = alert.remedy, "alert: {}", alert.summary),
                AlertCommand::End { key, .. } => tracing::info!(key, "an alert has ended"),
                _ => {}
            }
        }
        // `status` must answer while the log cannot be written. What is still due then is proposed again.
        let commit = self.control.propose_planned(commands.into_iter().map(Command::Alert).collect());
        let _ = tokio::time::timeout(COMMIT_WAIT, commit).await;
        Ok(status)
    }

    /// Returns the evidence of the last check, or none if that is not recent.
    pub(crate) fn last_evidence(&self) -> Vec<Evidence> {
        let (checked_ms, evidence) = &self.state.lock().evidence;
        if self.control.now_ms().saturating_sub(*checked_ms) <= RECENT_MS { evidence.clone() } else { Vec::new() }
    }

    async fn evaluate(&self) -> Result<(Alerts, Vec<AlertCommand>), Problem> {
        let (control, settings) = (&self.control, &self.config.alerts);
        let PlannerStatus { healing, placement, .. } = control.planner_status().await?;
        let coordinators = control.coordinators();
        let to = self.recipients().map_err(|error| unreadable(&error))?;
        let jobs = self.current_jobs(&to).map_err(|error| unreadable(&error))?;
        let unsaved = control.jobs.unsaved();
        let state = &mut *self.state.lock();
        let term = control.group.leads_in_term();
        if std::mem::replace(&mut state.term, term) != term {
            state.delays = AlertDelays::default();
        }
        let evaluated = control.with_snapshot(|snapshot| {
            let stored = snapshot.view.scan_records::<ActiveAlerts>(&[], None);
            let active = stored.map(|entry| entry.map(|(key, alert)| (key, alert.0))).collect::<Result<_, _>>()?;
            let (at, health) = (Timestamp::now(), &state.health);
            let inputs = AlertInputs {
                snapshot: &snapshot,
                settings,
                at,
                coordinators: &coordinators,
                healing: &healing,
                placement: &placement,
                health,
                active: &active,
                gone: &state.delays.gone(),
                jobs: &jobs,
            };
            let evidence = inputs.evidence()?;
            let (items, mut commands) = inputs.alerts(&evidence, &mut state.delays, &to);
            for command in &mut commands {
                self.address(snapshot.view, command, &jobs)?;
            }
            commands.extend(inputs.due_secret_record()?);
            commands.extend(unsaved);
            state.evidence = (snapshot.now_ms, evidence.clone());
            let backup_at = snapshot.view.get_record::<Meta>(&())?.and_then(|meta| meta.backup_at);
            Ok((Alerts { items, recipients: to.len(), backup_at, evidence }, commands))
        });
        evaluated.map_err(|error| unreadable(&error))
    }

    fn recipients(&self) -> Result<Vec<String>, StateError> {
        let Config { alerts, messages, .. } = &self.config;
        let mailto = |address: &String| format!("mailto:{address}");
        let mut to: Vec<_> = alerts.to.iter().map(mailto).collect();
        if to.is_empty() && messages.smtp.is_some() {
            to = self.control.group.read(administrator_addresses)?.iter().map(mailto).collect();
            to.retain(|to| notifications::check(std::slice::from_ref(to), messages).is_ok());
        }
        to.extend(alerts.webhooks.keys().map(|format| format.recipient().to_owned()));
        Ok(to)
    }
}
