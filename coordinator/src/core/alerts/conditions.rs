//! Finds the problems that need an administrator, and words their remedies.

use super::{
    disk_forecast::time_until_full,
    records::alert_key,
    settings::{AlertSettings, DAY_S},
};
use crate::core::{
    archive::tasks::ArchiveTasks,
    cluster::records::Meta,
    materials::records::Materials,
    nodes::status::{NodeStatus, NodeStatuses},
    placement::{
        obstacle::{NodeObstacle, Obstacle},
        room::{NodeRoom, Room},
        views::describe_waits,
    },
    replicas::totals::PlacementTotals,
    state::reader::{StateError, TableReader as _},
    view_context::ClusterSnapshot,
};
use microtome_proto::{
    NodeId, Timestamp,
    alert::{Alert, AlertKind, AlertState},
    cluster::{Coordinator, Healing},
    internal::ServerHealth,
    node::Availability,
    placement::{PlacementWork, WaitEnd},
    time::CLOCK_TOLERANCE_MS,
};
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

/// A disk alert ends this many percentage points below its threshold.
const DISK_MARGIN_PERCENT: u64 = 2;
/// The subject of the alert about misplaced materials. Released clients could not read a new kind of alert.
const PLACEMENT: &str = "placement";
const FREE_SPACE: &str = "Delete or archive materials, or add a node and run 'microtome rebalance'.";

/// The leader's observations of the cluster's health.
pub(crate) struct AlertInputs<'a> {
    pub(crate) snapshot: &'a ClusterSnapshot<'a>,
    pub(crate) settings: &'a AlertSettings,
    pub(crate) at: Timestamp,
    pub(crate) coordinators: &'a [Coordinator],
    pub(crate) healing: &'a Healing,
    pub(crate) placement: &'a PlacementTotals,
    /// By server, such as `node n-1`.
    pub(crate) health: &'a BTreeMap<String, ServerHealth>,
    pub(crate) active: &'a BTreeMap<String, Alert>,
}

impl AlertInputs<'_> {
    /// Returns the current problems as pending alerts.
    pub(crate) fn problems(&self) -> Result<Vec<Alert>, StateError> {
        let statuses = self.snapshot.statuses()?;
        let room = Room::load(self.snapshot.view, &statuses)?;
        let mut problems: Vec<_> = self.coordinators.iter().filter_map(|one| self.of_coordinator(one)).collect();
        for node in room.nodes() {
            problems.extend(self.of_node(node, &room)?);
        }
        problems.extend(self.missing_replicas(&statuses));
        problems.extend(self.misplaced(&statuses));
        problems.extend(self.old_backup(&statuses)?);
        problems.extend(self.of_dependencies());
        problems.extend(self.of_archives()?);
        problems.extend(self.of_audit_log());
        problems.extend(self.of_silent_servers(&statuses));
        let mut keys = BTreeSet::new();
        problems.retain(|problem| keys.insert(alert_key(problem)));
        Ok(problems)
    }

    fn alert(&self, kind: AlertKind, subject: &str, summary: String, remedy: impl Into<String>) -> Alert {
        Alert {
            kind,
            subject: subject.to_owned(),
            summary,
            remedy: remedy.into(),
            since: self.at,
            state: AlertState::Pending,
        }
    }

    fn is_active(&self, kind: AlertKind, subject: &str) -> bool {
        self.active_alert(kind, subject).is_some()
    }

    fn active_alert(&self, kind: AlertKind, subject: &str) -> Option<&Alert> {
        self.active.values().find(|alert| alert.kind == kind && alert.subject == subject)
    }

    fn of_coordinator(&self, coordinator: &Coordinator) -> Option<Alert> {
        let server = format!("coordinator {}", coordinator.id);
        if coordinator.live {
            return self.clock_skew(&server, coordinator.clock_offset_ms);
        }
        let summary = format!("Coordinator {} ({}) does not respond", coordinator.id, coordinator.url);
        let remedy =
            "Start it, or replace it with 'microtome coordinators'. More than half of the coordinators must run.";
        Some(self.alert(AlertKind::CoordinatorDown, &server, summary, remedy))
    }

    fn of_node(&self, node: &NodeRoom<'_>, room: &Room<'_>) -> Result<Vec<Alert>, StateError> {
        let (id, status, disk) = (node.id, node.status, room.disk(node));
        let (server, name) = (format!("node {id}"), &status.record.name);
        let mut problems = Vec::new();
        if self.is_down(id, status) {
            let remedy = format!("Start it. If it will not return, run 'microtome remove {id}'.");
            problems.push(self.alert(
                AlertKind::NodeDown,
                &server,
                format!("Node {name} ({id}) does not respond"),
                remedy,
            ));
        }
        let Some(report) = status.observation.map(|observation| &observation.report) else { return Ok(problems) };
        problems.extend(self.clock_skew(&server, self.snapshot.observations.clock_offset_ms(id)));
        if report.damaged > 0 {
            let summary = format!("Node {name} has damaged replicas that it could not repair: {}", report.damaged);
            let remedy = "Check its disk, and start the nodes that have other replicas. If there are none, upload the files \
                          again. The node's log names them.";
            problems.push(self.alert(AlertKind::DamagedReplicas, &server, summary, remedy));
        }
        let percent = disk.total.saturating_sub(disk.free).saturating_mul(100) / disk.total.max(1);
        let margin = if self.is_active(AlertKind::DiskUsage, &server) { DISK_MARGIN_PERCENT } else { 0 };
        if report.disk_full || percent + margin >= self.settings.disk_percent {
            let summary = format!("The disk of node {name} is {percent} % full");
            problems.push(self.alert(AlertKind::DiskUsage, &server, summary, FREE_SPACE));
        }
        let factor = if self.is_active(AlertKind::DiskForecast, &server) { 2 } else { 1 };
        if let Some(left) = time_until_full(self.snapshot.view, node, room)?
            && left < self.settings.disk_full_within.saturating_mul(factor)
        {
            let days = left.as_secs_f64() / DAY_S as f64;
            let summary = format!("The disk of node {name} will be full in {days:.1} days at the recent rate");
            problems.push(self.alert(AlertKind::DiskForecast, &server, summary, FREE_SPACE));
        }
        Ok(problems)
    }

    /// A new leader takes a dead node for unreachable at first, which must not end its alert.
    fn is_down(&self, id: &NodeId, status: &NodeStatus<'_>) -> bool {
        let is_still_down = || !status.is_up() && self.is_active(AlertKind::NodeDown, &format!("node {id}"));
        status.is_member()
            && !status.is_in_maintenance()
            && (status.availability == Availability::Down || is_still_down())
    }

    fn clock_skew(&self, server: &str, offset_ms: Option<i64>) -> Option<Alert> {
        let offset_ms = offset_ms.filter(|offset_ms| offset_ms.unsigned_abs() > CLOCK_TOLERANCE_MS)?;
        let direction = if offset_ms > 0 { "ahead of" } else { "behind" };
        let summary =
            format!("The clock of {server} is {} s {direction} most servers", offset_ms.unsigned_abs() / 1_000);
        Some(self.alert(AlertKind::ClockSkew, server, summary, "Run chrony or systemd-timesyncd on every machine."))
    }

    fn missing_replicas(&self, statuses: &NodeStatuses<'_>) -> Option<Alert> {
        // Replicas on an unreachable node still count, so the figures cannot show that the problem has ended.
        if let Some(active) = self.active_alert(AlertKind::MissingReplicas, "")
            && statuses.iter().any(|(_, status)| status.counts() && !status.is_up())
        {
            return Some(active.clone());
        }
        let Healing { materials, copies, waiting, .. } = *self.healing;
        let has_lost_node = statuses.iter().any(|(id, status)| self.is_down(id, status));
        // A queue of new uploads or restores is no fault while it moves, and neither is a planned maintenance.
        let is_stuck = materials > copies + waiting && (copies == 0 || self.is_active(AlertKind::MissingReplicas, ""));
        let summary = format!("Materials with fewer replicas than wanted: {materials}");
        let remedy = self
            .main_wait(statuses, |work| *work != PlacementWork::Spread)
            .unwrap_or_else(|| "They are being cloned. 'microtome cluster' shows the repair.".to_owned());
        (is_stuck || (has_lost_node && materials > 0))
            .then(|| self.alert(AlertKind::MissingReplicas, "", summary, remedy))
    }

    fn misplaced(&self, statuses: &NodeStatuses<'_>) -> Option<Alert> {
        let is_planned = |obstacle: &Obstacle| matches!(obstacle, Obstacle::At(_, NodeObstacle::Maintenance));
        let count =
            self.placement.waits.sum(|(work, obstacle)| *work == PlacementWork::Spread && !is_planned(obstacle));
        if count == 0 {
            // A new leader may not have found them yet.
            return self
                .active_alert(AlertKind::MissingReplicas, PLACEMENT)
                .filter(|_| !self.placement.is_complete)
                .cloned();
        }
        let summary = format!("Materials in fewer zones or on fewer machines than the nodes allow: {count}");
        let remedy = self
            .main_wait(statuses, |work| *work == PlacementWork::Spread)
            .unwrap_or_else(|| "Their replicas are being moved apart. Keep all nodes running until then.".to_owned());
        Some(self.alert(AlertKind::MissingReplicas, PLACEMENT, summary, remedy))
    }

    fn main_wait(&self, statuses: &NodeStatuses<'_>, filter: fn(&PlacementWork) -> bool) -> Option<String> {
        let mut waits = describe_waits(self.placement, statuses).into_iter();
        waits.find(|wait| wait.ends != WaitEnd::Soon && filter(&wait.work)).map(|wait| wait.text)
    }

    fn old_backup(&self, statuses: &NodeStatuses<'_>) -> Result<Option<Alert>, StateError> {
        let backup_at = self.snapshot.view.get_record::<Meta>(&())?.and_then(|meta| meta.backup_at);
        let first_node_at = statuses.iter().map(|(_, status)| status.record.registered_at).min();
        let age = Duration::from_millis(self.at.millis_since(backup_at.or(first_node_at).unwrap_or(self.at)));
        let summary =
            backup_at.map_or("No backup is on record".to_owned(), |at| format!("The last backup was made at {at}"));
        let remedy = "Run 'microtome backup FILE' daily, and keep the file on another machine.";
        let age_max = self.settings.backup_older_than;
        Ok((!age_max.is_zero() && age > age_max).then(|| self.alert(AlertKind::BackupTooOld, "", summary, remedy)))
    }

    /// Returns the problems of certificates, upload checks and identity providers.
    fn of_dependencies(&self) -> Vec<Alert> {
        let mut problems = Vec::new();
        let mut providers = BTreeMap::<&str, Vec<&str>>::new();
        for (server, health) in self.health {
            if let Some(expires_at) = health.certificate_expires_at
                && Duration::from_millis(expires_at.millis_since(self.at)) <= self.settings.certificate_expires_within
            {
                let verb = if expires_at < self.at { "expired" } else { "expires" };
                let summary = format!("The certificate of {server} {verb} at {expires_at}");
                let remedy = "Replace the files named under [tls]. The server loads them without a restart.";
                problems.push(self.alert(AlertKind::CertificateExpiring, server, summary, remedy));
            }
            if let Some(error) = &health.upload_check_error {
                let summary = format!("The upload check on {server} gives no result: {error}");
                let remedy = "Start the virus scanner or service named under [checks]. Uploads wait for it.";
                problems.push(self.alert(AlertKind::UploadCheckFailing, server, summary, remedy));
            }
            health.unreachable_providers.iter().for_each(|issuer| providers.entry(issuer).or_default().push(server));
        }
        for (issuer, servers) in providers {
            let summary =
                format!("The keys of the identity provider {issuer} cannot be fetched by {}", servers.join(", "));
            let remedy = "Check the provider and the network. The servers' logs name the cause.";
            problems.push(self.alert(AlertKind::IdentityProviderUnreachable, issuer, summary, remedy));
        }
        problems
    }

    /// Returns one problem per archive with a failing transfer.
    fn of_archives(&self) -> Result<Vec<Alert>, StateError> {
        let (view, transfers) = (self.snapshot.view, &self.snapshot.observations.archive_transfers);
        let mut errors = BTreeMap::new();
        for (material, error) in transfers.task_errors.iter().chain(&transfers.restore_errors) {
            let archive = match view.get_record::<ArchiveTasks>(material)? {
                Some(task) => Some(task.archive),
                None => view.get_record::<Materials>(material)?.and_then(|record| Some(record.archive?.name)),
            };
            errors.extend(archive.map(|archive| (archive, format!("{material}: {error}"))));
        }
        let remedy = "Check the archive's server or mount, its free space and its credentials. Transfers are retried.";
        let alert = |(archive, error): (String, String)| {
            self.alert(
                AlertKind::ArchiveFailing,
                &archive,
                format!("The archive '{archive}' fails for {error}"),
                remedy,
            )
        };
        Ok(errors.into_iter().map(alert).collect())
    }

    fn of_audit_log(&self) -> Option<Alert> {
        let error = self.snapshot.observations.archive_transfers.audit_log_error.as_ref()?;
        let summary = format!("The oldest entries of the audit log cannot be moved to a file: {error}");
        let remedy = "Start nodes, free disk space, or let the upload check accept audit-*.jsonl. No entry is lost, but \
                      the cluster state grows.";
        Some(self.alert(AlertKind::ArchiveFailing, "audit log", summary, remedy))
    }

    /// Returns the active alerts about servers that do not respond. Their end cannot be seen.
    fn of_silent_servers(&self, statuses: &NodeStatuses<'_>) -> Vec<Alert> {
        let nodes = statuses.iter().filter(|(_, status)| status.is_member() && !status.is_up());
        let coordinators =
            self.coordinators.iter().filter(|one| !one.live).map(|one| format!("coordinator {}", one.id));
        let silent: BTreeSet<_> = nodes.map(|(id, _)| format!("node {id}")).chain(coordinators).collect();
        let is_unobservable = |alert: &&Alert| alert.kind != AlertKind::NodeDown && silent.contains(&alert.subject);
        self.active.values().filter(is_unobservable).cloned().collect()
    }
}
