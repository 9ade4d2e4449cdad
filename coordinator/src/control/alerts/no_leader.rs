//! The alert that the cluster has no leader. Nothing can be committed then, so each remaining coordinator sends it itself.

use super::AlertMonitor;
use crate::{control::notifications::NotificationSender, core::notifications::NotificationSubject};
use microtome_proto::{
    Timestamp,
    alert::{Alert, AlertKind, AlertState},
};
use std::time::{Duration, Instant};

/// An ordinary election must not raise the alert, however short the configured delay is.
const DELAY_MIN: Duration = Duration::from_secs(5);

impl AlertMonitor {
    pub(super) async fn watch_for_lost_leader(&self) {
        let group = &self.control.group;
        loop {
            let since = self
                .wait_until_stable(|| group.peers().cluster().is_some() && group.no_quorum_reason().is_some())
                .await;
            let alert = Alert {
                kind: AlertKind::NoLeader,
                subject: format!("coordinator {}", group.id()),
                summary: format!("Coordinator {} cannot reach a majority of the coordinators, so nothing can be stored or listed", group.id()),
                remedy: "Start the other coordinators, or repair the network. If they are lost, see 'microtome help cluster restore'.".to_owned(),
                since,
                state: AlertState::Active,
            };
            tracing::error!(remedy = alert.remedy, "alert: {}", alert.summary);
            self.send_directly(alert.clone(), None);
            let ended_at = self.wait_until_stable(|| group.no_quorum_reason().is_none()).await;
            self.send_directly(alert, Some(ended_at));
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

    fn send_directly(&self, alert: Alert, ended_at: Option<Timestamp>) {
        let subject = NotificationSubject::Alert { cluster: self.config.cluster_name.clone(), alert, ended_at };
        let recipients = self.recipients().map_err(|error| error.to_string());
        match recipients.and_then(|recipients| Ok((recipients, NotificationSender::new(&self.config)?))) {
            Ok((recipients, sender)) => recipients.into_iter().for_each(|to| sender.send_unqueued(to, subject.clone())),
            Err(error) => tracing::error!(error, "cannot send an alert"),
        }
    }
}
