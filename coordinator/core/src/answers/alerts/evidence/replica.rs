//! Evidence that every material has its verified replicas, far enough apart, and that the nodes hold no others.

use super::server::CheckedServer;
use crate::{
    answers::{
        alerts::{check::Check, conditions::AlertInputs},
        placement::describe_waits,
    },
    storage::{
        calls::wording::list,
        nodes::status::{NodeStatus, NodeStatuses},
        placement::obstacle::{NodeObstacle, Obstacle},
        survival::wording::count_files,
    },
};
use microtome_proto::{
    cluster::Healing,
    evidence::Evidence,
    node::NodeReport,
    placement::{PlacementWork, WaitEnd},
};

/// A scrub is overdue after twice its planned time and this.
const SCRUB_LEEWAY_S: u64 = 3_600;

impl AlertInputs<'_> {
    /// There is none while all can be read, because [`Self::of_replicas`] says more then.
    pub(super) fn of_unreadable_files(&self, statuses: &NodeStatuses<'_>) -> Option<Evidence> {
        let count = self.healing.unreadable;
        if count == 0 {
            return None;
        }
        let down = statuses.iter().filter(|(_, status)| status.is_member() && !status.counts());
        let down: Vec<_> = down.map(|(id, _)| statuses.name_and_id(id)).collect();
        let remedy = if down.is_empty() {
            "No node has a replica of them. Bring back a disk that has one, or upload the files again.".to_owned()
        } else {
            let names = list(&down.iter().map(String::as_str).collect::<Vec<_>>());
            format!("No running node has a replica of them. Bring back {names}, and remove no node before that.")
        };
        let summary = format!("{} cannot be read", count_files(count));
        Some(Check::new("unreadable", "", self.at).failed(summary, &remedy))
    }

    pub(super) fn of_replicas(&self, statuses: &NodeStatuses<'_>) -> Evidence {
        let (check, active) = (Check::new("replicas", "", self.at), self.active_alert("replicas", ""));
        // Replicas on an unreachable node still count, so the figures cannot show that the problem has ended.
        if let Some(active) = active
            && let Some((id, _)) = statuses.iter().find(|(_, status)| status.counts() && !status.is_up())
        {
            let remedy =
                format!("Whether that still holds is not known while {} is unreachable.", statuses.name_and_id(id));
            return check.failed(&active.summary, &remedy);
        }
        let Healing { materials, copies, waiting, .. } = *self.healing;
        if materials == 0 {
            return match statuses.iter().find(|(_, status)| status.counts() && !has_listed_files(status)) {
                Some((id, _)) => {
                    check.awaited(format!("The replicas on {} are not confirmed", statuses.name_and_id(id)))
                }
                None if self.placement.may_hide_losses => {
                    check.awaited("The leader is still looking for missing replicas")
                }
                None if self.healing.to_drain > 0 => self.of_drains(check, statuses),
                None => check.good("Every material on the nodes has all its verified replicas"),
            };
        }
        let has_lost_node =
            statuses.iter().any(|(_, status)| status.is_member() && !status.counts() && !status.is_in_maintenance());
        // A queue of new uploads or restores is no fault while it moves, and neither is a planned maintenance.
        let is_stuck = materials > copies + waiting && (copies == 0 || active.is_some());
        let summary = format!("Materials with fewer replicas than wanted: {materials}");
        let obstacle = self.main_wait(statuses, |work| *work != PlacementWork::Spread);
        let remedy = obstacle.as_deref().unwrap_or("They are being cloned. 'microtome cluster show' shows the repair.");
        if has_lost_node || (is_stuck && obstacle.is_some()) {
            check.failed(summary, remedy)
        } else if is_stuck {
            check.unknown(summary, remedy)
        } else {
            check.awaited(format!("Materials whose replicas are not all verified yet: {materials}"))
        }
    }

    /// A drain is no fault while it moves, or waits for something planned.
    fn of_drains(&self, check: Check<'_>, statuses: &NodeStatuses<'_>) -> Evidence {
        let summary = format!("Materials that have yet to leave a draining node: {}", self.healing.to_drain);
        let is_drain = |work: &PlacementWork| matches!(work, PlacementWork::Drain(_));
        let is_fault = |obstacle: &Obstacle| match obstacle {
            Obstacle::At(_, NodeObstacle::Maintenance) | Obstacle::Run(_) | Obstacle::Concatenation(_) => false,
            other => other.ends() != WaitEnd::Soon,
        };
        let stuck = self.placement.waits.sum(|(work, obstacle)| is_drain(work) && is_fault(obstacle));
        match self.main_wait(statuses, is_drain) {
            Some(remedy) if stuck > 0 => check.failed(summary, &remedy),
            _ => check.awaited(summary),
        }
    }

    pub(super) fn of_placement(&self, statuses: &NodeStatuses<'_>) -> Evidence {
        let (check, waits) = (Check::new("placement", "", self.at), &self.placement.waits);
        let is_planned = |obstacle: &Obstacle| matches!(obstacle, Obstacle::At(_, NodeObstacle::Maintenance));
        let count = waits.sum(|(work, _)| *work == PlacementWork::Spread);
        let summary = format!("Materials in fewer zones or on fewer machines than the nodes allow: {count}");
        if waits.sum(|(work, obstacle)| *work == PlacementWork::Spread && !is_planned(obstacle)) > 0 {
            let obstacle = self.main_wait(statuses, |work| *work == PlacementWork::Spread);
            let moving = "Their replicas are being moved apart. Keep all nodes running until then.";
            return check.failed(summary, obstacle.as_deref().unwrap_or(moving));
        }
        match (self.placement.is_complete, self.active_alert("placement", "")) {
            (true, _) if count == 0 => check.good("All replicas are as far apart as the nodes allow"),
            (true, _) => check.awaited(summary),
            // A new leader may not have found them yet.
            (false, Some(active)) => check.failed(&active.summary, &active.remedy),
            (false, None) => check.awaited("The leader has not yet checked where all materials lie"),
        }
    }

    fn main_wait(&self, statuses: &NodeStatuses<'_>, filter: fn(&PlacementWork) -> bool) -> Option<String> {
        let mut waits = describe_waits(self.placement, statuses).into_iter();
        waits.find(|wait| wait.ends != WaitEnd::Soon && filter(&wait.work)).map(|wait| wait.text)
    }

    pub(super) fn of_unknown_files(&self, statuses: &NodeStatuses<'_>) -> Evidence {
        let check = Check::new("unknown_files", "", self.at);
        let members = || statuses.iter().filter(|(_, status)| status.is_member());
        let counts = members().filter_map(|(id, status)| Some((id, status.observation?.report.unknown_copies)));
        let holders: Vec<_> = counts
            .filter(|(_, count)| *count > 0)
            .map(|(id, count)| format!("{count} on {}", statuses.name_and_id(id)))
            .collect();
        if !holders.is_empty() {
            let remedy = "They may be the only copies. List them with 'microtome cluster recover --dry-run', then recover or \
                          delete them.";
            return check
                .failed(format!("Unknown files, which the cluster does not list: {}", holders.join(", ")), remedy);
        }
        match (members().find(|(_, status)| !has_listed_files(status)), self.active_alert("unknown_files", "")) {
            (None, _) => check.good("The cluster knows all files on the nodes"),
            (Some(_), Some(active)) => check.failed(&active.summary, &active.remedy),
            (Some((id, _)), None) => check.awaited(format!("Node {} may have unknown files", statuses.name_and_id(id))),
        }
    }

    pub(super) fn of_files(&self, server: &CheckedServer<'_>, report: &NodeReport) -> Evidence {
        let (name, check) = (&server.name, |at| Check::new("files", &server.subject, at));
        let reported = server.health().and_then(|health| Some((health, health.report.replicas.as_ref()?)));
        let damaged = reported.map_or(0, |(_, replicas)| replicas.damaged).max(report.damaged);
        if damaged > 0 {
            let remedy = "Check its disk, and start the nodes that have other replicas. If there are none, upload the files \
                          again. The node's log names them.";
            return check(Some(self.at))
                .failed(format!("Damaged or missing replicas that {name} has not repaired: {damaged}"), remedy);
        }
        let Some((health, replicas)) = reported else { return server.unreported("files") };
        match &replicas.checked {
            Some(checked) => check(Some(health.time_of(checked.age_ms)))
                .good(format!("All replicas of {name} are on its disk: {}", checked.value)),
            None => check(None).awaited(format!("The search for missing files on {name} has not ended")),
        }
    }

    pub(super) fn of_scrub(&self, server: &CheckedServer<'_>, report: &NodeReport) -> Option<Evidence> {
        let (name, scrub) = (&server.name, report.scrub.as_ref());
        let check = Check::new("scrub", &server.subject, scrub.map(|scrub| scrub.started_at));
        let Some(cycle_s) = server.health()?.report.replicas.as_ref()?.scrub_cycle_s else {
            let summary = format!("Scrubbing is off on {name}, so damage is found only when it is read");
            return Some(check.not_set_up(summary, "Set 'scrub_rate' under [node]."));
        };
        let age_max_s = cycle_s.saturating_mul(2).saturating_add(SCRUB_LEEWAY_S);
        Some(match scrub {
            Some(scrub) if self.at.millis_since(scrub.started_at) / 1_000 > age_max_s => check.unknown(
                format!("The scrub of {name} is overdue, so its data is not verified"),
                "'microtome nodes ls' shows its progress. If there is none, check the disk and the node's log.",
            ),
            Some(scrub) if scrub.finished_at.is_some() => check.good(format!("The last scrub read all data of {name}")),
            _ => check.good(format!("The scrub of {name} is under way")),
        })
    }
}

fn has_listed_files(status: &NodeStatus<'_>) -> bool {
    status.is_up() && status.has_reported_inventory()
}
