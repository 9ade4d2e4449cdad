//! Delays the beginning and the end of alerts, so that a brief or flapping problem does not send many messages.

use super::{commands::AlertCommand, records::alert_key};
use microtome_proto::{
    Timestamp,
    alert::{Alert, AlertState},
};
use std::collections::BTreeMap;

/// Since when each problem has differed from its stored alert, in monotonic milliseconds. Each leader starts anew.
#[derive(Debug, Default)]
pub struct AlertDelays(BTreeMap<(String, AlertState), (u64, Timestamp)>);

impl AlertDelays {
    /// Compares the current problems with the active alerts. Returns all alerts to show, and the commands that are due.
    pub(crate) fn compare(
        &mut self,
        problems: Vec<Alert>,
        mut active: BTreeMap<String, Alert>,
        now_ms: u64,
        delay_ms: u64,
        to: &[String],
    ) -> (Vec<Alert>, Vec<AlertCommand>) {
        let mut alerts = Vec::new();
        for problem in problems {
            alerts.push(match active.remove(&alert_key(&problem)) {
                Some(stored) => Alert { since: stored.since, state: AlertState::Active, ..problem },
                None => problem,
            });
        }
        alerts.extend(active.into_values().map(|stored| Alert { state: AlertState::Ending, ..stored }));
        let earlier = std::mem::take(&mut self.0);
        let mut commands = Vec::new();
        for alert in alerts.iter_mut().filter(|alert| alert.state != AlertState::Active) {
            let key = (alert_key(alert), alert.state);
            let (since_ms, since) = earlier.get(&key).copied().unwrap_or((now_ms, alert.since));
            alert.since = since;
            if now_ms - since_ms >= delay_ms {
                commands.push(match alert.state {
                    AlertState::Ending => AlertCommand::End { key: key.0.clone(), to: to.to_vec() },
                    _ => AlertCommand::Begin {
                        alert: Alert { state: AlertState::Active, ..alert.clone() },
                        to: to.to_vec(),
                    },
                });
            }
            self.0.insert(key, (since_ms, since));
        }
        alerts.sort_by_key(|alert| (alert.state == AlertState::Ending, alert.kind));
        (alerts, commands)
    }
}
