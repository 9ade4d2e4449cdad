//! Turns evidence into alerts.

use super::{delays::AlertDelays, settings::AlertSettings};
use crate::{
    data::{
        commands::alerts::AlertCommand,
        records::{
            alerts::{alert_key, alert_key_of},
            background::JobRecord,
        },
    },
    storage::{nodes::snapshot::ClusterSnapshot, replicas::totals::PlacementTotals},
};
use microtome_proto::{
    Timestamp,
    alert::{Alert, AlertKind, AlertState},
    cluster::{Coordinator, Healing},
    evidence::{Evidence, EvidenceState},
    internal::HealthReport,
};
use std::collections::{BTreeMap, BTreeSet};

/// A server's report is evidence for this long.
pub const RECENT_MS: u64 = 30_000;

/// The leader's observations of the cluster's health.
pub struct AlertInputs<'a> {
    pub snapshot: &'a ClusterSnapshot<'a>,
    pub settings: &'a AlertSettings,
    pub at: Timestamp,
    pub coordinators: &'a [Coordinator],
    pub healing: &'a Healing,
    pub placement: &'a PlacementTotals,
    /// By server, such as `node n-1`.
    pub health: &'a BTreeMap<String, LastHealth>,
    pub active: &'a BTreeMap<String, Alert>,
    /// See [`AlertDelays::gone`].
    pub gone: &'a BTreeSet<String>,
    pub jobs: &'a [JobRecord],
}

/// A server's last report.
pub struct LastHealth {
    pub at: Timestamp,
    /// Whether it is the response to the latest request.
    pub is_current: bool,
    pub report: HealthReport,
}

impl LastHealth {
    pub fn is_recent(&self, at: Timestamp) -> bool {
        at.millis_since(self.at) <= RECENT_MS
    }

    /// Returns the time of a result that had this age in the report.
    pub(super) fn time_of(&self, age_ms: u64) -> Timestamp {
        Timestamp::from_millis(self.at.as_millis().saturating_sub_unsigned(age_ms).max(0))
    }
}

impl AlertInputs<'_> {
    /// Returns the alerts to show, and the commands that are due. `evidence` has the most urgent first.
    pub fn alerts(
        &self,
        evidence: &[Evidence],
        delays: &mut AlertDelays,
        to: &[String],
    ) -> (Vec<Alert>, Vec<AlertCommand>) {
        let in_state = |state| evidence.iter().filter(move |item| item.state == state);
        let mut problems: Vec<_> = in_state(EvidenceState::Failed).filter_map(|item| self.alert(item)).collect();
        let failed: BTreeSet<_> = problems.iter().map(alert_key).collect();
        problems.extend(
            in_state(EvidenceState::Unknown).filter(|item| !item.remedy.is_empty()).filter_map(|item| self.alert(item)),
        );
        problems.extend(self.of_silent_servers(evidence).cloned());
        let mut keys = BTreeSet::new();
        problems.retain(|problem| keys.insert(alert_key(problem)));
        let delay_ms = u64::try_from(self.settings.delay.as_millis()).unwrap_or(u64::MAX);
        let (mut alerts, commands) = delays.compare(problems, self.active.clone(), self.snapshot.now_ms, delay_ms, to);
        // Much is unknown for a moment after a start or an election.
        alerts.retain(|alert| alert.state != AlertState::Pending || failed.contains(&alert_key(alert)));
        (alerts, commands)
    }

    fn alert(&self, evidence: &Evidence) -> Option<Alert> {
        let kind = AlertKind::of_topic(&evidence.topic);
        debug_assert!(kind.is_some(), "the topic {} needs a kind of alert", evidence.topic);
        Some(Alert {
            kind: kind?,
            subject: evidence.subject.clone(),
            summary: evidence.summary.clone(),
            remedy: evidence.remedy.clone(),
            since: self.at,
            state: AlertState::Pending,
        })
    }

    /// An alert whose problem is already gone does not count, or another fault would bring its old text back.
    pub(super) fn active_alert(&self, topic: &str, subject: &str) -> Option<&Alert> {
        let key = alert_key_of(topic, subject)?;
        if self.gone.contains(&key) { None } else { self.active.get(&key) }
    }

    /// Returns the active alerts about servers that do not respond. Their end cannot be seen.
    fn of_silent_servers(&self, evidence: &[Evidence]) -> impl Iterator<Item = &Alert> {
        let is_silent = |item: &&Evidence| {
            matches!(&*item.topic, "node" | "coordinator")
                && item.state != EvidenceState::Good
                && !self.health.get(&item.subject).is_some_and(|health| health.is_current)
        };
        let silent: BTreeSet<_> = evidence.iter().filter(is_silent).map(|item| item.subject.as_str()).collect();
        self.active.values().filter(move |alert| {
            let server = alert.subject.split_once(" /").map_or(&*alert.subject, |(server, _folder)| server);
            let server = server.split_once(" of ").map_or(server, |(_, server)| server);
            alert.kind != AlertKind::NodeDown && silent.contains(server) && !self.gone.contains(&alert_key(alert))
        })
    }
}
