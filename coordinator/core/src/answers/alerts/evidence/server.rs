//! Evidence about each server: it follows the log, and has a sound disk with room.

use super::{
    damage::of_wrong_bytes,
    disk::{of_disks, of_encryption},
    network::{connection_limit, of_connections},
};
use crate::{
    answers::alerts::{
        check::Check,
        conditions::{AlertInputs, LastHealth},
        disk_forecast::time_until_full,
        settings::DAY_S,
    },
    data::encoding::stored_records::StateError,
    storage::{nodes::status::NodeStatuses, placement::room::Room},
};
use microtome_proto::{evidence::Evidence, time::CLOCK_TOLERANCE_MS, wording::period};
use std::time::Duration;

/// A disk alert ends this many percentage points below its threshold.
const DISK_MARGIN_PERCENT: u64 = 2;
const FREE_SPACE: &str = "Delete or archive materials, or add a node and run 'microtome nodes rebalance'.";

/// A coordinator or a node.
pub(super) struct CheckedServer<'a> {
    /// Such as `node n-1`.
    pub(super) subject: String,
    /// Such as `node slides-1`.
    pub(super) name: String,
    pub(super) last: Option<&'a LastHealth>,
}

impl CheckedServer<'_> {
    pub(super) fn health(&self) -> Option<&LastHealth> {
        self.last.filter(|last| last.is_current)
    }

    pub(super) fn check(&self, topic: &'static str) -> Check<'_> {
        Check::new(topic, &self.subject, self.last.map(|last| last.at))
    }

    /// The evidence of a topic that is missing from its report.
    pub(super) fn unreported(&self, topic: &'static str) -> Evidence {
        let until = if self.health().is_some() { "is upgraded" } else { "responds" };
        self.check(topic).awaited(format!("Nothing is known about the {topic} of {} until it {until}", self.name))
    }
}

impl AlertInputs<'_> {
    pub(super) fn of_servers(&self, statuses: &NodeStatuses<'_>) -> Result<Vec<Evidence>, StateError> {
        let server = |subject: String, name| CheckedServer { last: self.health.get(&subject), subject, name };
        let mut evidence = Vec::new();
        for coordinator in self.coordinators {
            let name = format!("coordinator {}", coordinator.id);
            let server = server(name.clone(), name);
            let reach = self.snapshot.observations.calls.coordinators.get(&coordinator.id);
            let is_cut_off = reach.is_some_and(|reach| reach.last_failure.is_some());
            evidence.extend([self.of_coordinator(&server, coordinator), of_log(&server, is_cut_off)]);
            evidence.extend(of_disks(&server, &[]));
            evidence.extend(self.of_coordinator_room(&server));
            evidence.extend(of_connections(&server, server.health().and_then(|health| health.report.connection_limit)));
            evidence.extend(of_encryption(&server, &[]));
            evidence.extend(self.of_clock(&server, coordinator.clock_offset_ms.filter(|_| coordinator.live)));
        }
        let room = Room::load_with_trash(self.snapshot.view, statuses)?;
        for node in room.nodes() {
            let server = server(format!("node {}", node.id), format!("node {}", node.status.record.name));
            evidence.push(self.of_node(&server, node.id, node.status));
            evidence.extend(of_connections(&server, connection_limit(node.status)));
            let disks = node.report().map(|report| report.disks.as_slice()).unwrap_or_default();
            evidence.extend(of_disks(&server, disks));
            evidence.extend(of_encryption(&server, disks));
            if let Some(report) = node.report().filter(|_| node.status.is_up()) {
                let disk = room.disk(node);
                evidence.push(self.of_room(
                    &server,
                    disk.total,
                    if report.disk_full { 0 } else { disk.free },
                    FREE_SPACE,
                ));
                evidence.extend(self.of_forecast(&server, time_until_full(self.snapshot.view, node, &room)?));
                evidence.push(self.of_files(&server, report));
                evidence.extend(report.disks.iter().filter_map(|disk| of_wrong_bytes(&server, disk, self.at)));
                evidence.extend(self.of_scrub(&server, report));
                evidence.extend(self.of_clock(&server, self.snapshot.observations.clock_offset_ms(node.id)));
            }
        }
        Ok(evidence)
    }

    fn of_coordinator_room(&self, server: &CheckedServer<'_>) -> Option<Evidence> {
        let disk = &server.health()?.report.disk.as_ref()?.value;
        let remedy = "Free space on that disk, or enlarge it. A coordinator stops when its disk is full.";
        Some(self.of_room(server, disk.total, disk.free, remedy))
    }

    fn of_room(&self, server: &CheckedServer<'_>, total: u64, free: u64, remedy: &str) -> Evidence {
        let check = server.check("room");
        let Some(percent) = total.saturating_sub(free).saturating_mul(100).checked_div(total) else {
            return check.awaited(format!("The disk of {} does not report its size", server.name));
        };
        let margin = self.active_alert("room", &server.subject).map_or(0, |_| DISK_MARGIN_PERCENT);
        let summary = format!("The disk of {} is {percent} % full", server.name);
        if percent + margin >= self.settings.disk_percent { check.failed(summary, remedy) } else { check.good(summary) }
    }

    fn of_forecast(&self, server: &CheckedServer<'_>, left: Option<Duration>) -> Option<Evidence> {
        let factor = self.active_alert("disk_forecast", &server.subject).map_or(1, |_| 2);
        let left = left.filter(|left| *left < self.settings.disk_full_within.saturating_mul(factor))?;
        let days = left.as_secs_f64() / DAY_S as f64;
        let summary = format!("The disk of {} will be full in {days:.1} days at the recent rate", server.name);
        Some(server.check("disk_forecast").failed(summary, FREE_SPACE))
    }

    fn of_clock(&self, server: &CheckedServer<'_>, offset_ms: Option<i64>) -> Option<Evidence> {
        let offset_ms = offset_ms.filter(|offset_ms| offset_ms.unsigned_abs() > CLOCK_TOLERANCE_MS)?;
        let (seconds, direction) =
            (offset_ms.unsigned_abs() / 1_000, if offset_ms > 0 { "ahead of" } else { "behind" });
        let summary = format!("The clock of {} is {} {direction} most servers", server.subject, period(seconds));
        Some(
            Check::new("clock", &server.subject, self.at)
                .failed(summary, "Run chrony or systemd-timesyncd on every machine."),
        )
    }
}

/// With `is_cut_off`, the leader's calls to it fail, which has an alert of its own.
fn of_log(server: &CheckedServer<'_>, is_cut_off: bool) -> Evidence {
    let (check, name) = (server.check("log"), &server.name);
    let remedy = "If it does not catch up, see its log, check its disk and its link to the leader, or replace it with 'microtome coordinators'.";
    match server.health().and_then(|health| health.report.entries_behind) {
        None => server.unreported("log"),
        Some(0) => check.good(format!("The newest log entries are applied on {name}")),
        Some(_) if is_cut_off => check.awaited(format!("The newest log entries do not reach {name}")),
        Some(behind) => check.failed(format!("Log entries that {name} has not applied: {behind}"), remedy),
    }
}
