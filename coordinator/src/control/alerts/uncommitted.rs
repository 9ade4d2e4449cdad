//! The alerts that cannot be committed, because there is no leader or its disk hangs. A coordinator sends them itself.

use super::AlertMonitor;
use crate::core::data::records::notifications::NotificationSubject;
use microtome_proto::{
    Timestamp,
    alert::{Alert, AlertKind, AlertState},
};
use std::{
    collections::BTreeMap,
    sync::Arc,
    time::{Duration, Instant},
};
use tokio::task::JoinHandle;

/// An ordinary election must not raise the alert, however short the configured delay is.
const DELAY_MIN: Duration = Duration::from_secs(5);

impl AlertMonitor {
    pub(super) async fn watch_for_lost_leader(&self) {
        let group = &self.control.group;
        let alert = |since| Alert {
            kind: AlertKind::NoLeader,
            subject: format!("coordinator {}", group.id()),
            summary: format!(
                "Coordinator {} cannot reach a majority of the coordinators, so nothing can be stored or listed",
                group.id()
            ),
            remedy: format!(
                "{}. If they are lost, see 'microtome help cluster restore'.",
                group.with_calls("Check the other coordinators, and the network")
            ),
            since,
            state: AlertState::Active,
        };
        self.watch_for(|| group.peers().cluster().is_some() && group.no_quorum_reason().is_some(), alert).await;
    }

    pub(super) async fn watch_for_hanging_disk(&self) {
        let group = &self.control.group;
        let alert = |since| Alert {
            kind: AlertKind::NoLeader,
            subject: format!("disk of coordinator {}", group.id()),
            summary: format!("The disk of the leading coordinator {} hangs, so changes may fail", group.id()),
            remedy: "Check its mount and the kernel's log (dmesg).".to_owned(),
            since,
            state: AlertState::Active,
        };
        self.watch_for(|| group.leads_in_term().is_some() && self.latency.hangs(), alert).await;
    }

    async fn watch_for(&self, is_present: impl Fn() -> bool, alert: impl Fn(Timestamp) -> Alert) {
        let mut last_sent = BTreeMap::new();
        loop {
            let alert = alert(self.wait_until_stable(&is_present).await);
            tracing::error!(remedy = alert.remedy, "alert: {}", alert.summary);
            self.send_directly(alert.clone(), None, &mut last_sent);
            let ended_at = self.wait_until_stable(|| !is_present()).await;
            self.send_directly(alert, Some(ended_at), &mut last_sent);
        }
    }

    /// Waits until the condition has held for the alerts' delay. Returns since when it holds.
    async fn wait_until_stable(&self, condition: impl Fn() -> bool) -> Timestamp {
        let mut since = None;
        loop {
            since = condition().then(|| since.unwrap_or_else(|| (Instant::now(), Timestamp::now())));
            if let Some((_, at)) = since.filter(|(start, _)| start.elapsed() >= self.config.alerts.delay.max(DELAY_MIN))
            {
                return at;
            }
            tokio::time::sleep(self.interval()).await;
        }
    }

    /// Each message waits for the one before it to the same recipient.
    fn send_directly(
        &self,
        alert: Alert,
        ended_at: Option<Timestamp>,
        last_sent: &mut BTreeMap<String, JoinHandle<()>>,
    ) {
        let subject = NotificationSubject::Alert { cluster: self.config.cluster_name.clone(), alert, ended_at };
        for to in
            self.recipients().inspect_err(|error| tracing::error!(%error, "cannot send an alert")).unwrap_or_default()
        {
            let before = last_sent.remove(&to);
            let sender = Arc::clone(&self.sender);
            let subject = subject.clone();
            last_sent.insert(
                to.clone(),
                tokio::spawn(async move {
                    if let Some(before) = before {
                        let _ = before.await;
                    }
                    sender.send_unqueued(&to, subject).await;
                }),
            );
        }
    }
}
