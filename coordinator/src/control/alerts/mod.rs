//! Watches the cluster, and begins and ends alerts.

mod no_leader;

use super::{Control, leader_timer::LeaderTimer, node_calls::fetch_json, notifications, unreadable};
use crate::{
    Config,
    control::PlannerStatus,
    core::{
        accounts::user_queries::administrator_addresses,
        alerts::{
            commands::AlertCommand, conditions::AlertInputs, delays::AlertDelays, disk_forecast::due_samples,
            records::ActiveAlerts,
        },
        cluster::records::Meta,
        command::Command,
        state::reader::{StateError, TableReader as _},
    },
};
use futures_util::{StreamExt as _, stream};
use microtome_proto::{Problem, Timestamp, alert::Alerts, internal::ServerHealth, protocol};
use parking_lot::Mutex;
use std::{collections::BTreeMap, sync::Arc, time::Duration};
use tokio_util::sync::CancellationToken;

/// Bounds of the interval between checks, which is a sixth of the alerts' delay.
const CHECK_INTERVALS: (Duration, Duration) = (Duration::from_millis(500), Duration::from_secs(10));
const HEALTH_TIMEOUT: Duration = Duration::from_secs(3);
const CONCURRENT_CALLS: usize = 32;

pub(crate) struct AlertMonitor {
    control: Arc<Control>,
    config: Config,
    state: Mutex<MonitorState>,
}

/// The leader's observations in one term.
#[derive(Default)]
struct MonitorState {
    term: Option<u64>,
    delays: AlertDelays,
    /// By server, such as `node n-1`.
    health: BTreeMap<String, ServerHealth>,
}

impl AlertMonitor {
    pub(crate) fn new(control: Arc<Control>, config: Config) -> Arc<Self> {
        Arc::new(Self { control, config, state: Mutex::default() })
    }

    pub(crate) async fn run(self: Arc<Self>, stop: CancellationToken) {
        let watch = async { tokio::join!(self.watch_as_leader(&stop), self.watch_for_lost_leader()) };
        stop.run_until_cancelled(Box::pin(watch)).await;
    }

    fn interval(&self) -> Duration {
        (self.config.alerts.delay / 6).clamp(CHECK_INTERVALS.0, CHECK_INTERVALS.1)
    }

    async fn watch_as_leader(&self, stop: &CancellationToken) {
        let mut timer = LeaderTimer::every(self.interval());
        while timer.tick(&self.control.group, stop).await {
            if let Err(problem) = self.check().await {
                tracing::debug!(%problem, "cannot check the cluster for alerts");
            }
        }
    }

    async fn check(&self) -> Result<(), Problem> {
        // A leader that has lost its majority hears no heartbeats, and would take all nodes for down.
        self.control.group.linearize_by_lease().await?;
        self.collect_health().await?;
        let (_, mut commands) = self.evaluate().await?;
        let samples = self.control.with_snapshot(|snapshot| due_samples(&snapshot, Timestamp::now()));
        commands.extend(samples.map_err(|error| unreadable(&error))?);
        if commands.is_empty() || self.control.group.protocol() < protocol::RECOVERY {
            return Ok(());
        }
        for command in &commands {
            match command {
                AlertCommand::Begin { alert, .. } => tracing::warn!(remedy = alert.remedy, "alert: {}", alert.summary),
                AlertCommand::End { key, .. } => tracing::info!(key, "an alert has ended"),
                AlertCommand::RecordDiskUsage { .. } | AlertCommand::RecordBackup => {}
            }
        }
        self.control.propose_planned(commands.into_iter().map(Command::Alert).collect()).await;
        Ok(())
    }

    async fn collect_health(&self) -> Result<(), Problem> {
        let group = &self.control.group;
        let coordinators = group.coordinators().into_iter().filter(|one| one.live);
        let coordinators = coordinators.map(|one| (format!("coordinator {}", one.id), one.url));
        let nodes = self.control.nodes_up()?.into_iter().map(|(id, url)| (format!("node {id}"), url));
        let ask = |(server, url): (String, String)| async move {
            let request = group.peers().poll(&format!("{url}/internal/v1/health"));
            (server, fetch_json::<ServerHealth>(request.timeout(HEALTH_TIMEOUT)).await.ok())
        };
        let responses: Vec<_> =
            stream::iter(coordinators.chain(nodes)).map(ask).buffer_unordered(CONCURRENT_CALLS).collect().await;
        let mut state = self.state.lock();
        // One slow response must not end an alert.
        let or_previous = |(server, health): (String, Option<_>)| {
            health.or_else(|| state.health.remove(&server)).map(|health| (server, health))
        };
        state.health = responses.into_iter().filter_map(or_previous).collect();
        let restore_errors = state.health.iter().flat_map(|(server, health)| {
            health.restore_errors.iter().map(move |(id, error)| (id.clone(), format!("{server}: {error}")))
        });
        let restore_errors = restore_errors.collect();
        drop(state);
        self.control.observe(|observed| observed.archive_transfers.restore_errors = restore_errors);
        Ok(())
    }

    /// Returns the current alerts. Only the leader knows them.
    pub(crate) async fn alerts(&self) -> Result<Alerts, Problem> {
        Ok(self.evaluate().await?.0)
    }

    async fn evaluate(&self) -> Result<(Alerts, Vec<AlertCommand>), Problem> {
        let (control, settings) = (&self.control, &self.config.alerts);
        let PlannerStatus { healing, placement, .. } = control.planner_status().await?;
        let coordinators = control.coordinators();
        let to = self.recipients().map_err(|error| unreadable(&error))?;
        let mut state = self.state.lock();
        let term = control.group.leads_in_term();
        if std::mem::replace(&mut state.term, term) != term {
            state.delays = AlertDelays::default();
        }
        let evaluated = control.with_snapshot(|snapshot| {
            let active = snapshot.view.scan_records::<ActiveAlerts>(&[], None).collect::<Result<_, _>>()?;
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
            };
            let problems = inputs.problems()?;
            let delay_ms = u64::try_from(settings.delay.as_millis()).unwrap_or(u64::MAX);
            let (items, commands) = state.delays.compare(problems, active, (snapshot.now_ms, delay_ms), &to);
            let backup_at = snapshot.view.get_record::<Meta>(&())?.and_then(|meta| meta.backup_at);
            Ok((Alerts { items, recipients: to.len(), backup_at }, commands))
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
